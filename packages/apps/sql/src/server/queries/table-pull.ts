/** Pull queries of tables, which read the state of the query that maintains the table. */
import type { Catalog } from '../../catalog/catalog.ts'
import { isWindowBound, keyColumns } from '../../catalog/source.ts'
import { compileRowQuery, type RowQuery } from '../../engine/row-query.ts'
import { semanticsOf } from '../../semantics.ts'
import { defaultProperties } from '../config.ts'
import { formatResult, writeResult } from '../http/result-writer.ts'
import { noticesOf } from '../query-report.ts'
import type { Call } from '../threads/channel.ts'
import type { Executor } from '../threads/executor.ts'
import { type Lookup, LookupCache } from './lookup-cache.ts'
import { passNotices } from './pass-notices.ts'
import { checkPull } from './pull-rules.ts'
import {
  type Chunk,
  type QueryResult,
  type ResultRow,
  type SelectJob,
  statementOf,
} from './result.ts'
import { accessPathOf } from './table-access.ts'
import { localRow, localRows, remoteRows } from './table-rows.ts'

interface PullJob extends Omit<SelectJob, 'properties'> {
  /** Undefined for the server's defaults. Sending them to the thread costs more than a lookup. */
  readonly properties: SelectJob['properties'] | undefined
  /** The application that maintains the table, if it runs on this thread. */
  readonly applicationId?: string
}

const lookups = new LookupCache()

/** Returns the whole response, or undefined unless the plan of the statement is cached. */
export async function lookUp(
  executor: Executor,
  job: Required<Pick<PullJob, 'id' | 'sql' | 'format' | 'applicationId'>>,
  _call: Call<never>,
  catalog: Catalog,
): Promise<string | undefined> {
  const lookup = lookups.find(job.sql, catalog)
  if (lookup === undefined) return undefined
  const row = await localRow(executor, job.applicationId, lookup.key)
  const { columns, limit } = resultOf(lookup, [])
  const rows = row === null || limit === 0 ? [] : rowsOf(lookup.query, row)
  return formatResult(columns, rows, job, semanticsOf(executor.context.config))
}

/**
 * Plans and runs a pull query. `isLookup` reports that it reads one key and that its plan is now
 * cached, so `lookUp` can serve the statements that differ only in that key (lookup-cache.ts).
 */
export async function pullTable(
  executor: Executor,
  job: PullJob,
  call: Call<Chunk>,
  catalog: Catalog,
): Promise<{ readonly text: string; readonly isLookup: boolean }> {
  const { id, sql, applicationId } = job
  const { context, slicer } = executor
  const { properties = defaultProperties(context.config) } = job
  const statement = statementOf(job, catalog)
  const runtime = executor.runtime(id, properties)
  const query = compileRowQuery(statement.query, catalog, runtime)
  const { source } = query
  checkPull(statement.query, source, properties)
  const path = accessPathOf(statement.query, query, properties, runtime.now)
  // The cache is keyed by the text, so it holds only plans with the server's semantics.
  if (applicationId !== undefined && semanticsOf(properties) === semanticsOf(context.config)) {
    lookups.add(sql, catalog, { statement, query }, () =>
      compileRowQuery({ ...statement.query, where: undefined }, catalog, runtime),
    )
  }
  const isLookup = lookups.find(sql, catalog) !== undefined
  const stored =
    applicationId === undefined
      ? remoteRows(executor, { source, at: statement.query.from.at }, path, call.signal)
      : localRows(executor, applicationId, path)
  const batches = async function* (): AsyncGenerator<ResultRow[]> {
    for await (const rows of stored) {
      for (const row of rows) {
        if (call.signal.aborted) return
        yield rowsOf(query, row)
        if (slicer.shouldYield()) await slicer.yield()
      }
    }
  }
  const result = resultOf({ statement, query }, batches())
  using _notices = passNotices(context.clock, job, call, () => noticesOf(runtime.reporter.report))
  return { text: await writeResult(result, { ...job, properties }, call, slicer), isLookup }
}

const rowsOf = ({ apply }: RowQuery, row: ResultRow['values']) =>
  apply(row).map((values) => ({ values, isTombstone: false }))

function resultOf(
  { statement, query }: Omit<Lookup, 'key'>,
  batches: QueryResult['batches'],
): QueryResult {
  const keys = keyColumns(query.source)
  const columns = query.columns.map(({ name, type }) => {
    const isKey = isWindowBound(name) || keys.some((column) => column.name === name)
    return { name, type, role: isKey ? 'key' : 'value' } as const
  })
  const { limit } = statement.query
  return { columns, isContinuous: false, limit, batches, finalMessage: () => undefined }
}
