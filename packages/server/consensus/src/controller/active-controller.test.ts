// Tests controller operations that span several metadata batches.

import { silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import {
  type Command,
  decodeMetadataRecords,
  defaultTiming,
  type LogEnds,
  type MetadataRecord,
  type PartitionImage,
  replay,
  supportedFeatures,
} from '@naru/metadata'
import { idOf, TestCluster } from '@naru/metadata/testing'
import { expect, it } from 'vitest'
import type { RaftNode } from '../quorum/raft-node.ts'
import { ActiveController } from './active-controller.ts'

const changesPerBatch = 2
const partitions = 5

/** A controller on a log that commits immediately, with three brokers and one topic. */
class TestEnvironment {
  readonly clock = new SimulatedClock()
  readonly cluster = new TestCluster(1, 2, 3)
  /** The record types of each proposed batch. */
  readonly types: string[][] = []
  /** The proposed `quorumLeader` records. */
  readonly leaders: MetadataRecord[] = []
  onBatch: () => void = () => {}
  /** The commit of the term's empty entry. */
  firstCommit = Promise.resolve()
  logEnds: LogEnds | undefined
  rebalanceMs: number | undefined

  constructor() {
    const assignments = Array.from({ length: partitions }, (_, partition) => {
      return { partition, replicas: [1, 2] }
    })
    const topic = { name: 'orders', partitions: -1, replicationFactor: -1, assignments }
    this.cluster.runOrThrow({
      type: 'createTopic',
      topic: { ...topic, configs: [] },
      topicId: idOf(1),
      validateOnly: false,
    })
    this.cluster.settings = { ...this.cluster.settings, changesPerBatch }
  }

  get partitions() {
    return this.cluster.image.topics.get('orders')?.partitions ?? []
  }

  controller(): ActiveController {
    const { clock, cluster, types, rebalanceMs } = this
    const node = {
      raft: { term: 7n, voters: [], log: { lastIndex: 0n } } as unknown as RaftNode['raft'],
      transferLeadership: () => undefined,
      applied: () => this.firstCommit,
      changeVoters: () => expect.unreachable(),
      get nextIndex() {
        return cluster.index + 1n
      },
      readBarrier: async () => cluster.index,
      propose: (payload: Buffer) => {
        const records = decodeMetadataRecords(payload)
        for (const record of records) replay(cluster.image, record)
        cluster.index++
        const leader = records.find((record) => record.type === 'quorumLeader')
        if (leader === undefined) {
          types.push(records.map(({ type }) => type))
          this.onBatch()
        } else this.leaders.push(leader)
        return { index: cluster.index, applied: Promise.resolve() }
      },
    }
    return new ActiveController({
      nodeId: 3,
      incarnationId: '',
      node,
      image: cluster.image,
      clock,
      settings: cluster.settings,
      features: supportedFeatures,
      rebalanceIntervalMs: rebalanceMs,
      logEnds: this.logEnds,
      bootstrapRecords: () => [],
      connect: async () => {},
      logger: silentLogger,
      onReady() {},
      sessions: {
        timing: defaultTiming,
        post() {},
        piggyback() {},
        respondLocally() {},
        appliedIndex: () => 0n,
        leadsMajority: () => true,
        connectedPeers: () => [],
        closedStreams: () => [],
        probe: async () => 'lost' as const,
      },
    })
  }

  fence(nodeId: number): Command {
    return { type: 'fenceBroker', ...this.cluster.key(nodeId), cause: 'test' }
  }
}

it('writes a quorumLeader record before processing commands', async () => {
  const env = new TestEnvironment()
  const controller = env.controller()
  await env.clock.drive(controller.readIndex())
  expect(env.leaders).toEqual([{ type: 'quorumLeader', nodeId: 3, leaderEpoch: 7 }])
  expect(env.types).toEqual([])
  controller.stop()
})

it('proposes nothing before its term has a commit, and fails commands if it resigns first', async () => {
  const env = new TestEnvironment()
  env.firstCommit = new Promise(() => {})
  const controller = env.controller()
  const fencing = controller.submit(env.fence(1))
  await env.clock.drive(env.clock.sleep(100))
  controller.stop()
  await expect(fencing).rejects.toMatchObject({ code: 'NOT_LEADER' })
  expect([env.leaders, env.types]).toEqual([[], []])
})

it('removes a broker from its partitions, one batch per tick, before fencing it', async () => {
  const env = new TestEnvironment()
  const controller = env.controller()
  const { index } = await env.clock.drive(controller.submit(env.fence(1)))
  expect(env.types).toEqual([
    ['change', 'partitionStates'],
    ['change', 'partitionStates'],
    ['change', 'brokerState', 'partitionStates'],
  ])
  expect(index).toBe(env.cluster.index)
  expect(env.partitions.map(({ leader }) => leader)).toEqual([2, 2, 2, 2, 2])
  controller.stop()
})

it('interleaves other commands between batches', async () => {
  const env = new TestEnvironment()
  const controller = env.controller()
  await env.clock.drive(controller.readIndex())
  const fenced = controller.submit(env.fence(1))
  const ids = controller.submit({ type: 'allocateProducerIds' })
  await env.clock.drive(Promise.all([fenced, ids]))
  expect(env.types[1]).toEqual(['change', 'producerIds'])
  controller.stop()
})

it('fences brokers sequentially so that leadership does not bounce between them', async () => {
  const env = new TestEnvironment()
  const controller = env.controller()
  const fences = [1, 2].map((nodeId) => controller.submit(env.fence(nodeId)))
  await env.clock.drive(Promise.all(fences))
  expect(env.partitions.map(({ leader, leaderEpoch }) => [leader, leaderEpoch])).toEqual(
    Array(partitions).fill([-1, 2]),
  )
  controller.stop()
})

it('aborts a multi-batch operation after losing leadership', async () => {
  const env = new TestEnvironment()
  const controller = env.controller()
  env.onBatch = () => controller.stop()
  const fenced = env.clock.drive(controller.submit(env.fence(1)))
  await expect(fenced).rejects.toMatchObject({ code: 'NOT_LEADER' })
  expect(env.types).toHaveLength(1)
})

it('completes an operation begun by the previous controller', async () => {
  const env = new TestEnvironment()
  const { cluster, clock } = env
  cluster.fence(1, 2)
  const first = env.controller()
  env.onBatch = () => first.stop()
  const unfence = { type: 'unfenceBroker', ...cluster.key(2) } as const
  await expect(clock.drive(first.submit(unfence))).rejects.toMatchObject({ code: 'NOT_LEADER' })
  expect(cluster.image.brokers.get(2)?.isFenced).toBe(false)
  expect(env.partitions.map(({ leader }) => leader)).toEqual([2, 2, -1, -1, -1])
  env.onBatch = () => {}
  const next = env.controller()
  await clock.drive(next.readIndex())
  expect(env.partitions.map(({ leader }) => leader)).toEqual([2, 2, 2, 2, 2])
  next.stop()
})

it('periodically elects preferred leaders', async () => {
  const env = new TestEnvironment()
  const { clock, cluster } = env
  cluster.fence(1)
  cluster.unfence(1)
  for (const state of env.partitions) {
    replay(cluster.image, { type: 'partition', ...state, isr: [2, 1], elr: [] })
  }
  env.rebalanceMs = 500
  const controller = env.controller()
  const leaders = () => env.partitions.map(({ leader }) => leader)
  await clock.drive(clock.sleep(400))
  expect(leaders()).toEqual([2, 2, 2, 2, 2])
  await clock.drive(clock.sleep(200))
  expect(leaders()).toEqual([1, 1, 1, 1, 1])
  controller.stop()
})

it('completes an unclean election after a controller failover', async () => {
  const env = new TestEnvironment()
  const { cluster, clock } = env
  const changes = [
    { name: 'unclean.leader.election.enable', operation: 'set', value: 'true' },
  ] as const
  const request = { topic: 'orders', changes, validateOnly: false }
  cluster.runOrThrow({ type: 'alterTopicConfig', ...request })
  for (const { topicId, partition } of env.partitions) {
    const leaderless = { leader: -1, isr: [], elr: [1], leaderEpoch: 1, partitionEpoch: 1 }
    const before = env.partitions[partition] as PartitionImage
    replay(cluster.image, { type: 'partition', ...before, topicId, ...leaderless })
  }
  cluster.fence(1)
  // The first controller resigns before the replicas respond.
  const { promise: never } = Promise.withResolvers<never>()
  let queryCount = 0
  env.logEnds = () => {
    queryCount++
    return never
  }
  const first = env.controller()
  const advanceTime = () => clock.drive(new Promise<void>((next) => clock.setTimer(2_000, next)))
  await advanceTime()
  expect(queryCount).toBe(1)
  first.stop()
  env.logEnds = async (queries) =>
    queries.map(() => [{ ...cluster.key(2), lastEpoch: 0, logEndOffset: 1n }])
  const next = env.controller()
  await advanceTime()
  expect(env.partitions.map(({ leader }) => leader)).toEqual([2, 2, 2, 2, 2])
  next.stop()
})

it('rejects a command whose log entry or response is too large, and changes nothing', async () => {
  const env = new TestEnvironment()
  const controller = env.controller()
  const registration = {
    nodeId: 4,
    incarnationId: idOf(44),
    metadataDirectory: idOf(45),
    clusterId: env.cluster.image.clusterId,
    rack: null,
    hostId: null,
    shardId: 0,
    endpoints: Array.from({ length: 300 }, (_, port) => ({
      listener: `L${port}`,
      host: 'h'.repeat(30_000),
      port,
    })),
    directories: [],
    features: [...supportedFeatures],
    isPreviousUnresponsive: true,
  }
  const unknown = { topicId: idOf(9), partition: 0, replicas: null }
  const commands: Command[] = [
    { type: 'registerBroker', ...registration },
    {
      type: 'reassignPartitions',
      allowReplicationFactorChange: true,
      partitions: Array(150_000).fill(unknown),
    },
  ]
  for (const command of commands) {
    const { result } = await env.clock.drive(controller.submit(command))
    expect(result).toMatchObject({ name: 'POLICY_VIOLATION' })
  }
  expect(env.types).toEqual([])
  controller.stop()
})
