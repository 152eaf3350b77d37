// A throttled reassignment with Kafka's tool (KIP-73): only the reassigned replica is throttled,
// and the throttles are cleared afterwards.
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
import { useAdminTools } from '../support/admin-tools.ts'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { hasJavaTools } from '../support/java-tools.ts'
import { partitionsOf } from '../support/replicated-topic.ts'
import { startCluster } from '../support/reported-cluster.ts'
import { batch, describeConfigs, produce } from '../support/requests.ts'
import type { TestCluster } from '../support/test-cluster.ts'

const adminTool = useAdminTools()

const megabytes = 20
const topicType = 2
const brokerType = 4
/** DYNAMIC_TOPIC_CONFIG and DYNAMIC_BROKER_CONFIG. */
const dynamicSources = [1, 2]

it.skipIf(!hasJavaTools())(
  'a reassignment obeys its throttle, completes when it is raised, and --verify clears it',
  async () => {
    await using cluster = await startCluster()
    const leader = cluster.broker(1)
    const bootstrapArgs = ['--bootstrap-server', leader.bootstrap]
    const create = (topic: string, replicas: string) =>
      adminTool('topics', [
        ...bootstrapArgs,
        '--create',
        '--topic',
        topic,
        '--replica-assignment',
        replicas,
      ])
    await create('heavy', '1:2')
    await create('light', '1:3')
    const megabyte = batch([randomBytes(500_000).toString('hex')])
    for (let i = 0; i < megabytes; i++) await write(leader, 'heavy', megabyte)

    const file = join(cluster.directory, 'move.json')
    const partitions = [{ topic: 'heavy', partition: 0, replicas: [3, 2] }]
    writeFileSync(file, JSON.stringify({ version: 1, partitions }))
    const reassign = (...args: string[]) => adminTool('reassign', [...bootstrapArgs, ...args])
    const plan = ['--reassignment-json-file', file]
    // Slow enough to stay in progress while the tools inspect it.
    await reassign('--execute', ...plan, '--throttle', '200000')
    const inProgress = 'heavy-0: replicas: 3,2,1. adding: 3. removing: 1.'
    expect(await reassign('--list')).toContain(inProgress)
    await expect
      .poll(() => throttlesOf(cluster))
      .toEqual([
        'heavy: follower.replication.throttled.replicas=0:3',
        'heavy: leader.replication.throttled.replicas=0:1,0:2',
        ...['1', '2', '3'].flatMap((id) => [
          `${id}: follower.replication.throttled.rate=200000`,
          `${id}: leader.replication.throttled.rate=200000`,
        ]),
      ])
    // This unthrottled topic shares the replication stream between brokers 1 and 3.
    for (let i = 0; i < megabytes; i++) await write(leader, 'light', megabyte)
    expect((await partitionsOf(cluster, 'light'))?.[0]?.isrNodes.toSorted()).toEqual([1, 3])
    expect(await reassign('--list')).toContain(inProgress)

    await reassign('--execute', ...plan, '--additional', '--throttle', '1000000000')
    await eventually('the reassignment completes', async () => {
      const moved = (await partitionsOf(cluster, 'heavy'))?.[0]
      return String(moved?.replicaNodes) === '3,2' || undefined
    })
    await expect
      .poll(() => reassign('--verify', ...plan))
      .toContain('partition heavy-0 is completed')
    await expect.poll(() => throttlesOf(cluster)).toEqual([])
  },
)

/** Produces with acks=all. */
async function write(leader: ClusterBroker, topic: string, records: Buffer): Promise<void> {
  const request = produce([{ topic, records: Buffer.from(records) }])
  const response = await leader.request(apis.produce, 9, request)
  expect(response?.responses[0]?.partitionResponses[0]?.errorCode).toBe(0)
}

/** The dynamic configs of the topic and of each broker. */
async function throttlesOf(cluster: TestCluster): Promise<string[]> {
  const dynamicConfigsOf = async (broker: ClusterBroker, type: number, name: string) => {
    const response = await broker.request(
      apis.describeConfigs,
      4,
      describeConfigs([{ type, name }]),
    )
    const overrides = response?.results[0]?.configs.filter((config) =>
      dynamicSources.includes(config.configSource),
    )
    return (
      overrides?.map((config) => `${name}: ${config.name}=${config.value}`) ?? [
        `${name} did not respond`,
      ]
    )
  }
  const [first] = cluster.brokers as [ClusterBroker]
  const topic = await dynamicConfigsOf(first, topicType, 'heavy')
  const brokers = await Promise.all(
    cluster.brokers.map((broker) => dynamicConfigsOf(broker, brokerType, String(broker.id))),
  )
  return [...topic.sort(), ...brokers.flat()]
}
