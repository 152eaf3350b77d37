/** Push queries with state, or of tables. Each is a Streams application of its own. */

import { addAbortListener } from 'node:events'
import { GapError, NaruError } from '@naru/client'
import { HttpError } from '@naru/service-kit/thread'
import { ProcessingError } from '@naru/streams'
import type { Catalog } from '../../catalog/catalog.ts'
import type { Upstream } from '../../catalog/upstream.ts'
import { compilePushQuery } from '../../engine/compile-query.ts'
import { skippedVersionWarnings } from '../../engine/input-order.ts'
import { checkTopics } from '../../engine/persistent-query.ts'
import { isRowQuery } from '../../engine/row-query.ts'
import { checkWholeTables, hasDeletedRecords } from '../../engine/start-checks.ts'
import { startPositionOf } from '../../start-position.ts'
import type { QueryTopology } from '../../topology/queries.ts'
import { followUpstream } from '../cluster/hosted-queries.ts'
import { summarizerOf } from '../cluster/query-summary.ts'
import { startAt } from '../cluster/start-offsets.ts'
import { type Application, createStreams, silenceWarning } from '../cluster/streams.ts'
import { writeResult } from '../http/result-writer.ts'
import type { Call } from '../threads/channel.ts'
import type { CallerHeaders, Executor } from '../threads/executor.ts'
import { passNotices } from './pass-notices.ts'
import { type Chunk, finalMessage, type ResultRow, type SelectJob, statementOf } from './result.ts'

/**
 * The application pauses when this many rows wait for the client. It still finishes the records
 * that it has begun, so the queue can grow further, and the query fails at `maxRows`.
 */
const pauseRows = 1000
const maxRows = 500_000

interface TopologyJob extends SelectJob {
  readonly application: Application
  readonly upstream: Upstream
  readonly headers: CallerHeaders
}

export async function queryTopology(
  { connectionOf, context, runtime, slicer }: Executor,
  job: TopologyJob,
  call: Call<Chunk>,
  catalog: Catalog,
): Promise<void> {
  const { id, properties, headers } = job
  const reader = headers['authorization'] === undefined ? undefined : connectionOf(job)
  using inputs = followUpstream(job.application.applicationId, job.upstream)
  const application = { ...job.application, reader, upstream: inputs.applicationsOf }
  const statement = statementOf(job, catalog)
  let rows: ResultRow[] = []
  let failure: Error | undefined
  let wake = () => {}
  const fail = (error: unknown) => {
    const isDescribed =
      NaruError.is(error) || error instanceof HttpError || error instanceof ProcessingError
    failure ??= isDescribed ? error : new HttpError(50000, (error as Error).message)
    wake()
  }
  const environment = runtime(id, properties)
  const query = compilePushQuery(statement.query, catalog, environment, (values, isTombstone) => {
    if (rows.length >= maxRows) fail(new HttpError(42900, `The client is ${maxRows} rows behind`))
    if (failure !== undefined) return
    if (rows.push({ values, isTombstone }) >= pauseRows) streams.pause()
    wake()
  })
  const describeTopic = async (name: string) => {
    const topic = await context.client.admin.findTopic(name)
    return topic && { partitions: topic.partitions.length, replicas: 1 }
  }
  await checkTopics(query.sources, { ...environment, describeTopic })
  // Joins and aggregates need all rows of a table, so a table starts at its end only if the query
  // just filters and projects it.
  const isCopy = isRowQuery(statement.query, environment.functions)
  const isLatest = startPositionOf('push', properties) === 'latest'
  const skipped = query.sources.filter(({ kind }) => isLatest && (isCopy || kind === 'STREAM'))
  await checkWholeTables(
    query.sources.filter((source) => !skipped.includes(source)),
    { properties, hasDeletedRecords: (topic) => hasDeletedRecords(context.client, topic) },
  )
  for (const message of skippedVersionWarnings(query.root, catalog))
    environment.log({ stage: 'warning', message, position: undefined })
  // Rows are sent before they could be committed, so transactions would not prevent duplicates.
  await using streams = createStreams(context, application, stoppingAtGaps(query, fail), {
    ...properties,
    'ksql.streams.processing.guarantee': 'at_least_once',
    // Only persistent queries are authorized to write.
    'naru.query.late.rows.topic': '',
  })
  const topics = skipped.map(({ topic }) => topic)
  await startAt(context, application.applicationId, topics, 'latest')
  streams.on('silentSource', (source) => environment.log(silenceWarning(source, query.sources)))
  streams.on('error', fail).start().catch(fail)
  using _listener = addAbortListener(call.signal, () => wake())
  const batches = async function* (): AsyncGenerator<ResultRow[]> {
    while (!call.signal.aborted) {
      // The rows before a record that fails may reach the LIMIT.
      if (failure instanceof ProcessingError) yield rows
      if (failure !== undefined) throw failure
      if (rows.length === 0) await new Promise<void>((resolve) => (wake = resolve))
      const batch = rows
      rows = []
      streams.resume()
      yield batch
    }
  }
  const columns = query.columns.map((column) => ({ ...column, role: 'value' as const }))
  const { limit } = statement.query
  const result = { columns, isContinuous: true, limit, batches: batches(), finalMessage }
  const summarize = summarizerOf(query, streams, inputs.has)
  const notices = () => summarize(streams.tasks, environment.reporter.report).notices
  const write = async () => {
    using _notices = passNotices(context.clock, job, call, notices)
    return await writeResult(result, job, call, slicer)
  }
  const text = await write()
  // The response does not wait for the application to close.
  await call.emit({ text, count: 0, cursors: [], isLast: true })
}

/** Only an error can show the client that rows are missing from its result. */
function stoppingAtGaps(query: QueryTopology, fail: (gap: GapError) => void): QueryTopology {
  return {
    ...query,
    onError(error) {
      if (error.cause instanceof GapError) fail(error.cause)
      return query.onError(error)
    },
  }
}
