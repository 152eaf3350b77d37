import type { TopicView } from '@naru/client'
import { isInternalTopic } from '@naru/model'
import { Type } from '@naru/service-kit'
import type { ProxyContext } from '../context.ts'
import { acts, int32, int64, name, nullable } from '../http/shapes.ts'
import { requirePartition, requireTopic } from '../topics.ts'

export const topicParams = Type.Object({ topic: name })
export const partitionParams = Type.Object({ topic: name, partition: int32 })

const partitionShape = Type.Object({
  partition: int32,
  leader: Type.Integer(),
  replicas: Type.Array(
    Type.Object({ broker: int32, leader: Type.Boolean(), in_sync: Type.Boolean() }),
  ),
})
const topicShape = Type.Object({
  name,
  configs: Type.Record(Type.String(), nullable(Type.String())),
  partitions: Type.Array(partitionShape),
})
const offsetsShape = Type.Object({ beginning_offset: int64, end_offset: int64 })
const brokersShape = Type.Object({ brokers: Type.Array(int32) })

export function addMetadataRoutes({ app }: ProxyContext): void {
  const config = acts('describe', 'topic', 'topic')
  app.get('/', { config: { access: 'public' } }, () => ({}))
  app.get(
    '/brokers',
    { config: acts('describe', 'cluster'), schema: { response: { 200: brokersShape } } },
    async ({ caller: { client } }) => {
      const { brokers } = await client.admin.cluster.describe()
      return { brokers: brokers.filter(({ isFenced }) => !isFenced).map(({ nodeId }) => nodeId) }
    },
  )
  app.get(
    '/topics',
    { config: acts('describe', 'topic'), schema: { response: { 200: Type.Array(name) } } },
    async ({ caller: { client } }) =>
      (await client.admin.listTopics())
        .map(({ name }) => name)
        .filter((name) => !isInternalTopic(name)),
  )
  app.get(
    '/topics/:topic',
    {
      config: acts('describe-configs', 'topic', 'topic'),
      schema: { params: topicParams, response: { 200: topicShape } },
    },
    async ({ caller: { client }, params }) => {
      const { name, partitions } = await requireTopic(client, params.topic)
      const entries = await client.admin.describeTopicConfigs(name)
      const configs = Object.fromEntries(entries.map(({ name, value }) => [name, value]))
      return { name, configs, partitions: partitions.map(partitionBody) }
    },
  )
  app.get(
    '/topics/:topic/partitions',
    { config, schema: { params: topicParams, response: { 200: Type.Array(partitionShape) } } },
    async ({ caller: { client }, params }) =>
      (await requireTopic(client, params.topic)).partitions.map(partitionBody),
  )
  app.get(
    '/topics/:topic/partitions/:partition',
    { config, schema: { params: partitionParams, response: { 200: partitionShape } } },
    async ({ caller: { client }, params }) =>
      partitionBody(requirePartition(await requireTopic(client, params.topic), params.partition)),
  )
  app.get(
    '/topics/:topic/partitions/:partition/offsets',
    { config, schema: { params: partitionParams, response: { 200: offsetsShape } } },
    async ({ caller: { client }, params: { topic, partition } }) => {
      requirePartition(await requireTopic(client, topic), partition)
      const offsetAt = async (position: 'earliest' | 'latest') =>
        (await client.offsets(topic, position, [partition])).get(partition)
      return { beginning_offset: await offsetAt('earliest'), end_offset: await offsetAt('latest') }
    },
  )
}

function partitionBody({ partition, leader, replicas, isr }: TopicView['partitions'][number]) {
  return {
    partition,
    leader,
    replicas: replicas.map((broker) => ({
      broker,
      leader: broker === leader,
      in_sync: isr.includes(broker),
    })),
  }
}
