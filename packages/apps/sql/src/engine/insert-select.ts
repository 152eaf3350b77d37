import { type Catalog, findSource, type PersistentQuery } from '../catalog/catalog.ts'
import { currentDecisions, currentStateVersion } from '../catalog/decisions.ts'
import { writersOf } from '../catalog/lineage.ts'
import type { Source } from '../catalog/source.ts'
import { viewsOf } from '../catalog/views.ts'
import { type Span, SqlError } from '../errors.ts'
import type { Name, StatementOf } from '../parser/ast.ts'
import { checkDelay, lateHistoryWarnings, versionedTopicsOf } from './input-order.ts'
import { chooseOrder } from './output-order.ts'
import { excessLagOf, insertedTimeOf } from './output-time.ts'
import { analyze, validate } from './persistent-query.ts'
import type { Environment, StatementPlan } from './plan.ts'
import { ignoredRowWarnings, planStart, startProperty } from './query-start.ts'
import { newQueryId, titleOf } from './source-rules.ts'
import { checkEmptySink, checkWholeTables, findTwin } from './start-checks.ts'
import { WithClause } from './with-clause.ts'

export function findWritable(catalog: Catalog, target: Name): Source {
  const source = findSource(catalog, target)
  if (!source.isReadOnly) return source
  throw new SqlError('READ_ONLY', `${titleOf(source)} is read-only`, { at: target.at })
}

export async function planInsertSelect(
  statement: StatementOf<'insertSelect'>,
  catalog: Catalog,
  environment: Environment,
): Promise<StatementPlan> {
  const { at } = statement.target
  const clause = new WithClause(statement.properties, [
    'QUERY_ID',
    'STATE_TTL',
    'ORDERED',
    startProperty,
  ])
  const target = findWritable(catalog, statement.target)
  checkNoHeaders(target, at)
  // A script that is run again must not double the rows.
  const twin = findTwin(statement.text, target, catalog, environment)
  if (twin !== undefined)
    return { message: `Query ${twin.id} already exists for this statement`, command: undefined }
  const plan = analyze(statement.query, clause, catalog, environment, currentDecisions, target)
  const [writer] = target.kind === 'TABLE' ? writersOf(catalog, target.topic) : []
  if (writer !== undefined) {
    const hint = 'Two queries would overwrite and delete the rows of each other.'
    throw new SqlError('IN_USE', `${titleOf(target)} is written by ${writer.id}`, { at, hint })
  }
  if (JSON.stringify(target.window) !== JSON.stringify(plan.root.key.window)) {
    throw new SqlError(
      'INVALID_WINDOW',
      `The keys of the query and of ${target.name} have different windows`,
      { at },
    )
  }
  const readsTarget = plan.sources.some(({ topic }) => topic === target.topic)
  if (readsTarget && statement.query.where === undefined) {
    throw new SqlError('INVALID_QUERY', `The query would copy ${target.name} into itself forever`, {
      at,
      hint: 'Insert into another stream, or exclude the results with WHERE.',
    })
  }
  // Records keep their timestamps. Readers of the target take event time from its TIMESTAMP column.
  const sink = { ...target, timestamp: undefined }
  const delayMs = (await validate(plan, sink, environment)).delayMs + excessLagOf(plan, target)
  const { start, warnings } = planStart(clause, plan, sink, catalog, environment)
  const partitions = (await environment.describeTopic(sink.topic))?.partitions ?? 1
  await checkWholeTables(plan.sources, environment)
  checkDelay(target, delayMs, catalog, environment.functions)
  const query: PersistentQuery = {
    id: customId(clause, catalog) ?? newQueryId('INSERTQUERY', catalog),
    statement: statement.text,
    properties: environment.properties,
    sources: plan.sources,
    views: viewsOf(statement.query, catalog.views),
    types: plan.types,
    stateTtlMs: plan.stateTtlMs,
    stateVersion: currentStateVersion,
    decisions: plan.decisions,
    createdAt: environment.now(),
    sink,
    ...(await chooseOrder(plan, sink, partitions, clause, catalog, environment)),
    versionedTopics: versionedTopicsOf(plan.root),
    timeColumn: insertedTimeOf(plan, target),
    isDefining: false,
    isPaused: false,
  }
  return {
    message: `Created query with ID ${query.id}`,
    warnings: [
      ...(await checkEmptySink({ ...query, sink }, start, catalog, environment)),
      ...(start ? [] : await ignoredRowWarnings(plan, environment)),
      ...(start ? [] : lateHistoryWarnings(target, catalog, environment.functions)),
      ...warnings,
    ],
    command: {
      queries: [[query.id, query]],
      ...(delayMs > (target.delayMs ?? 0) && { sources: [[target.name, { ...target, delayMs }]] }),
    },
    queryId: query.id,
    start,
    reads: plan.sources.map(({ topic }) => topic),
    writes: [sink.topic],
  }
}

function checkNoHeaders({ name, columns }: Source, at: Span): void {
  if (!columns.some(({ role }) => role === 'header')) return
  const message = `A query cannot write the header columns of ${name}`
  throw new SqlError('INVALID_HEADER_COLUMN', message, { at })
}

function customId(clause: WithClause, catalog: Catalog): string | undefined {
  const id = clause.text('QUERY_ID')?.toUpperCase()
  if (id === undefined) return undefined
  if (!/^(?!(?:INSERTQUERY|CSAS|CTAS|CST|TRANSIENT)_)\w{1,100}$/.test(id)) {
    throw clause.invalid(
      'QUERY_ID',
      'up to 100 letters, digits and underscores, unlike a generated id',
    )
  }
  if (!catalog.queries.has(id)) return id
  throw new SqlError('ALREADY_EXISTS', `Query ${id} already exists`, { at: clause.at('QUERY_ID') })
}
