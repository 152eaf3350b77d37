import {
  type Catalog,
  definingQuery,
  isPausedByUser,
  type PersistentQuery,
  type Properties,
} from '../catalog/catalog.ts'
import { currentDecisions, currentStateVersion, decisionsOf } from '../catalog/decisions.ts'
import { type Format, isComputed, type Source } from '../catalog/source.ts'
import { viewsOf } from '../catalog/views.ts'
import { SqlError } from '../errors.ts'
import { formats, holdsNullKey } from '../formats/capabilities.ts'
import type { StatementOf } from '../parser/ast.ts'
import { allSteps, isComputedKey } from '../plan/steps.ts'
import { semanticsOf } from '../semantics.ts'
import { checkDelay, versionedTopicsOf } from './input-order.ts'
import { chooseOrder, keptOrder } from './output-order.ts'
import { outputLagOf, outputTimeOf } from './output-time.ts'
import { type AnalyzedQuery, analyze, validate } from './persistent-query.ts'
import type { Environment, StatementPlan } from './plan.ts'
import { ignoredRowWarnings, planStart, startProperty } from './query-start.ts'
import { schemasToRegister } from './registry-schemas.ts'
import { withReplayRetention } from './replay-retention.ts'
import * as rules from './source-rules.ts'
import { checkEmptySink, checkWholeTables } from './start-checks.ts'
import { planUpgrade } from './upgrade.ts'
import {
  formatOf,
  sinkProperties,
  WithClause,
  withExactNulls,
  withWrapping,
} from './with-clause.ts'

type Statement = StatementOf<'createAsSelect'>

const allowedProperties = [...sinkProperties, 'STATE_TTL', 'ORDERED', startProperty]

export async function planCreateAsSelect(
  statement: Statement,
  catalog: Catalog,
  environment: Environment,
): Promise<StatementPlan> {
  const clause = new WithClause(statement.properties, allowedProperties)
  const skipped = rules.checkName(statement, catalog)
  if (skipped !== undefined) return skipped
  const current = definingQuery(catalog, statement.source.name)
  const startFrom = clause.text(startProperty)
  // A script that is run again must not discard the state of its queries.
  const upgraded = startFrom === undefined || startFrom === current?.startFrom ? current : undefined
  const decisions = (upgraded && decisionsOf(upgraded)) ?? currentDecisions
  const plan = analyze(statement.query, clause, catalog, environment, decisions)
  const existing = catalog.sources.get(statement.source.name)
  const sink = sinkOf(statement, plan, clause, existing, environment)
  rules.checkFormats(sink)
  checkNotRead(sink, plan, clause)
  const { sourceTopic, delayMs } = await validate(plan, sink, environment)
  const source = sourceOf(sink, plan, delayMs, existing, environment)
  if (existing !== undefined) rules.checkReplacement(existing, source)
  const takeover = upgraded && (await planUpgrade(upgraded, statement, plan, environment))
  /** The query that continues, with its id and state. */
  const running = takeover ? undefined : upgraded
  const terminated = current === undefined || running ? [] : [[current.id, null] as const]
  const { start, warnings = [] } = upgraded
    ? { start: takeover }
    : planStart(clause, plan, sink, catalog, environment)
  if (upgraded === undefined) checkPaused(current, clause)
  const defaults = { ...sourceTopic, retentionMs: statement.query.window?.retentionMs }
  const topic = await environment.describeTopic(sink.topic)
  const declared = rules.topicToCreate(sink, clause, topic, defaults)
  const replay = await withReplayRetention(declared, plan.sources, start, environment)
  const createTopic = replay.topic
  const partitions = (topic ?? createTopic)?.partitions ?? 1
  if (upgraded === undefined) await checkWholeTables(plan.sources, environment)
  if (running === undefined) checkDelay(sink, delayMs, catalog, environment.functions)
  const order = running
    ? keptOrder(running, clause)
    : await chooseOrder(plan, sink, partitions, clause, catalog, environment)
  const query: PersistentQuery = {
    id: running?.id ?? rules.newQueryId(`C${sink.kind.charAt(0)}AS_${sink.name}`, catalog),
    statement: statement.text,
    properties: environment.properties,
    sources: plan.sources,
    views: viewsOf(statement.query, catalog.views),
    types: plan.types,
    stateTtlMs: plan.stateTtlMs,
    stateVersion: currentStateVersion,
    decisions: plan.decisions,
    createdAt: upgraded ? upgraded.createdAt : environment.now(),
    startFrom: startFrom ?? upgraded?.startFrom,
    sink,
    ordering: order.ordering,
    // The rows of the replaced query remain in the topic.
    mayOvertake: order.mayOvertake ?? current?.mayOvertake,
    versionedTopics: versionedTopicsOf(plan.root),
    isDefining: true,
    isPaused: running?.isPaused ?? (upgraded !== undefined && isPausedByUser(upgraded)),
    drain: running?.drain,
  }
  return {
    message: `Created query with ID ${query.id}${takeover ? `, which continues ${upgraded?.id}` : ''}`,
    warnings: [
      ...(running ? [] : await checkEmptySink({ ...query, sink }, start, catalog, environment)),
      ...(running || start ? [] : await ignoredRowWarnings(plan, environment)),
      ...warnings,
      ...replay.warnings,
    ],
    command: { sources: [[sink.name, source]], queries: [[query.id, query], ...terminated] },
    queryId: query.id,
    start,
    createTopic,
    registerSchemas: await schemasToRegister(sink, true, environment),
    reads: plan.sources.map(({ topic }) => topic),
    writes: [sink.topic],
  }
}

/** The result of a query as its readers see it. */
function sourceOf(
  sink: Source,
  plan: AnalyzedQuery,
  delayMs: number,
  existing: Source | undefined,
  { properties }: Environment,
): Source {
  return {
    ...sink,
    timestamp: sink.timestamp ?? outputTimeOf(plan, existing, semanticsOf(properties)),
    delayMs: Math.max(delayMs, existing?.delayMs ?? 0) || undefined,
    isCopy: copiesTable(plan) || undefined,
    estimatesDeletions: plan.sources.some(estimatesDeletions) || undefined,
  }
}

function checkPaused(replaced: PersistentQuery | undefined, clause: WithClause): void {
  if (replaced === undefined || isPausedByUser(replaced)) return
  const message = `starts a new query, whose rows would mix with those of ${replaced.id}`
  throw clause.error(startProperty, message, `First run PAUSE ${replaced.id}.`)
}

function checkNotRead({ topic }: Source, { sources }: AnalyzedQuery, clause: WithClause): void {
  const reader = sources.find((source) => source.topic === topic)
  if (reader === undefined) return
  const message = `must differ from ${topic}, which the query reads as ${reader.name}`
  throw clause.error('KAFKA_TOPIC', message)
}

const estimatesDeletions = (source: Source) =>
  source.kind === 'TABLE' && (source.timestamp !== undefined || source.estimatesDeletions)

const isDerivedTable = ({ kind, derivedFrom }: Source) => kind === 'TABLE' && derivedFrom.length > 0

function copiesTable({ root }: AnalyzedQuery): boolean {
  return allSteps(root).every((step) =>
    step.kind === 'source'
      ? step.isTable && !isComputed(step.source)
      : ['filter', 'project', 'subquery'].includes(step.kind),
  )
}

function inheritedKeyFormat({ keyColumns, sources }: AnalyzedQuery): Format | undefined {
  if (keyColumns.length > 0)
    return sources.find(({ keyFormat }) => keyFormat.name !== 'NONE')?.keyFormat
  const first = sources[0] as Source
  return first.columns.some(({ role }) => role === 'key') ? { name: 'NONE' } : first.keyFormat
}

/** With standard semantics, what the statement leaves open is chosen so that every key fits. */
function keyFormatOf(
  plan: AnalyzedQuery,
  clause: WithClause,
  properties: Properties,
  isNew: boolean,
): Format {
  const format = formatOf(clause, 'KEY', properties, inheritedKeyFormat(plan))
  if (semanticsOf(properties) === 'ksqldb') return format
  const { name, schemaId } = format
  const types = plan.keyColumns.map(({ expression }) => expression.type)
  const { isTable, key } = plan.root
  // The table of another query can have a NULL key. A replacement keeps the schema of its keys.
  const recodesComputed = isNew && key.format?.name !== name && plan.sources.some(isDerivedTable)
  const mayBeNull = isTable && (isComputedKey(key) || recodesComputed)
  if (name === 'AVRO' || name.startsWith('PROTOBUF')) {
    const { nullable = 'OPTIONAL' } = format
    return mayBeNull && schemaId === undefined ? { ...format, nullable } : format
  }
  const losesNull = mayBeNull && !types.every((type) => holdsNullKey(format, type))
  const fits =
    !losesNull && types.every(formats[name].supports) && (name !== 'KAFKA' || types.length <= 1)
  const isWritten = ['FORMAT', 'KEY_FORMAT', 'KEY_DELIMITER'].some((it) => clause.at(it))
  return fits || isWritten ? format : { name: 'JSON' }
}

/** Formats are inherited from the first source. */
function sinkOf(
  { source: { name, at }, sourceKind, text }: Statement,
  plan: AnalyzedQuery,
  clause: WithClause,
  existing: Source | undefined,
  { properties }: Environment,
): Source {
  const { root, columns, keyColumns, valueColumns, sources } = plan
  const kind = root.isTable ? 'TABLE' : 'STREAM'
  if (kind !== sourceKind) {
    const message = `The result of the query is a ${kind.toLowerCase()}, not a ${sourceKind.toLowerCase()}`
    throw new SqlError('WRONG_SOURCE_KIND', message, { at, hint: `Use CREATE ${kind}.` })
  }
  const first = sources[0] as Source
  const valueFormat = formatOf(clause, 'VALUE', properties, first.valueFormat)
  const timestamp = rules.timestampOf(clause, columns)
  const prefix = properties['ksql.output.topic.name.prefix'] ?? ''
  const sink: Source = {
    name,
    kind,
    columns,
    topic: rules.checkTopicName(
      clause,
      clause.text('KAFKA_TOPIC') ?? existing?.topic ?? `${prefix}${name}`,
    ),
    keyFormat: rules.withKeySchemaName(keyFormatOf(plan, clause, properties, !existing), name),
    valueFormat: withWrapping(valueFormat, valueColumns.length, clause, properties),
    window: keyColumns.length === 0 ? undefined : root.key.window,
    timestamp,
    watermarkLagMs: outputLagOf(plan, timestamp),
    isReadOnly: false,
    derivedFrom: sources.map((source) => source.name),
    statement: text,
  }
  return withExactNulls(sink, existing, properties)
}
