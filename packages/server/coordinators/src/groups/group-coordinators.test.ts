import { silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { defaultGroupSettings, type GroupCoordinator, GroupTopics } from '@naru/group-coordinator'
import { type MetadataRecord, replay } from '@naru/metadata'
import { TestCluster } from '@naru/metadata/testing'
import { kafkaErrors, offsetsTopic } from '@naru/model'
import { expect, it, onTestFinished, vi } from 'vitest'
import { CoordinatorTopic } from '../hosting/coordinator-topic.ts'
import { memoryStorage } from '../testing/memory-state-store.ts'
import { GroupCoordinators } from './group-coordinators.ts'

function createCoordinators(cluster: TestCluster, voterIds: readonly number[]): GroupCoordinators {
  const submit = async (command: Parameters<TestCluster['run']>[0]) => cluster.run(command)
  const metadata = { image: cluster.image, voterIds, submit } as never
  const random = { bytes: (count: number) => Buffer.alloc(count, 1) } as never
  const placement = { partitions: 50, replicationFactor: undefined, configs: [] }
  const topic = new CoordinatorTopic({ name: offsetsTopic, metadata, random, ...placement })
  const options = { metadata, random, topic, clock: new SimulatedClock() }
  return new GroupCoordinators({ ...options, settings: defaultGroupSettings } as never)
}

it('creates __consumer_offsets on the first lookup once enough brokers are registered', async () => {
  const undersized = new TestCluster(1)
  expect(await createCoordinators(undersized, [1, 2, 3]).find('g')).toBe(
    kafkaErrors.COORDINATOR_NOT_AVAILABLE,
  )
  expect(undersized.image.topics.has(offsetsTopic)).toBe(false)
  const cluster = new TestCluster(1, 2, 3)
  expect(await createCoordinators(cluster, [1, 2, 3]).find('g')).toBeGreaterThan(0)
  expect(cluster.image.topics.get(offsetsTopic)?.partitions).toHaveLength(50)
})

it.each([
  ['abc', 96_354 % 50],
  ['Hello World', 862_545_276 % 50],
  // Hashes to Integer.MIN_VALUE.
  ['polygenelubricants', 0],
])("maps group %s to a partition by Java's String.hashCode", async (groupId, partition) => {
  // One leader for each partition.
  const ids = Array.from({ length: 50 }, (_, index) => index + 1)
  const cluster = new TestCluster(...ids)
  const leader = await createCoordinators(cluster, ids.slice(0, 3)).find(groupId)
  expect(cluster.image.topics.get(offsetsTopic)?.partitions[partition]?.leader).toBe(leader)
  expect(leader).toBe(partition + 1)
})

/** Elects the coordinator of one partition. `overrides` change its empty log. */
function elect(
  clock: SimulatedClock,
  overrides = {},
  metadata = new TestCluster(1),
  lease = { isValid: true },
): GroupCoordinators {
  const replica = {
    topic: offsetsTopic,
    partition: 0,
    leader: {},
    log: { logStartOffset: 0n, logEndOffset: 0n, sizeBytes: 0, ...overrides },
    watch: () => () => {},
    whenAcknowledged: (_offset: bigint, _wait: object, done: () => void) => done(),
  }
  const groups = new GroupCoordinators({
    metadata,
    partitions: {
      getTrustedLeader: () => (lease.isValid ? replica : kafkaErrors.NOT_LEADER_OR_FOLLOWER),
    },
    topic: { name: offsetsTopic, partitionFor: () => 0, image: { partitions: [replica] } },
    storage: memoryStorage(clock),
    settings: defaultGroupSettings,
    maxSeries: 10,
    clock,
    logger: silentLogger,
  } as never)
  groups.onElection(replica as never)
  return groups
}

it('reloads a coordinator after an exception, and refuses listings until then', async () => {
  const clock = new SimulatedClock()
  const groups = elect(clock)
  const list = () => groups.execute('g', (coordinator, respond) => coordinator.listGroups(respond))
  const failed = groups.execute('g', () => {
    throw new Error('bug')
  })
  expect(await failed).toBe(kafkaErrors.UNKNOWN_SERVER_ERROR)
  expect(await list()).toBe(kafkaErrors.NOT_COORDINATOR)
  expect(await groups.list(() => true)).toBe(kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS)
  await clock.drive(clock.sleep(1_000))
  expect(await list()).toEqual([])
})

it('refuses a listing without a lease, instead of omitting its groups', async () => {
  const lease = { isValid: false }
  const groups = elect(new SimulatedClock(), {}, new TestCluster(1), lease)
  expect(await groups.list(() => true)).toBe(kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS)
  lease.isValid = true
  expect(await groups.list(() => true)).toEqual([])
})

it('counts a partition as failed until it has loaded again', async () => {
  const clock = new SimulatedClock()
  let isBroken = true
  const read = async () => {
    await clock.sleep(3_000)
    if (isBroken) throw new Error('EIO')
    return Buffer.alloc(0)
  }
  const groups = elect(clock, { logEndOffset: 1n, read })
  const none = { loading: 0, active: 0, failed: 0 }
  expect(groups.partitionCounts).toEqual({ ...none, loading: 1 })
  await clock.drive(clock.sleep(4_000))
  // Spans several attempts, and the delays between them.
  for (let second = 0; second < 20; second++) {
    expect(groups.partitionCounts).toEqual({ ...none, failed: 1 })
    await clock.drive(clock.sleep(1_000))
  }
  isBroken = false
  await clock.drive(clock.sleep(10_000))
  expect(groups.partitionCounts).toEqual({ ...none, active: 1 })
})

it('reports the progress of a group that has left memory, until it changes', async () => {
  const clock = new SimulatedClock()
  const cluster = new TestCluster(1)
  replay(cluster.image, { type: 'topic', name: 't', topicId: 'a' })
  const groups = elect(clock, {}, cluster)
  const core = (await groups.execute('g', (core, respond) => respond(core))) as GroupCoordinator
  const time = { nowMs: 0, timestampMs: 0 }
  const load = (offset?: bigint) => {
    const fields = { topicId: 'a', leaderEpoch: -1, metadata: '', expireTimestamp: -1n }
    const key = { type: 'offset', groupId: 'g', topic: 't', partition: 0 } as const
    if (offset !== undefined)
      core.replay({ ...key, value: { ...fields, offset, commitTimestamp: 7n } })
    core.onLoaded('g', 7, time)
  }
  const reported = () =>
    Array.from(groups.progress(), ({ offsets, lastActiveMs }) => [
      offsets.get('t')?.get(0)?.offset,
      lastActiveMs,
    ])
  load(5n)
  core.evict('g')
  expect(reported()).toEqual([[5n, 7]])
  load(6n)
  const paused = groups.progress()
  paused.next()
  expect(reported()).toEqual([[6n, 7]])
  core.evict('g')
  expect([...paused]).toEqual([])
  load()
  expect(reported()).toEqual([])

  load(8n)
  core.evict('g')
  await groups.execute('g', () => {
    throw new Error('bug')
  })
  await clock.drive(clock.sleep(1_000))
  // Another leader may have changed the group before the partition was loaded again.
  expect([groups.partitionCounts.active, reported()]).toEqual([1, []])
})

it('reports created topics, and the deletion of matched ones, to the groups', () => {
  const cluster = new TestCluster(1)
  const groups = createCoordinators(cluster, [1])
  const apply = (...records: MetadataRecord[]) => {
    for (const record of records) replay(cluster.image, record)
    groups.onMetadataRecords(records)
  }
  const onChanged = vi.spyOn(GroupTopics.prototype, 'onTopicsChanged')
  onTestFinished(() => onChanged.mockRestore())
  apply({ type: 'topic', name: 'orders-eu', topicId: 'a' })
  const topics = onChanged.mock.contexts[0] as GroupTopics
  const { version } = topics
  topics.onMatched('orders-eu', { topicId: 'a', partitions: [] })
  apply(
    { type: 'topic', name: 'orders-us', topicId: 'b' },
    { type: 'removeTopic', topicId: 'a', pendingBrokers: null },
  )
  expect(topics.changesSince(version)).toEqual(new Set(['orders-eu', 'orders-us']))
})
