/**
 * Plans a persistent query again from the SQL text that the catalog stores. If a release with
 * another state layout (`currentStateVersion`) has created the query, it cannot run. Its error then
 * lists the statements that create a successor.
 */

import type { PersistentQuery } from '../catalog/catalog.ts'
import { currentDecisions, currentStateVersion, decisionsOf } from '../catalog/decisions.ts'
import { formatColumns, type Source } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import type { FunctionRegistry } from '../functions/definition.ts'
import type { StatementOf } from '../parser/ast.ts'
import { parseStatement } from '../parser/parse.ts'
import { tokenize } from '../parser/tokens.ts'
import { planQuery, type QueryPlan, resultColumnsOf } from '../plan/query-planner.ts'
import { repeatedWindowsOf } from '../plan/repeated-windows.ts'
import { sourceTablePlan } from '../plan/source-table.ts'
import { allSteps, type ProjectStep, type Step } from '../plan/steps.ts'
import { hasStreamState } from '../plan/stream-state.ts'
import { allSemantics, type Semantics, semanticsKey, semanticsOf } from '../semantics.ts'
import { formatName } from '../types/sql-type.ts'

const statementOf = ({ statement }: Pick<PersistentQuery, 'statement'>) =>
  parseStatement(statement) as StatementOf<'createAsSelect' | 'insertSelect'>

/** The plan of a query, or undefined if this server would misread its state. */
export function planIfSupported(
  query: PersistentQuery,
  functions: FunctionRegistry,
): ProjectStep | undefined {
  const { sink, sources } = query
  const decisions = decisionsOf(query)
  if (decisions === undefined) return undefined
  const root = sink
    ? planStored(query, functions, semanticsOf(query.properties)).root
    : sourceTablePlan(sources[0] as Source)
  if (decisions.repartitionsInput) return root
  // Version 4 had separate state for each copy of a repeated aggregation.
  const differs = repeatedWindowsOf(root).size > 0 || allSteps(root).some(differsFromVersion4)
  return differs ? undefined : root
}

/**
 * Version 4 kept state in the partitions that producers had chosen. It repartitioned a table only
 * if that was declared as mixed, and then again for a join on an opaque key or a shared topic.
 */
function differsFromVersion4(step: Step): boolean {
  if (step.kind !== 'source') return 'movesInput' in step && step.movesInput === true
  return step.isTable && (step.source.partitioner !== 'MIXED' || step.key.isOpaque || step.isShared)
}

/** @param query Must have a SELECT, which the query of `CREATE SOURCE TABLE` lacks. */
function planStored(
  query: PersistentQuery,
  functions: FunctionRegistry,
  semantics: Semantics,
): QueryPlan {
  const context = {
    functions,
    semantics,
    decisions: decisionsOf(query) ?? currentDecisions,
    sources: new Map(query.sources.map((source) => [source.name, source])),
    views: new Map(query.views?.map((view) => [view.name, view])),
    types: new Map(query.types),
    stateTtlMs: query.stateTtlMs,
  }
  return planQuery(
    statementOf(query).query,
    context,
    true,
    query.isDefining ? undefined : query.sink,
  )
}

/**
 * Plans the text of a query of another state version, with the first semantics that yield the
 * columns of its sink. Undefined if neither does.
 */
export function planSuccessor(query: PersistentQuery, functions: FunctionRegistry) {
  const { sink, isDefining } = query
  if (sink === undefined) return undefined
  // Before version 4, a query had a mixture of both semantics.
  const own = query.stateVersion >= 4 ? [semanticsOf(query.properties)] : allSemantics
  for (const semantics of own) {
    try {
      const plan = planStored(query, functions, semantics)
      if (!isDefining || yields(plan, sink)) return { root: plan.root, semantics }
    } catch (error) {
      if (!(error instanceof SqlError)) throw error
    }
  }
  return undefined
}

function yields(plan: QueryPlan, { kind, columns }: Source): boolean {
  return (
    plan.root.isTable === (kind === 'TABLE') &&
    formatColumns(resultColumnsOf(plan)) === formatColumns(columns)
  )
}

/** The error of a query whose state this server would misread. Statements follow its first line. */
export function unsupportedVersion(query: PersistentQuery, functions: FunctionRegistry): SqlError {
  const problem = `Query ${query.id} has state version ${query.stateVersion}, but this server would lay out its state by version ${currentStateVersion}. Its state is kept for the version of Naru that created it.`
  return new SqlError('INCOMPATIBLE_UPGRADE', `${problem} ${remedyOf(query, functions).join('\n')}`)
}

/**
 * A query without state hands its offsets to its successor. Any other must read its input again.
 * That takes a new topic: in the old one, it would repeat the rows of a stream, and would leave
 * the rows of a table that have been deleted since.
 */
function remedyOf(query: PersistentQuery, functions: FunctionRegistry): string[] {
  const { id, sink, sources, isDefining } = query
  if (sink === undefined) return [`Drop ${sources[0]?.name}, and create it again.`]
  const { root, semantics } = planSuccessor(query, functions) ?? {}
  const reference = 'see "Semantics" in docs/reference/SQL.md'
  if (root === undefined)
    return [
      `Its statement no longer yields the columns of ${sink.name} (${reference}). Adapt it, and run it from the earliest offsets into a new topic.`,
    ]
  const caveat =
    query.stateVersion < 4 ? `Results can differ for NULL and some functions (${reference}). ` : ''
  const run = `${caveat}Set the overridden properties that EXPLAIN ${id} lists, and run:`
  const setting = `SET '${semanticsKey}' = '${semantics}';`
  if (!root.isTable && !hasStreamState(root)) {
    const verb = isDefining ? 'CREATE OR REPLACE STREAM' : 'INSERT INTO'
    return [
      `A new query can continue at its offsets. ${run}`,
      setting,
      `PAUSE ${formatName(id)};`,
      rewritten(query, `${verb} ${formatName(sink.name)}`, 'START_FROM', id),
      ...(isDefining ? [] : [`TERMINATE ${formatName(id)};`]),
    ]
  }
  const name = `${sink.name}_V${currentStateVersion}`
  const preparation = isDefining ? '' : ` Declare ${name} like ${sink.name}, on a new topic.`
  return [
    `A new query can compute ${name} from the input that is still retained. Afterwards, move the readers of ${sink.name} there, and terminate ${id}.${preparation} ${run}`,
    setting,
    "SET 'auto.offset.reset' = 'earliest';",
    isDefining
      ? rewritten(
          query,
          `CREATE ${sink.kind} ${formatName(name)}`,
          'KAFKA_TOPIC',
          `${sink.topic}_V${currentStateVersion}`,
        )
      : rewritten(query, `INSERT INTO ${formatName(name)}`),
  ]
}

/**
 * The statement of `query`, with `head` in place of its verb and target, and with `name = value` in
 * its WITH clause. The original START_FROM and QUERY_ID are removed.
 */
export function rewritten(
  query: Pick<PersistentQuery, 'statement'>,
  head: string,
  name?: string,
  value?: string,
): string {
  const statement = statementOf(query)
  const text = query.statement
  const properties = statement.properties
    .filter((property) => ![name, 'START_FROM', 'QUERY_ID'].includes(property.name.toUpperCase()))
    .map((property) => text.slice(property.at.start, property.value.at.end))
    .concat(name === undefined ? [] : `${name} = '${value}'`)
  const last = statement.properties.at(-1)?.value
  const { end } = (
    last ?? (statement.kind === 'insertSelect' ? statement.target : statement.source)
  ).at
  // After the last property, the first token closes the WITH clause.
  const rest = tokenize(text.slice(end), end)[last ? 1 : 0]?.startOffset
  return `${head} ${properties.length > 0 ? `WITH (${properties.join(', ')}) ` : ''}${text.slice(rest)}`
}
