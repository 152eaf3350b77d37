/** `SHOW` and `DESCRIBE FUNCTION`. */

import type { Client } from '@naru/client'
import { didYouMean, SqlError } from '../../errors.ts'
import type { Signature } from '../../functions/definition.ts'
import { formatParameter, formatReturnType } from '../../functions/reference.ts'
import type { Name, SourceKind, StatementOf } from '../../parser/ast.ts'
import type { Backend } from '../backend.ts'
import { sqlKeys } from '../config.ts'
import { topicsBehind } from '../permissions.ts'
import type { Session } from '../session.ts'
import { Connectors } from './connectors.ts'
import {
  describeQuery,
  describeSource,
  progressFor,
  schemaOf,
  summarizeQuery,
} from './descriptions.ts'
import type { Entity } from './entity.ts'

const byName = (a: { name: string }, b: { name: string }) => (a.name < b.name ? -1 : 1)

export const connectorsOf = ({ context }: Backend, { caller }: Session) =>
  new Connectors(context.anonymousFetch, context.config['ksql.connect.url'], caller.headers)

export async function show(
  backend: Backend,
  { listing, scope, extended }: StatementOf<'show'>,
  session: Session,
): Promise<Entity> {
  switch (listing) {
    case 'STREAMS':
    case 'TABLES': {
      const kind = listing === 'STREAMS' ? 'STREAM' : 'TABLE'
      return extended
        ? describeSources(backend, kind, true, session)
        : listSources(backend, kind, session)
    }
    case 'VIEWS':
      return listViews(backend, extended, session)
    case 'TOPICS':
      return listTopics(session, scope === 'ALL', extended)
    case 'QUERIES':
      return listQueries(backend, extended, session)
    case 'FUNCTIONS': {
      const functions = [...backend.functions.values()].map(({ name, kind }) => ({
        name,
        type: kind.toUpperCase(),
      }))
      return { '@type': 'function_names', functions: functions.sort(byName) }
    }
    case 'PROPERTIES':
      return listProperties(backend, session)
    case 'TYPES': {
      const types = [...backend.log.catalog.types].map(([name, type]) => [name, schemaOf(type)])
      return { '@type': 'type_list', types: Object.fromEntries(types) }
    }
    case 'VARIABLES':
      return {
        '@type': 'variables',
        variables: [...session.variables].map(([name, value]) => ({ name, value })),
      }
    case 'CONNECTORS':
      return connectorsOf(backend, session).list(scope)
    case 'CONNECTOR PLUGINS':
      return connectorsOf(backend, session).listPlugins()
  }
}

/** The items whose topics the caller may describe. */
async function visible<T>(
  { caller }: Session,
  items: Iterable<T>,
  topicsOf: (item: T) => readonly string[],
): Promise<T[]> {
  const all = [...items]
  const allowed = await caller.allowedTopics('DESCRIBE', all.flatMap(topicsOf))
  return all.filter((item) => topicsOf(item).every((topic) => allowed.has(topic)))
}

export async function visibleSources({ log }: Backend, session: Session, kind?: SourceKind) {
  const sources = log.catalog.sources
    .values()
    .filter((source) => source.kind === (kind ?? source.kind))
  return (await visible(session, sources, ({ topic }) => [topic])).sort(byName)
}

async function listSources(backend: Backend, type: SourceKind, session: Session): Promise<Entity> {
  const member = `${type.toLowerCase()}s`
  const sources = (await visibleSources(backend, session, type)).map(
    ({ name, topic, keyFormat, valueFormat, window }) => ({
      type,
      name,
      topic,
      keyFormat: keyFormat.name,
      valueFormat: valueFormat.name,
      isWindowed: window !== undefined,
    }),
  )
  return { '@type': member, [member]: sources }
}

async function listViews(
  { log: { catalog } }: Backend,
  extended: boolean,
  session: Session,
): Promise<Entity> {
  const all = await visible(session, catalog.views.values(), ({ name }) =>
    topicsBehind(name, catalog),
  )
  const views = all.map(({ name, sources, statement }) => ({
    name,
    sources,
    statement: extended ? statement : undefined,
  }))
  return { '@type': 'views', views: views.sort(byName) }
}

export async function describeSources(
  backend: Backend,
  kind: SourceKind,
  extended: boolean,
  session: Session,
): Promise<Entity> {
  const sources = await visibleSources(backend, session, kind)
  const sourceDescriptions = await Array.fromAsync(sources, (source) =>
    describeSource(backend, source, extended),
  )
  return { '@type': 'source_descriptions', sourceDescriptions }
}

async function listTopics(
  { caller }: Session,
  includesInternal: boolean,
  extended: boolean,
): Promise<Entity> {
  const topics = (await caller.client.admin.listTopics())
    .filter(({ name }) => includesInternal || !name.startsWith('_'))
    .map(({ name, partitions }) => ({
      name,
      replicaInfo: partitions.map(({ replicas }) => replicas.length),
    }))
    .sort(byName)
  if (!extended) return { '@type': 'kafka_topics', topics }
  const consumers = await consumersByTopic(caller.client)
  const withCounts = topics.map((topic) => {
    const groupIds = consumers.get(topic.name) ?? []
    return { ...topic, consumerCount: groupIds.length, consumerGroupCount: new Set(groupIds).size }
  })
  return { '@type': 'kafka_topics_extended', topics: withCounts }
}

/** For each topic, the group id of every member that is assigned some of its partitions. */
async function consumersByTopic({ admin }: Client): Promise<Map<string, string[]>> {
  const consumers = new Map<string, string[]>()
  for (const { groupId, state } of await admin.groups.list()) {
    if (state === 'Empty') continue
    // The group may have been deleted since the listing.
    const group = await admin.groups.describe(groupId).catch(() => undefined)
    for (const { assigned } of group?.members ?? []) {
      for (const topic of new Set(assigned.map(({ topic }) => topic))) {
        consumers.set(topic, [...(consumers.get(topic) ?? []), groupId])
      }
    }
  }
  return consumers
}

async function listQueries(backend: Backend, extended: boolean, session: Session): Promise<Entity> {
  const persistent = await visible(session, backend.log.catalog.queries.values(), ({ sources }) =>
    sources.map(({ topic }) => topic),
  )
  const describe = extended ? describeQuery : summarizeQuery
  const described = await Promise.all(
    persistent.map(async (query) => ({
      ...describe(backend, query),
      ...(await progressFor(backend, query, session, extended)),
    })),
  )
  if (extended) return { '@type': 'query_descriptions', queryDescriptions: described }
  const transient = [...backend.transient.running.values()]
    .filter(
      ({ controller, caller }) =>
        !controller.signal.aborted && caller.principal === session.caller.principal,
    )
    .map(({ id, statement: queryString }) => ({
      id,
      queryString,
      sinks: [],
      sinkKafkaTopics: [],
      queryType: 'PUSH',
      state: 'RUNNING',
      statusCount: { RUNNING: 1 },
    }))
  return {
    '@type': 'queries',
    queries: [...described, ...transient],
  }
}

/** Omits the common keys of services, and the URLs, which can hold credentials. */
function listProperties({ context, defaults }: Backend, session: Session): Entity {
  const values: Record<string, unknown> = { ...context.config, ...session.properties }
  const properties = Object.keys(sqlKeys)
    .filter((name) => !name.endsWith('.url'))
    .map((name) => ({
      name,
      scope: 'KSQL',
      value: String(values[name]),
      editable: name in defaults,
    }))
  const overwrittenProperties = Object.entries(defaults).flatMap(([name, value]) =>
    values[name] === value ? [] : name,
  )
  return {
    '@type': 'properties',
    properties: properties.sort(byName),
    overwrittenProperties,
    defaultProperties: [],
  }
}

export function describeFunction({ functions }: Backend, { name, at }: Name): Entity {
  const definition = functions.get(name.toUpperCase())
  if (definition === undefined) {
    const hint = didYouMean(name, functions.keys()) ?? 'SHOW FUNCTIONS lists them.'
    throw new SqlError('UNKNOWN_FUNCTION', `Function ${name} does not exist`, { at, hint })
  }
  const overloads = definition.overloads.map((overload: Signature) => ({
    arguments: overload.parameters.map((type, index) => ({
      name: '',
      type: formatParameter(type),
      description: '',
      isVariadic: index === overload.variadic,
    })),
    returnType: formatReturnType(overload),
    description: '',
  }))
  const { kind, description } = definition
  return {
    '@type': 'describe_function',
    name: definition.name,
    type: kind.toUpperCase(),
    description,
    functions: overloads,
  }
}
