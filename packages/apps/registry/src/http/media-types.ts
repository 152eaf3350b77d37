import { type HttpApp, HttpError } from '@naru/service-kit'

declare module 'fastify' {
  interface FastifyRequest {
    /** The body as it was received, for forwarding. */
    rawBody: string
  }
}

const defaultType = 'application/vnd.schemaregistry.v1+json'
const responseTypes = [defaultType, 'application/vnd.schemaregistry+json', 'application/json']
const requestTypes = [...responseTypes, 'application/octet-stream']

export function addMediaTypes(app: HttpApp): void {
  app.decorateRequest('rawBody', '')
  app.removeAllContentTypeParsers()
  app.addContentTypeParser<string>(requestTypes, { parseAs: 'string' }, (request, text, done) => {
    request.rawBody = text
    let body: unknown
    try {
      // Clients set a content type on DELETE requests too.
      body = text === '' ? undefined : JSON.parse(text)
    } catch (error) {
      return done(new HttpError(400, `The body must be JSON: ${(error as Error).message}`))
    }
    done(null, body)
  })
  app.addHook('onSend', ({ headers }, reply, _, done) => {
    void reply.type(negotiate(headers.accept))
    done()
  })
}

/** Disregards an Accept header that names none of the types (RFC 9110 §12.5.1). */
function negotiate(accept = ''): string {
  let best = { type: defaultType, quality: 0 }
  for (const range of accept.toLowerCase().split(',')) {
    const type = responseTypes.find((candidate) => range.includes(candidate))
    const quality = Number(/; ?q=([\d.]+)/.exec(range)?.[1] ?? 1)
    if (type !== undefined && quality > best.quality) best = { type, quality }
  }
  return best.type
}
