// The share consumers of Java, librdkafka and franz-go, and Kafka's tools for share groups.
import { join } from 'node:path'
import { connect } from '@naru/client'
import { resourceTypes } from '@naru/model'
import { apis } from '@naru/protocol'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ClientProcess } from '../faults/clients/client-process.ts'
import { useAdminTools } from '../support/admin-tools.ts'
import { eventually } from '../support/eventually.ts'
import { hasJavaTools, javaTool } from '../support/java-tools.ts'
import { createReplicated, leaderOf } from '../support/replicated-topic.ts'
import { alter, operations } from '../support/requests.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { shareWorkers } from './clients/share-workers.ts'

const adminTool = useAdminTools()

const topic = 'jobs'
const partitions = [0, 1, 2]
const timeoutMs = 180_000
const workers = shareWorkers.filter(({ isAvailable }) => isAvailable)
const groups = workers.map(({ name }) => name)
const processes = new Map<string, ClientProcess>()
/** The `VALUE DELIVERY_COUNT` lines of each group. */
const deliveries = new Map(groups.map((group) => [group, [] as string[]]))
let cluster: TestCluster

const valuesOf = (round: number, partition: number) =>
  ['accept', 'release', 'reject'].map((action) => `${action}-${round}-${partition}`)

async function produce(round: number): Promise<void> {
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: timeoutMs })
  await using producer = client.producer()
  const records = partitions.flatMap((partition) =>
    valuesOf(round, partition).map((value) => ({ topic, partition, value })),
  )
  await Promise.all(records.map((record) => producer.send(record)))
}

async function startAtEarliest(group: string): Promise<void> {
  const changes = [['share.auto.offset.reset', operations.set, 'earliest']] as const
  const request = alter(group, changes, { type: resourceTypes.group })
  await eventually(`the config of ${group}`, async () => {
    const response = await cluster.broker(1).request(apis.incrementalAlterConfigs, 1, request)
    return response?.responses[0]?.errorCode === 0 || undefined
  })
}

/** Waits until the committed state of the group has finished the records of all rounds so far. */
async function waitUntilFinished(groupId: string, rounds: number): Promise<void> {
  const request = { groups: [{ groupId, topics: [{ topicName: topic, partitions }] }] }
  const isFinished = async () => {
    const response = await cluster.active[0]?.request(apis.describeShareGroupOffsets, 1, request)
    const positions = response?.groups[0]?.topics[0]?.partitions
    const endOffset = BigInt(3 * rounds)
    return (
      positions?.every(({ startOffset, lag }) => startOffset === endOffset && lag === 0n) ||
      undefined
    )
  }
  await eventually(
    () => `${groupId} to finish after ${deliveries.get(groupId)}`,
    isFinished,
    timeoutMs,
  )
}

/** Takes the deliveries so far. A failover may repeat some, so the counts are lower bounds. */
async function expectDeliveries(group: string, round: number): Promise<void> {
  await waitUntilFinished(group, round)
  const lines = deliveries.get(group) as string[]
  const values = partitions.flatMap((partition) => valuesOf(round, partition))
  const isDelivered = (value: string) =>
    lines.some((line) => {
      const [delivered, count] = line.split(' ')
      return delivered === value && Number(count) >= (value.startsWith('release') ? 2 : 1)
    })
  await eventually(
    () => `all deliveries, got ${lines}`,
    () => values.every(isDelivered) || undefined,
  )
  expect(new Set(lines.splice(0).map((line) => line.split(' ')[0]))).toEqual(new Set(values))
}

function tool(name: 'groups' | 'share-groups' | 'console-share-consumer', command: string) {
  const args = ['--bootstrap-server', cluster.bootstrap, ...command.split(' ')]
  return name === 'console-share-consumer'
    ? javaTool(name, args, { timeoutMs })
    : adminTool(name, args)
}

const shareGroups = (command: string) => tool('share-groups', `--timeout 60000 ${command}`)

/** Runs a tool until it prints the pattern. On a busy machine, a lag can be unknown at first. */
async function waitForOutput(run: () => Promise<string>, pattern: RegExp): Promise<void> {
  let output = ''
  const matches = async () => {
    output = await run()
    return pattern.test(output) || undefined
  }
  await eventually(() => `${pattern} in:\n${output}`, matches, timeoutMs)
}

beforeAll(async () => {
  cluster = await TestCluster.start({
    settings: {
      'group.share.heartbeat.interval.ms': '500',
      'group.share.min.heartbeat.interval.ms': '500',
      'offsets.topic.num.partitions': '3',
      'share.coordinator.state.topic.num.partitions': '3',
    },
  })
  // A broker that knows the topic then also knows the configs.
  for (const group of groups) await startAtEarliest(group)
  await createReplicated(cluster, topic, partitions.length)
  await produce(1)
  for (const { name, prepare } of workers) {
    const program = await prepare(cluster.directory)
    const logFile = join(cluster.directory, `${name}.log`)
    const onLine = (line: string) => deliveries.get(name)?.push(line)
    processes.set(
      name,
      new ClientProcess([...program, cluster.bootstrap, name, topic], logFile, onLine),
    )
  }
})

afterAll(async () => {
  await Promise.all(processes.values().map((child) => child.kill()))
  await cluster[Symbol.asyncDispose]()
})

it.each(groups)('%s accepts and rejects records, and gets released ones again', (group) =>
  expectDeliveries(group, 1),
)

describe('after the leader of a partition is killed', () => {
  beforeAll(async () => {
    const leader = await leaderOf(cluster, topic)
    await leader.kill()
    await produce(2)
    return () => leader.start()
  })

  it.each(groups)('%s gets the new records, and none that it has finished', (group) =>
    expectDeliveries(group, 2),
  )
})

describe.skipIf(!hasJavaTools())("Kafka's tools", () => {
  async function topicsWithOffsets(): Promise<unknown> {
    const request = { groups: [{ groupId: 'java', topics: null }] }
    return eventually('the offsets', async () => {
      const response = await cluster.broker(1).request(apis.describeShareGroupOffsets, 1, request)
      const group = response?.groups[0]
      return group?.errorCode === 0 ? group.topics.map(({ topicName }) => topicName) : undefined
    })
  }

  /** A consumer that times out while it leaves stays a member until its session expires. */
  async function waitUntilEmpty(): Promise<void> {
    await using client = await connect(cluster.bootstrap, { retryTimeoutMs: timeoutMs })
    const isEmpty = async () =>
      (await client.admin.groups.describe('java')).members.length === 0 || undefined
    await eventually('the group is empty', isEmpty, timeoutMs)
  }

  it('show a share group with its members', async () => {
    await Promise.all([
      waitForOutput(() => tool('groups', '--list'), /^java\s+Share\s+share/m),
      waitForOutput(() => shareGroups('--list --state'), /^java\s+Stable/m),
      waitForOutput(() => shareGroups('--describe --group java --state'), /^java\s.*Stable\s+1/m),
    ])
    await waitForOutput(
      () => shareGroups('--describe --group java --members'),
      /^java\s.*\/127\.0\.0\.1\s.*\s3\s+jobs:0,1,2/m,
    )
  })

  it('reset the offsets of an empty share group, which the console consumer then reads', async () => {
    await processes.get('java')?.finish()
    await waitUntilEmpty()
    await shareGroups('--reset-offsets --group java --topic jobs:1 --to-earliest --execute')
    await waitForOutput(
      () => shareGroups('--describe --group java'),
      /^java\s+jobs\s+1\s+0\s+6\s+java\s+jobs\s+2\s+6\s+0/m,
    )
    const output = await tool(
      'console-share-consumer',
      '--group java --topic jobs --max-messages 6',
    )
    expect(output.match(/^\w+-\d-\d$/gm)).toEqual([...valuesOf(1, 1), ...valuesOf(2, 1)])
  })

  it('delete the offsets of a topic', async () => {
    await waitUntilEmpty()
    await shareGroups('--delete-offsets --group java --topic jobs')
    expect(await topicsWithOffsets()).toEqual([])
  })

  it('delete a group with its offsets', async () => {
    await shareGroups('--reset-offsets --group java --topic jobs --to-latest --execute')
    expect(await topicsWithOffsets()).toEqual([topic])
    expect(await shareGroups('--delete --group java')).toContain('successful')
    expect(await topicsWithOffsets()).toEqual([])
    expect(await shareGroups('--list')).not.toContain('java')
  })
})
