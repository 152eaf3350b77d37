import { type HttpReply, type Static, StreamedResponse } from '@naru/service-kit'
import type { Statement } from '../../parser/ast.ts'
import { onlyStatement } from '../../parser/parse.ts'
import { failurePolicyKey } from '../../topology/failure-policy.ts'
import type { Backend } from '../backend.ts'
import { withNotices } from '../queries/notices.ts'
import { QueryRequest } from '../queries/query-request.ts'
import { tryLookup } from '../queries/start-lookup.ts'
import { runQuery } from '../queries/start-query.ts'
import { Session } from '../session.ts'
import { QueryLimitError, type RemoteError } from '../threads/errors.ts'
import { type ErrorBody, errorBody, statusOf } from './error-body.ts'
import type { queryStreamRequest } from './requests.ts'
import { resultFormats } from './result-writer.ts'

type Query = Static<typeof queryStreamRequest> & {
  readonly marksTombstones: boolean
  readonly wantsNotices: boolean
}

export async function respond(
  backend: Backend,
  query: Query,
  format: keyof typeof resultFormats,
  reply: HttpReply,
): Promise<void> {
  const text = query.wantsNotices
    ? undefined
    : await tryLookup(backend, reply.request.caller, query, format)
  if (text === undefined) await streamResponse(backend, query, format, reply)
  else void reply.type(resultFormats[format].contentType).send(text)
}

/** A failure before the first part sets the status. A later one becomes the last element. */
async function streamResponse(
  backend: Backend,
  { sql, properties, sessionVariables: variables, marksTombstones, wantsNotices }: Query,
  format: keyof typeof resultFormats,
  reply: HttpReply,
): Promise<void> {
  const { audit, clock, config, logger } = backend.context
  using response = new StreamedResponse(reply, {
    stall: { clock, timeoutMs: config['idle.timeout.ms'] },
  })
  const controller = new AbortController()
  const end = () => controller.abort(null)
  let statement: Statement | undefined
  let request: QueryRequest | undefined
  if (response.signal.aborted) end()
  response.signal.addEventListener('abort', end)
  try {
    const session = new Session(reply.request.caller, backend.defaults, properties, variables)
    const write = (text: string) => response.write(text)
    request = new QueryRequest({
      sql,
      format,
      marksTombstones,
      wantsNotices,
      session,
      controller,
      write,
    })
    void reply.type(resultFormats[format].contentType)
    statement = onlyStatement(await backend.parser.parse(sql, variables))
    if (statement.kind === 'print') void reply.type('text/plain; charset=utf-8')
    const result = runQuery(backend, request, statement)
    const text = await (wantsNotices && statement.kind === 'select'
      ? withNotices(backend, request, statement.query, result)
      : result)
    if (controller.signal.reason instanceof Error) throw controller.signal.reason
    response.end(text)
  } catch (error) {
    const body = withSkipHint(errorBody(error, sql, statement?.text, logger), error)
    audit.rejection(reply.request, statusOf(body), body.message)
    if (error instanceof QueryLimitError) {
      const entry = { stage: 'process', message: error.message, position: error.record } as const
      backend.processingLog.write(request?.id ?? '', entry)
    }
    await request?.written
    const { error: textOf } = resultFormats[statement?.kind === 'print' ? 'delimited' : format]
    if (response.hasBegun) response.end(textOf(body))
    else void reply.code(statusOf(body)).type('application/json').send(body)
  } finally {
    end()
  }
}

function withSkipHint(body: ErrorBody, error: unknown): ErrorBody {
  const { record, remedy } = error as RemoteError
  if (error instanceof QueryLimitError || (record ?? remedy) === undefined) return body
  const hint = `To skip what fails, first run SET '${failurePolicyKey}' = 'skip';`
  return { ...body, message: `${body.message}\nHint: ${hint}` }
}
