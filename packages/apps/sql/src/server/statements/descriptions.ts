/** `DESCRIBE` and `EXPLAIN`, in the shapes of ksqlDB's entities. */

import {
  type Catalog,
  findQuery,
  type PersistentQuery,
  type Properties,
} from '../../catalog/catalog.ts'
import type { Column, Source } from '../../catalog/source.ts'
import type { View } from '../../catalog/views.ts'
import { compilePersistentQuery } from '../../engine/compile-query.ts'
import { planIfSupported } from '../../engine/stored-query.ts'
import { SqlError } from '../../errors.ts'
import type { StatementOf } from '../../parser/ast.ts'
import { explainQuery } from '../../plan/explain.ts'
import { semanticsOf } from '../../semantics.ts'
import {
  chosenPolicyOf,
  deadLetterTopicOf,
  failurePolicyKey,
} from '../../topology/failure-policy.ts'
import { type Field, hasTimePrecision, type SqlType, timePrecision } from '../../types/sql-type.ts'
import type { Backend } from '../backend.ts'
import { lateTopicOf } from '../cluster/late-topics.ts'
import { mayReadSources } from '../persistent-notices.ts'
import type { Session } from '../session.ts'
import { runStatementJob } from './planning.ts'

export function schemaOf(type: SqlType): object {
  return {
    type: type.kind,
    fields: type.kind === 'STRUCT' ? type.fields.map(fieldOf) : null,
    memberSchema:
      type.kind === 'ARRAY'
        ? schemaOf(type.item)
        : type.kind === 'MAP'
          ? schemaOf(type.value)
          : null,
    ...(hasTimePrecision(type) && { parameters: { precision: timePrecision } }),
    ...(type.kind === 'DECIMAL' && {
      parameters: { precision: type.precision, scale: type.scale },
    }),
  }
}

function fieldOf({ name, type, role = 'value', header }: Field & Partial<Column>) {
  return {
    name,
    schema: schemaOf(type),
    type: role === 'value' ? undefined : role.toUpperCase(),
    headerKey: header,
  }
}

/** The state is that on this server. */
export function summarizeQuery({ context, persistent, log }: Backend, query: PersistentQuery) {
  const { id, statement, sources, sink, properties } = query
  const { state = 'RUNNING', publicErrors: errors = [] } = persistent.runners.get(id) ?? {}
  return {
    id,
    queryString: statement,
    owner: log.ownership.ownerOf('queries', id),
    sinks: sink ? [sink.name] : [],
    sinkKafkaTopics: sink ? [sink.topic] : [],
    sourceKafkaTopics: [...new Set(sources.map(({ topic }) => topic))],
    deadLetterTopic: deadLetterTopicOf(properties),
    lateRowsTopic: lateTopicOf(context.config, query),
    consumerGroupId: log.applications.get(id),
    queryType: 'PERSISTENT',
    state,
    statusCount: { [state]: 1 },
    error: state === 'ERROR' ? errors.at(-1)?.errorMessage : undefined,
  }
}

/**
 * The watermark, the row counts and the notices of a query on all servers. If the caller may read
 * its sources, also its errors in full, under the name that they have in an `extended` description.
 */
export async function progressFor(
  { persistent }: Backend,
  query: PersistentQuery,
  { caller }: Session,
  extended: boolean,
) {
  const runner = persistent.runners.get(query.id)
  if (runner === undefined) return undefined
  const progress = await runner.progress()
  const { errors, state } = runner
  const quotesRecords = errors.length > 0 || Boolean(progress?.notices.length)
  if (quotesRecords && !(await mayReadSources(caller, query)))
    return progress && { ...progress, notices: [] }
  const error = state === 'ERROR' ? errors.at(-1)?.errorMessage : undefined
  return { ...progress, ...(extended ? { queryErrors: errors } : { error }) }
}

export async function describeSource(backend: Backend, source: Source, extended: boolean) {
  const { name, topic } = source
  const { catalog } = backend.log
  const queries = [...catalog.queries.values()]
  const readers = queries.filter(({ sources }) => sources.some((other) => other.name === name))
  const writers = queries.filter(({ sink }) => sink?.name === name)
  const { partitions = [] } = (await backend.context.client.admin.findTopic(topic)) ?? {}
  return {
    name,
    type: source.kind,
    owner: backend.log.ownership.ownerOf('sources', name),
    windowType: source.window?.type ?? null,
    fields: source.columns.map(fieldOf),
    timestamp: source.timestamp?.column ?? '',
    keyFormat: source.keyFormat.name,
    valueFormat: source.valueFormat.name,
    topic,
    partitions: partitions.length,
    replication: partitions[0]?.replicas.length ?? 0,
    statement: source.statement,
    readQueries: readers.map((query) => summarizeQuery(backend, query)),
    writeQueries: writers.map((query) => summarizeQuery(backend, query)),
    sourceConstraints: [...catalog.sources.values()].flatMap((other) =>
      other.derivedFrom.includes(name) ? other.name : [],
    ),
    extended,
    statistics: '',
    errorStats: '',
    queryOffsetSummaries: await Promise.all(
      (extended ? writers : []).map(({ id }) => offsetsOf(backend, id)),
    ),
  }
}

/** Has those members of `describeSource` that apply without a topic. */
export async function describeView(
  backend: Backend,
  catalog: Catalog,
  { source: { name, at }, extended }: StatementOf<'describeSource'>,
  session: Session,
) {
  const { statement: text, sources } = catalog.views.get(name) as View
  const columns = await runStatementJob(backend, 'viewColumns', { text, at }, catalog, session)
  const readers = [...catalog.queries.values()].filter(({ views }) =>
    views?.some((view) => view.name === name),
  )
  return {
    name,
    type: 'VIEW',
    owner: backend.log.ownership.ownerOf('views', name),
    fields: columns.map(fieldOf),
    sources,
    statement: text,
    readQueries: readers.map((query) => summarizeQuery(backend, query)),
    writeQueries: [],
    extended,
  }
}

async function offsetsOf({ context, log }: Backend, queryId: string) {
  const groupId = log.applications.get(queryId) as string
  const { client } = context
  const committed = await client.admin.groups.offsets(groupId, { requireStable: false })
  const topicSummaries = await Array.fromAsync(
    Map.groupBy(committed, ({ topic }) => topic),
    async ([kafkaTopic, entries]) => {
      const bounds = await client.admin.offsets(await client.admin.describeTopic(kafkaTopic))
      const offsets = entries.map(({ partition, offset }) => ({
        partition,
        logStartOffset: Number(bounds.get(partition)?.start),
        logEndOffset: Number(bounds.get(partition)?.end),
        consumerOffset: Number(offset),
      }))
      return { kafkaTopic, offsets }
    },
  )
  return { groupId, topicSummaries }
}

export function describeQuery(backend: Backend, query: PersistentQuery) {
  const { id, statement, sources, sink, properties } = query
  // A query of another state version has no plan, but must still be listed with its error.
  const runtime = backend.runtime(id, properties)
  const compiled = planIfSupported(query, runtime.functions)
    ? compilePersistentQuery(query, runtime)
    : undefined
  const runner = backend.persistent.runners.get(id)
  const defaults: Properties = {
    ...backend.defaults,
    [failurePolicyKey]: chosenPolicyOf(backend.defaults),
  }
  return {
    id,
    statementText: statement,
    queryType: 'PERSISTENT',
    windowType: sink?.window?.type ?? null,
    fields: (sink ?? sources[0])?.columns.map(fieldOf),
    sources: sources.map(({ name }) => name),
    sinks: sink ? [sink.name] : [],
    executionPlan: compiled ? explainQuery(compiled.root, semanticsOf(properties)) : '',
    topology: compiled?.topology.describe() ?? '',
    overriddenProperties: Object.fromEntries(
      Object.entries(properties).filter(
        ([name, value]) => name in defaults && defaults[name] !== value,
      ),
    ),
    state: runner?.state ?? null,
    consumerGroupId: runner?.applicationId,
    deadLetterTopic: deadLetterTopicOf(properties),
    lateRowsTopic: lateTopicOf(backend.context.config, query),
    queryErrors: runner?.publicErrors ?? [],
    tasksMetadata: (runner?.tasks ?? []).map(({ id: taskId, ...task }) => ({
      taskId,
      ...task,
    })),
  }
}

export async function explainStatement(
  backend: Backend,
  explained: StatementOf<'explain' | 'explainQuery'>,
  session: Session,
) {
  const { catalog } = backend.log
  if (explained.kind === 'explainQuery') {
    const running = findQuery(catalog, explained.query)
    return {
      ...describeQuery(backend, running),
      ...(await progressFor(backend, running, session, true)),
    }
  }
  const { kind } = explained.statement
  if (kind === 'select') {
    const { columns, ...rest } = await runStatementJob(
      backend,
      'explainSelect',
      explained,
      catalog,
      session,
    )
    return { ...rest, fields: columns.map(fieldOf), sinks: [] }
  }
  const isQuery = kind === 'createAsSelect' || kind === 'insertSelect'
  const plan = isQuery
    ? await runStatementJob(backend, 'planQuery', explained, catalog, session)
    : undefined
  const query = plan?.command?.queries?.[0]?.[1]
  if (query) return describeQuery(backend, query)
  throw new SqlError(
    'INVALID_QUERY',
    'EXPLAIN requires a query id, or a statement that starts a query',
    { at: explained.at },
  )
}
