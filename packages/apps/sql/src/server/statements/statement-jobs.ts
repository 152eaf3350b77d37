/** The parts of statements that evaluate or compile expressions, and so run on a thread. */

import type { Catalog, Properties } from '../../catalog/catalog.ts'
import { compilePushQuery } from '../../engine/compile-query.ts'
import { compileView } from '../../engine/create-view.ts'
import { insertedRecords } from '../../engine/insert-values.ts'
import { type CatalogStatement, planStatement } from '../../engine/plan-statement.ts'
import type { Statement, StatementOf } from '../../parser/ast.ts'
import { parseEmbedded, parseStatement } from '../../parser/parse.ts'
import { explainQuery } from '../../plan/explain.ts'
import { semanticsOf } from '../../semantics.ts'
import type { Call } from '../threads/channel.ts'
import type { CallerHeaders, Executor } from '../threads/executor.ts'
import { callerEnvironment } from './environment.ts'

interface StatementJob {
  readonly text: string
  readonly properties: Properties
  readonly headers: CallerHeaders
}

/** The statement of a text, or the one that it explains. */
function subjectOf(text: string): Statement {
  const parsed = parseStatement(text)
  if (parsed.kind !== 'explain') return parsed
  return { ...parsed.statement, at: parsed.at, text: parsed.text.replace(/^EXPLAIN\s*/i, '') }
}

/**
 * Plans a statement. Before it looks at a topic, it emits the name to the main thread, which
 * cancels the call unless the caller may describe that topic.
 */
export function planQuery(
  executor: Executor,
  job: StatementJob,
  { emit, signal }: Call<string>,
  catalog: Catalog,
) {
  const authorize = async (topic: string) => {
    await emit(topic)
    signal.throwIfAborted()
  }
  const environment = callerEnvironment(executor, { ...job, authorize })
  return planStatement(subjectOf(job.text) as CatalogStatement, catalog, environment)
}

export function explainSelect(
  { runtime }: Executor,
  job: StatementJob,
  _call: Call<string>,
  catalog: Catalog,
) {
  const { query, text } = subjectOf(job.text) as StatementOf<'select'>
  const compiled = compilePushQuery(query, catalog, runtime('', job.properties), () => {})
  const isPush = query.emit !== undefined
  return {
    statementText: text,
    queryType: isPush ? 'PUSH' : 'PULL',
    columns: compiled.columns,
    sources: compiled.sources.map(({ name }) => name),
    executionPlan: explainQuery(compiled.root, semanticsOf(job.properties)),
    topology: isPush ? compiled.topology.describe() : '',
  }
}

/** The columns of a view follow those of its sources, so the catalog does not store them. */
export function viewColumns(
  { runtime }: Executor,
  { text, properties }: StatementJob,
  _call: Call<string>,
  catalog: Catalog,
) {
  const { query } = parseEmbedded(text, { start: 0, end: 0 }) as StatementOf<'createView'>
  return compileView(query, catalog, runtime('', properties)).columns
}

export async function evaluateValues(
  { runtime }: Executor,
  { text, properties }: StatementJob,
  _call: Call<string>,
  catalog: Catalog,
) {
  const statement = parseStatement(text) as StatementOf<'insertValues'>
  const records = await insertedRecords(statement, catalog, runtime('', properties))
  // A Buffer can be a slice of a larger one, all of which would be cloned to the main thread.
  const copy = (bytes: Buffer | null) => bytes && new Uint8Array(bytes)
  return records.map((record) => ({ ...record, key: copy(record.key), value: copy(record.value) }))
}
