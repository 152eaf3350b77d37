/** Reads the services' APIs. Apache Kafka's worker and ksqlDB lack the optional parts. */
import { measured } from '@naru/monitoring'
import { compileParser, HttpError, Type } from '@naru/service-kit'
import { overallState } from '../connector-status.ts'
import type { ConnectFacts, ConnectorFact, MirrorFact, ProcessorFact } from './facts.ts'

/** Resolves with the JSON of a response. Rejects with `HttpError` for an error status. */
export type ServiceCall = (path: string, body?: object) => Promise<unknown>

const concurrentConnectors = 25

const names = Type.Array(Type.String())
const optionalName = Type.Optional(Type.String())
const nullableText = Type.Union([Type.String(), Type.Null()])
const stated = Type.Object({ state: Type.String() })

const parseNames = compileParser(names)
const parseTopics = compileParser(Type.Record(Type.String(), Type.Object({ topics: names })))
const parseConnectors = compileParser(
  Type.Record(
    Type.String(),
    Type.Object({
      info: Type.Object({ config: Type.Record(Type.String(), nullableText) }),
      status: Type.Object({ type: optionalName, connector: stated, tasks: Type.Array(stated) }),
    }),
  ),
)
const query = Type.Object({
  id: Type.String(),
  queryType: Type.String(),
  state: optionalName,
  sinkKafkaTopics: names,
  sourceKafkaTopics: Type.Optional(names),
  deadLetterTopic: optionalName,
  lateRowsTopic: optionalName,
  consumerGroupId: optionalName,
})
const parseQueries = compileParser(Type.Tuple([Type.Object({ queries: Type.Array(query) })]))
const mirroredTopic = Type.Object({
  targetTopic: Type.String(),
  state: Type.String(),
  lag: Type.Union([Type.Number(), Type.Null()]),
})
const parseMirrors = compileParser(
  Type.Array(
    Type.Object({ name: Type.String(), error: nullableText, topics: Type.Array(mirroredTopic) }),
  ),
)

/** For a route that the worker lacks or has disabled, or a connector that was just deleted. */
function emptyIfRefused(error: unknown): string[] {
  if (error instanceof HttpError && error.statusCode < 500) return []
  throw error
}

/** Has only the topics that a sink's config lists. See {@link withActiveTopics}. */
export async function readConnect(call: ServiceCall): Promise<ConnectFacts> {
  const listed = parseConnectors(await call('/connectors?expand=status&expand=info'))
  const connectors = Object.entries(listed).map(([name, { info, status }]): ConnectorFact => {
    const common = { name, state: overallState(status), reads: [], writes: [] }
    if (status.type !== 'sink') return { ...common, type: 'source' }
    const setting = (key: string) => info.config[key]?.trim() ?? ''
    return {
      ...common,
      type: 'sink',
      reads: setting('topics')
        .split(',')
        .flatMap((topic) => topic.trim() || []),
      deadLetterTopic: setting('errors.deadletterqueue.topic.name'),
      groupId: setting('consumer.override.group.id') || `connect-${name}`,
    }
  })
  const storageTopics = await call('/storage-topics').then(parseNames, emptyIfRefused)
  return { connectors, storageTopics }
}

/** Adds the topics that the sources, and the sinks with a pattern, have used (KIP-558). */
export async function withActiveTopics(
  call: ServiceCall,
  facts: ConnectFacts,
): Promise<ConnectFacts> {
  const complete = async (connector: ConnectorFact): Promise<ConnectorFact> => {
    const { name, type, reads } = connector
    if (reads.length > 0) return connector
    const topics = await call(`/connectors/${encodeURIComponent(name)}/topics`).then(
      (response) => Object.values(parseTopics(response))[0]?.topics ?? [],
      emptyIfRefused,
    )
    return { ...connector, [type === 'sink' ? 'reads' : 'writes']: topics }
  }
  const connectors: ConnectorFact[] = []
  for (let from = 0; from < facts.connectors.length; from += concurrentConnectors) {
    const chunk = facts.connectors.slice(from, from + concurrentConnectors)
    connectors.push(...(await Promise.all(chunk.map(complete))))
  }
  return { ...facts, connectors }
}

export async function readQueries(call: ServiceCall): Promise<ProcessorFact[]> {
  const [{ queries }] = parseQueries(await call('/ksql', { ksql: 'SHOW QUERIES;' }))
  return queries
    .filter(({ queryType }) => queryType === 'PERSISTENT')
    .map(({ id, state = 'UNKNOWN', sinkKafkaTopics, lateRowsTopic, ...query }) => ({
      name: id,
      state,
      reads: query.sourceKafkaTopics ?? [],
      writes: sinkKafkaTopics.concat(lateRowsTopic ?? []),
      deadLetterTopic: query.deadLetterTopic,
      groupId: query.consumerGroupId,
    }))
}

export async function readMirrors(call: ServiceCall): Promise<MirrorFact[]> {
  return parseMirrors(await call('/mirrors')).map(({ name, error, topics }) => {
    const copied = topics.filter(({ state }) => state !== 'removed' && state !== 'promoted')
    const has = (state: string) => copied.some((topic) => topic.state === state)
    const state = error === null ? ['failed', 'mirroring', 'starting'].find(has) : 'failed'
    const lags = copied.map(
      ({ targetTopic, lag }) => [targetTopic, measured(lag ?? undefined)] as const,
    )
    return { name, state: state ?? 'idle', lags: new Map(lags) }
  })
}
