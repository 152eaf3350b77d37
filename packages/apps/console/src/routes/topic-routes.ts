import { type Client, NaruError } from '@naru/client'
import { type ClusterState, measured, sumOf } from '@naru/monitoring'
import { HttpError, Type } from '@naru/service-kit'
import type { Config, ListedTopic, PartitionStorage, Topic, TopicDeletion } from '../api-types.ts'
import type { Monitor } from '../cluster/monitor.ts'
import { topicSummaries } from '../cluster/summaries.ts'
import { type ConsoleContext, requires } from '../context.ts'
import type { FlowSources } from '../flow/sources.ts'

export const topicParams = Type.Object({ topic: Type.String({ minLength: 1, maxLength: 249 }) })

const count = Type.Optional(Type.Integer({ minimum: 1, maximum: 32_767 }))
const newTopic = Type.Object({
  name: topicParams.properties.topic,
  partitions: count,
  replicas: count,
  configs: Type.Optional(Type.Record(Type.String(), Type.String())),
})
/** Null resets a config to its default. */
const configChanges = Type.Record(Type.String(), Type.Union([Type.String(), Type.Null()]))

export function addTopicRoutes({ app, monitors }: ConsoleContext, sources: FlowSources): void {
  const schema = { params: topicParams }
  app.get('/api/topics', { config: requires.user }, async ({ caller }): Promise<ListedTopic[]> => {
    const [{ sample, snapshot }, internal] = await Promise.all([
      monitors.of(caller).observe(),
      sources.internalNames(caller),
    ])
    const topics = topicSummaries(sample, snapshot)
    return topics.map((topic) => ({ ...topic, isInternal: internal.hasTopic(topic.name) }))
  })

  app.post(
    '/api/topics',
    {
      config: { ...requires.user, audit: { describe: ({ name }: typeof newTopic.static) => name } },
      schema: { body: newTopic },
    },
    async ({ caller, body }) => {
      const { name, partitions = -1, replicas = -1, configs = {} } = body
      const created = await caller.client.admin.createTopic(name, { partitions, replicas, configs })
      monitors.of(caller).invalidate()
      return created
    },
  )

  app.get(
    '/api/topics/:topic',
    { config: requires.topic('describe'), schema },
    ({ caller, params }) => describeTopic(caller.client, monitors.of(caller), params.topic),
  )

  app.get(
    '/api/topics/:topic/deletion',
    { config: requires.topic('describe'), schema },
    async ({ caller, params }): Promise<TopicDeletion> => {
      try {
        const { deleteDelayMs } = await caller.client.admin.storage.listDeleted(params.topic)
        return { deleteDelayMs }
      } catch (error) {
        // Apache Kafka, or a cluster without a gRPC listener.
        if (NaruError.is(error, 'NARU_UNSUPPORTED')) return { deleteDelayMs: 0 }
        throw error
      }
    },
  )

  app.delete(
    '/api/topics/:topic',
    { config: requires.topic('delete'), schema },
    async ({ caller, params }) => {
      await caller.client.admin.deleteTopic(params.topic)
      monitors.of(caller).invalidate()
      return {}
    },
  )

  addConfigRoutes(app)
}

function addConfigRoutes(app: ConsoleContext['app']): void {
  const schema = { params: topicParams }
  app.get(
    '/api/topics/:topic/configs',
    { config: requires.topic('describe-configs'), schema },
    ({ caller, params }): Promise<Config[]> =>
      caller.client.admin.configs.describe({ kind: 'topic', name: params.topic }),
  )

  app.patch(
    '/api/topics/:topic/configs',
    {
      config: {
        ...requires.topic('alter-configs'),
        audit: { describe: (changes: object) => Object.keys(changes).join(', ') },
      },
      schema: { ...schema, body: configChanges },
    },
    async ({ caller, params, body }) => {
      const changes = Object.entries(body).map(([name, value]) => [name, value ?? undefined])
      await caller.client.admin.configs.alter(
        { kind: 'topic', name: params.topic },
        Object.fromEntries(changes),
      )
      return {}
    },
  )
}

async function describeTopic({ admin }: Client, monitor: Monitor, name: string): Promise<Topic> {
  const view = await admin.findTopic(name)
  if (view === undefined) throw new HttpError(404, `Topic ${name} does not exist`)
  const [[{ partitions } = view], bounds, { sample, snapshot }] = await Promise.all([
    admin.partitions.withAdding([view]),
    admin.availableOffsets(view),
    monitor.observe(),
  ])
  const own = snapshot.logs.filter(({ topic }) => topic === view.name)
  const logs = new Map(own.map((log) => [log.partition, log]))
  const rows = partitions.map((entry) => {
    const range = bounds.get(entry.partition)
    const { sizeBytes = null, diskBytes = null } = logs.get(entry.partition) ?? {}
    const offsets = { start: range?.start?.toString(), end: range?.end.toString() }
    const records = measured(range?.start === undefined ? undefined : range.end - range.start)
    return { ...entry, ...offsets, records, sizeBytes, diskBytes }
  })
  const rate = snapshot.topics.find(({ topic }) => topic === view.name)?.rate
  const storage = storageOf(sample, view.name)
  return {
    ...(storage.length > 0 && { storage }),
    partitions: rows,
    records: sumOf(rows.map(({ records }) => records)),
    sizeBytes: sumOf(rows.map(({ sizeBytes }) => sizeBytes)),
    diskBytes: sumOf(rows.map(({ diskBytes }) => diskBytes)),
    rate: rate ?? { records: null, bytes: null },
  }
}

function storageOf({ storage }: ClusterState, name: string): PartitionStorage[] {
  const partitions = storage === undefined || 'reason' in storage ? [] : storage.partitions
  return partitions
    .filter(({ topic }) => topic === name)
    .map(({ partition, state, reason, localBytes, remoteBytes, lagBytes, lagMs }) => ({
      partition,
      state,
      reason,
      localBytes: measured(localBytes),
      remoteBytes: measured(remoteBytes),
      lagBytes: measured(lagBytes),
      lagMs: measured(lagMs),
    }))
}
