import { stringifyJson } from '@naru/serdes'
import { type HttpApp, HttpError, type HttpRequest } from '@naru/service-kit'
import { type ProxyContext, stages } from '../context.ts'
import { outOfMemory } from '../errors.ts'
import { JsonSplitter, parseDocument } from './json-splitter.ts'

/** Gives the routes of a scope exact JSON, an API's error codes, and a charge for their bodies. */
export function useJsonApi(
  { app, memory }: ProxyContext,
  mediaTypes: string[],
  toError: (error: unknown) => HttpError,
): void {
  const footprints = new WeakMap<HttpRequest, number>()
  app.setSerializerCompiler(() => stringifyJson)
  app.removeAllContentTypeParsers()
  app.addContentTypeParser(
    mediaTypes,
    { parseAs: 'buffer' },
    async (request: HttpRequest, body: Buffer) => {
      const splitter = new JsonSplitter(body.length)
      const [document, extra] = splitter.push(body)
      splitter.end()
      if (extra !== undefined) throw new HttpError(400, 'Invalid JSON: expected a single object')
      // Clients set a content type on requests without a body too.
      if (document === undefined) return undefined
      if (memory.available(stages.writing) === 0) throw toError(outOfMemory())
      footprints.set(request, document.footprint)
      return parseDocument(document)
    },
  )
  app.addHook('onRoute', (route) => {
    const { handler } = route
    route.handler = async function (request, reply) {
      // The handler retains the body even if the client disconnects.
      using _lease = memory.charge(stages.writing, footprints.get(request) ?? 0)
      try {
        return await handler.call(this, request, reply)
      } catch (error) {
        throw toError(error)
      }
    }
  })
}

/** One GET of v2 has a body. Fastify can allow that only for the whole server. */
export function allowGetBodies(app: HttpApp): void {
  app.addHttpMethod('GET', { hasBody: true, overrideExisting: true })
  app.addHook('onRequest', ({ method, raw: { headers } }, _, done) => {
    const hasBody = Number(headers['content-length']) > 0 || headers['transfer-encoding']
    if (method === 'GET' && !hasBody) delete headers['content-type']
    done()
  })
}
