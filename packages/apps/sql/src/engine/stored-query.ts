/**
 * Plans a persistent query again from the SQL text that the catalog stores. It follows the query's
 * decisions (catalog/decisions.ts). If those are unknown, the query cannot run, and its error lists
 * the statements that create a successor.
 */
import type { PersistentQuery } from '../catalog/catalog.ts'
import {
  currentDecisions,
  currentStateVersion,
  decisionsOf,
  mixesSemantics,
  oldestDecisions,
} from '../catalog/decisions.ts'
import { formatColumns, type Source } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import type { FunctionRegistry } from '../functions/definition.ts'
import type { StatementOf } from '../parser/ast.ts'
import { parseStatement } from '../parser/parse.ts'
import { tokenize } from '../parser/tokens.ts'
import { planQuery, type QueryPlan, resultColumnsOf } from '../plan/query-planner.ts'
import { sourceTablePlan } from '../plan/source-table.ts'
import type { ProjectStep } from '../plan/steps.ts'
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
  if (sink === undefined) return sourceTablePlan(sources[0] as Source, decisions)
  return planStored(query, functions, semanticsOf(query.properties)).root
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
    decisions: decisionsOf(query) ?? (mixesSemantics(query) ? oldestDecisions : currentDecisions),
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
  const own = mixesSemantics(query) ? allSemantics : [semanticsOf(query.properties)]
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
  const origin = mixesSemantics(query) ? 'an earlier' : 'a later'
  const problem = `Query ${query.id} has state version ${query.stateVersion} of ${origin} release, which this server would misread. Its state is kept for the version of Naru that created it.`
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
  const caveat = mixesSemantics(query)
    ? `Results can differ for NULL and some functions (${reference}). `
    : ''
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
