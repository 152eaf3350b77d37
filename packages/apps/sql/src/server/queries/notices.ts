/**
 * Sends notices to a client that has asked for them, as lines between the rows of its `SELECT`. The
 * query's thread passes its own notices to the main thread (pass-notices.ts), which adds those of
 * the persistent queries that compute its sources.
 */
import { sleep } from '@naru/base'
import { expandViews } from '../../catalog/views.ts'
import type { Query } from '../../parser/ast.ts'
import { sourceRelationsOf } from '../../parser/queries.ts'
import { offsetResetKey } from '../../start-position.ts'
import type { Backend } from '../backend.ts'
import { noticesBehind } from '../persistent-notices.ts'
import type { Notice } from '../query-report.ts'
import { NoticeFeed } from './notice-feed.ts'
import type { QueryRequest } from './query-request.ts'

const intervalMs = 1000

const startHint: Notice = {
  subject: 'start',
  message:
    "The query reads only new rows. To include the existing ones, first run SET 'auto.offset.reset' = 'earliest'",
  isHint: true,
}

const linesOf = (notices: readonly Notice[]) =>
  notices.map((notice) => `${JSON.stringify({ notice })}\n`).join('')

/**
 * On the main thread: writes notices until `result`, the last part of the response, is known.
 * Returns that part with the last notices.
 */
export async function withNotices(
  backend: Backend,
  request: QueryRequest,
  query: Query,
  result: Promise<string>,
): Promise<string> {
  const { clock, logger } = backend.context
  const { caller, properties } = request.session
  const feed = new NoticeFeed(clock.monotonic())
  const startsAtEnd = query.emit !== undefined && !properties[offsetResetKey]
  const current = async () => {
    const { sources, views } = backend.log.catalog
    const names = sourceRelationsOf(expandViews(query, views)).map(({ name }) => name)
    const read = names.flatMap((name) => sources.get(name) ?? [])
    // A query does not fail for the lack of these notices.
    const behind = await noticesBehind(backend, caller, read).catch((err) => {
      logger.warn('query-notices-failed', { queryId: request.id, err })
      return []
    })
    return [...request.notices, ...behind]
  }
  const ending = new AbortController()
  const writeWhileRunning = async () => {
    for (;;) {
      await sleep(clock, intervalMs, ending.signal)
      if (ending.signal.aborted) return
      // Notices follow the header.
      if (request.sentCount === undefined) continue
      const notices = await current()
      if (ending.signal.aborted) return
      if (startsAtEnd && request.sentCount === 0) notices.unshift(startHint)
      const text = linesOf(feed.due(notices, request.sentCount, clock.monotonic()))
      if (text !== '') await request.write(text)
    }
  }
  const [text] = await Promise.all([result.finally(() => ending.abort(null)), writeWhileRunning()])
  if (request.signal.aborted) return text
  const hasRows = Boolean(request.sentCount) || /^\[/m.test(text)
  return text + linesOf(feed.last(await current(), hasRows))
}
