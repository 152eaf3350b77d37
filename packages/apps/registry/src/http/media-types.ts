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
  // Clients repeat the same Accept header.
  let last = { accept: '', type: defaultType }
  app.addHook('onSend', ({ headers: { accept = '' } }, reply, _, done) => {
    if (accept !== last.accept) last = { accept, type: negotiate(accept) }
    void reply.type(last.type)
    done()
  })
}

/** Disregards an Accept header that names none of the types (RFC 9110 §12.5.1). */
function negotiate(accept: string): string {
  let best = { type: defaultType, quality: 0 }
  for (const range of accept.toLowerCase().split(',')) {
    const type = responseTypes.find((candidate) => range.includes(candidate))
    const quality = Number(/; ?q=([\d.]+)/.exec(range)?.[1] ?? 1)
    if (type !== undefined && quality > best.quality) best = { type, quality }
  }
  return best.type
}
