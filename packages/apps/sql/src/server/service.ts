import {
  addCounter,
  addGauge,
  addLabeledGauge,
  anonymousCaller,
  defineService,
} from '@naru/service-kit'
import type { StatementOf } from '../parser/ast.ts'
import { parseStatement } from '../parser/parse.ts'
import { type Backend, openBackend } from './backend.ts'
import { removeLateTopics } from './cluster/late-topics.ts'
import type { QuerySummary } from './cluster/query-summary.ts'
import { aliases, sqlKeys } from './config.ts'
import { addQueryRoutes } from './http/query-routes.ts'
import { addStatementRoute } from './http/statement-route.ts'
import { addStatusRoutes } from './http/status-routes.ts'
import { Session } from './session.ts'
import { changeCatalog } from './statements/catalog-change.ts'
import { defaultThreads } from './threads/thread-pool.ts'

export const sqlServer = defineService({
  name: 'sql',
  title: 'Naru SQL',
  environmentPrefix: 'KSQL',
  keys: sqlKeys,
  aliases,
  // Persistent queries and the others each have threads, in which one query may reach its limit.
  memoryBounds: {
    'ksql.query.threads': { max: defaultThreads, min: 2, cost: 2 * (32 << 20), percent: 20 },
    'ksql.query.max.memory.bytes': { max: 512 << 20, min: 64 << 20, cost: 2, percent: 60 },
  },
  async start(context) {
    const { app, logger } = context
    const backend = await openBackend(context)
    const { log, applications } = backend
    if (log.isHealthy) await declareProcessingLog(backend)
    app.addContentTypeParser(
      /^application\/vnd\.ksql[\w.]*\+json/,
      { parseAs: 'string' },
      app.getDefaultJsonParser('error', 'error'),
    )
    addStatementRoute(app, backend)
    addQueryRoutes(app, backend)
    await addStatusRoutes(app, backend)
    addMetrics(backend)
    addQueryMetrics(backend)
    applications
      .removeOrphans(async () => {
        await log.catchUp()
        if (log.corruption !== undefined) throw new Error(log.corruption)
        return new Set(log.applications.values())
      })
      .catch((err) => logger.warn('query-cleanup-failed', { err }))
    void removeLateTopics(context, log)
    return { isReady: () => log.isHealthy }
  },
})

/**
 * Declares the processing log. Only a new cluster does so, so the stream can be dropped for good.
 */
async function declareProcessingLog(backend: Backend): Promise<void> {
  if (!(await backend.log.awaitFirstTurn())) return
  const { topic } = backend.processingLog
  const isNew = (await backend.context.client.admin.findTopic(topic)) === undefined
  const statement = parseStatement(
    backend.processingLog.declaration(isNew),
  ) as StatementOf<'createSource'>
  await changeCatalog(
    backend,
    statement,
    new Session(anonymousCaller(backend.context.client), backend.defaults),
  )
}

/** Each server reports its own tasks, so that a sum over the servers counts each row once. */
function addQueryMetrics({ context, persistent }: Backend): void {
  const gauge = (
    name: string,
    help: string,
    read: (progress: QuerySummary) => [value: number, labels?: Record<string, string>] | null,
    labelNames: readonly string[] = [],
  ) => {
    const names = ['query', ...labelNames]
    addLabeledGauge(context.metrics, `naru_sql_query_${name}`, help, names, function* () {
      for (const [id, { localProgress }] of persistent.runners) {
        const [value, labels] = (localProgress && read(localProgress)) ?? []
        if (value !== undefined) yield [{ query: id, ...labels }, value]
      }
    })
  }
  gauge('watermark_seconds', 'The watermark, in seconds since the epoch.', ({ watermark }) =>
    watermark === null ? null : [watermark / 1000],
  )
  gauge(
    'held_back',
    '1 for the slowest source of a query.',
    ({ heldBackBy }) => heldBackBy && [1, { source: heldBackBy.source, cause: heldBackBy.cause }],
    ['source', 'cause'],
  )
  gauge('late_rows', 'Late rows since the query started here.', (it) => [it.lateRecords])
  gauge('skipped_rows', 'Skipped rows since the query started here.', (it) => [it.skippedRecords])
  gauge('failed_expressions', 'Failed expressions since the query started here.', (it) => [
    it.failedExpressions,
  ])
}

function addMetrics({ context, persistent, transient, threads, processingLog }: Backend): void {
  const gauge = (name: string, help: string, read: () => number) =>
    addGauge(context.metrics, `naru_sql_${name}`, help, read)
  const runners = () => [...persistent.runners.values()]
  gauge('persistent_queries', 'Persistent queries.', () => runners().length)
  gauge(
    'failed_queries',
    'Persistent queries that wait to restart, restart without progress, or were stopped.',
    () => runners().filter(({ state }) => state === 'ERROR').length,
  )
  gauge('lag_records', 'Records that the tasks of this server have yet to read.', () =>
    runners()
      .flatMap(({ tasks }) => tasks)
      .reduce((sum, { lag = 0 }) => sum + lag, 0),
  )
  gauge('query_threads', 'Threads that run queries.', () => threads.size)
  gauge('push_queries', 'Queries that read topics for a client.', () => transient.running.size)
  gauge('pull_queries', 'Pull queries of tables in flight.', () => transient.pullCount)
  const counter = (name: string, help: string, read: () => number) =>
    addCounter(context.metrics, `naru_sql_${name}_total`, help, read)
  counter(
    'processing_failures',
    'Records that could not be processed.',
    () => processingLog.failures,
  )
  counter(
    'late_rows',
    'Rows that arrived after their window had closed.',
    () => processingLog.lateRows,
  )
  counter(
    'processing_log_dropped',
    'Failures that could not be logged.',
    () => processingLog.dropped,
  )
}
