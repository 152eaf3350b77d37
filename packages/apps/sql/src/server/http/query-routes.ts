import { type HttpApp, HttpError, Type } from '@naru/service-kit'
import type { Backend } from '../backend.ts'
import type { ResultFormatName } from '../queries/result.ts'
import { respond } from './query-response.ts'
import { authenticated, ksqlRequest, queryStreamRequest } from './requests.ts'
import { resultFormats } from './result-writer.ts'

const config = { ...authenticated, audit: { exempt: 'A transient query changes nothing' } }
const longLived = { ...config, isLongLived: true }

export function addQueryRoutes(app: HttpApp, backend: Backend): void {
  const summary = 'Run SELECT or PRINT'
  app.post(
    '/query',
    { config: longLived, schema: { summary, body: ksqlRequest } },
    async ({ body }, reply) => {
      const { ksql: sql, streamsProperties: properties = {}, sessionVariables = {} } = body
      if ((body.commandSequenceNumber ?? -1) >= backend.log.catalog.version)
        await backend.log.catchUp()
      const query = {
        sql,
        properties,
        sessionVariables,
        marksTombstones: true,
        wantsNotices: false,
      }
      await respond(backend, query, 'v1', reply)
      return reply
    },
  )
  const querystring = Type.Object({
    tombstones: Type.Optional(Type.Boolean()),
    notices: Type.Optional(Type.Boolean()),
  })
  app.post(
    '/query-stream',
    { config: longLived, schema: { summary, body: queryStreamRequest, querystring } },
    async ({ body, headers, query }, reply) => {
      const format = negotiate(headers.accept)
      const marksTombstones = format === 'v1' || query.tombstones === true
      const wantsNotices = query.notices === true
      if (wantsNotices && format !== 'delimited') {
        const expected = resultFormats.delimited.contentType
        throw new HttpError(40600, `Accept must be ${expected} for notices, got ${headers.accept}`)
      }
      await respond(backend, { ...body, marksTombstones, wantsNotices }, format, reply)
      return reply
    },
  )
  const body = Type.Object({ queryId: Type.String() })
  app.post(
    '/close-query',
    { config, schema: { summary: 'End a push query', body } },
    (request, reply) => {
      const { queryId } = request.body
      if (backend.transient.close(queryId, request.caller)) return void reply.send()
      throw new HttpError(40000, `This server has no query ${queryId}`)
    },
  )
}

function negotiate(accept = '*/*'): ResultFormatName {
  if (accept.includes('delimited')) return 'delimited'
  if (accept.includes('vnd.ksql.v1+json')) return 'v1'
  if (accept.includes('application/json')) return 'array'
  if (accept.includes('/*')) return 'delimited'
  throw new HttpError(
    40600,
    `Accept must be application/json or ${resultFormats.delimited.contentType}, got ${accept}`,
  )
}
