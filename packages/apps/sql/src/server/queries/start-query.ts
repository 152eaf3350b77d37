/**
 * Authorizes a `SELECT` or `PRINT`, and hands it to a query thread. A query that only filters and
 * projects a stream needs just a consumer. Any other push query runs as a Streams application.
 *
 * A pull query of a table reads the store of the persistent query that maintains the table. If it
 * is *plain*, that is, too cheap to block a thread, it runs on the thread that has the store.
 * Otherwise it runs on another thread, to which the rows are relayed.
 */

import { type Catalog, findSource } from '../../catalog/catalog.ts'
import type { Source } from '../../catalog/source.ts'
import { expandViews } from '../../catalog/views.ts'
import { isRowQuery } from '../../engine/row-query.ts'
import { SqlError } from '../../errors.ts'
import type { Expression, Query, SourceRelation, Statement, StatementOf } from '../../parser/ast.ts'
import { nodesOf, sourceRelationsOf } from '../../parser/queries.ts'
import { startPositionOf } from '../../start-position.ts'
import type { Backend } from '../backend.ts'
import { authorizeSources } from '../permissions.ts'
import { ThreadLostError } from '../threads/errors.ts'
import type { QueryRequest } from './query-request.ts'
import { readTopic, runPrint } from './start-topic.ts'

/** With these nodes and this length, a row costs no more than copying its values. */
const plainKinds = new Set<Expression['kind']>([
  'column',
  'field',
  'literal',
  'sign',
  'comparison',
  'between',
  'in',
  'isNull',
  'not',
  'logical',
])
const maxPlainLength = 2000

/** Writes the response except for its last part, which it returns. */
export async function runQuery(
  backend: Backend,
  request: QueryRequest,
  statement: Statement,
): Promise<string> {
  if (statement.kind === 'print') return runPrint(backend, request, statement)
  if (statement.kind !== 'select') {
    const details = { at: statement.at, hint: 'Send other statements to /ksql.' }
    throw new SqlError('INVALID_QUERY', 'Expected SELECT or PRINT', details)
  }
  const { log, transient } = backend
  const { text } = statement
  const { caller, properties } = request.session
  const isPush = statement.query.emit !== undefined
  const first = firstSourceOf(statement.query)
  // Catching up with the command topic costs a round trip to the brokers. Pull queries of tables
  // are frequent, so they skip it and use the catalog as it is.
  if (isPush || log.catalog.sources.get(first.name)?.kind !== 'TABLE') await log.catchUp()
  const { catalog } = log
  await authorizeSources(caller, statement, catalog, 'READ')
  const query = expandViews(statement.query, catalog.views)
  const source = findSource(catalog, firstSourceOf(query))
  if (isPush && !(source.kind === 'STREAM' && isRowQuery(query, backend.functions)))
    return runTopology(backend, request, { ...statement, query }, catalog)
  if (source.kind === 'TABLE') {
    const isLocal =
      text.length <= maxPlainLength && isPlain(query, backend) && backend.tables.runnerOf(source)
    return isLocal
      ? pullWithTable(backend, request, source, catalog)
      : pullApart(backend, request, catalog)
  }
  const id = isPush ? transient.newId('SCALABLE_PUSH_QUERY') : transient.newPullId()
  const from = isPush ? startPositionOf('push', properties) : 'earliest'
  return readTopic(backend, request, { id, text, source, from }, (thread, position) =>
    thread.run('queryTopic', { ...request.job(id), ...position }, request.options(catalog)),
  )
}

const firstSourceOf = (query: Query) => sourceRelationsOf(query)[0] as SourceRelation

/** A plain query cannot hold up a thread, so it may run on the one that has the table. */
function pullWithTable(
  { defaults, tables, transient }: Backend,
  request: QueryRequest,
  source: Source,
  catalog: Catalog,
): Promise<string> {
  const job = request.job(transient.newPullId())
  const properties = job.properties === defaults ? undefined : job.properties
  return transient.pull(request.session.caller, async () => {
    const { text, isLookup } = await tables.withThread(
      { source },
      request,
      (thread, applicationId) =>
        thread.run('pullTable', { ...job, properties, applicationId }, request.options(catalog)),
    )
    if (isLookup) tables.addLookup(job.sql, source, catalog)
    return text
  })
}

function pullApart(
  { threads, transient }: Backend,
  request: QueryRequest,
  catalog: Catalog,
): Promise<string> {
  const job = request.job(transient.newPullId())
  return transient.pull(request.session.caller, () =>
    threads.runTransient(async (thread) => {
      try {
        return (await thread.run('pullTable', job, request.options(catalog))).text
      } catch (error) {
        // Another thread would have to start over, and would repeat the rows already sent.
        throw error instanceof ThreadLostError && request.hasOutput() ? error.final() : error
      }
    }),
  )
}

function runTopology(
  { applications, persistent, threads, transient }: Backend,
  request: QueryRequest,
  { query, text: statement }: StatementOf<'select'>,
  catalog: Catalog,
): Promise<string> {
  const { session, controller } = request
  const { caller } = session
  const id = transient.newId('TRANSIENT')
  const applicationId = applications.newId(id)
  const clientId = applications.clientIdOf(applicationId)
  const sources = sourceRelationsOf(query).flatMap(({ name }) => catalog.sources.get(name) ?? [])
  const job = {
    ...request.job(id),
    application: { applicationId, clientId },
    upstream: persistent.upstreamOf({ id, sources }),
    headers: caller.headers,
  }
  let running: Promise<unknown> | undefined
  transient.add({ id, statement, caller, controller }, async () => {
    await running?.catch(() => applications.leave(applicationId))
    await applications.remove(applicationId)
  })
  // Not retried if the thread is lost: the query's state does not show which rows were sent.
  const thread = threads.select('transient')
  // The query waits for the backlog of the queries that write its input. Keep that list current, or
  // it would wait forever for one that has been terminated.
  const onChange = () => {
    const upstream = persistent.upstreamOf({ id, sources })
    thread.run('setUpstream', { applicationId, upstream }).catch((error) => controller.abort(error))
  }
  persistent.listeners.add(onChange)
  running = thread
    .run('queryTopology', job, request.options(catalog))
    .finally(() => persistent.listeners.delete(onChange))
  return Promise.race([request.lastPart, running.then(() => '')])
}

function isPlain(query: Query, { functions }: Backend): boolean {
  const isDirect = query.from.kind === 'source' && isRowQuery(query, functions)
  // Each `*` can stand for thousands of columns.
  const expands = query.select.filter(({ kind }) => kind !== 'single').length > 1
  return isDirect && !expands && nodesOf(query).every(({ kind }) => plainKinds.has(kind))
}
