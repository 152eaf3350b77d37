// Replication throttling (KIP-73) between two brokers, wired as in `createBroker` but without a
// quorum, in virtual time.

import { MemoryPool, silentLogger } from '@naru/base'
import { internalListener } from '@naru/consensus'
import {
  SeededRandom,
  SimulatedClock,
  SimulatedDisk,
  SimulatedNetwork,
  trustedTime,
} from '@naru/fakes'
import { LogDirectory, OpenFiles } from '@naru/log'
import { emptyImage, type MetadataImage, type MetadataRecord, replay } from '@naru/metadata'
import { resourceTypes } from '@naru/model'
import { encodeBatch } from '@naru/records'
import { clientOrigin, Partitions, produce, TopicConfigs } from '@naru/replicas'
import { BrokerOperations } from '@naru/rpc/operations'
import { describe, expect, it } from 'vitest'
import { createReplication } from './replication.ts'

type Side = 'leader' | 'follower'

const topic = 'orders'
const topicId = 'AAAAAAAAAAAAAAAAAAAAAA'
const directoryIds = ['BBBBBBBBBBBBBBBBBBBBBA', 'CCCCCCCCCCCCCCCCCCCCCA']
const journal = { fileCount: 3, fileBytes: 1 << 20, maxFileBytes: 1 << 20, maxFileCount: 6 }
const nodeIds = [1, 2]
const [leaderId, followerId] = [1, 2]
const batchBytes = 10_000
const batchCount = 20
/** Bytes per second. One partition takes 20 s to replicate. */
const rate = 10_000

const addressOf = (nodeId: number) => ({ host: `n${nodeId}`, port: 1 })

function partition(partitionIndex: number, isr: readonly number[]): MetadataRecord {
  return {
    type: 'partition',
    topicId,
    partition: partitionIndex,
    replicas: nodeIds,
    directories: directoryIds,
    isr,
    leader: leaderId,
    leaderEpoch: 0,
    partitionEpoch: 0,
    elr: [],
    lastKnownElr: [],
    minIsr: 1,
    isFlushed: true,
    isRecovering: false,
    electionCause: 'clean',
    addingReplicas: [],
    removingReplicas: [],
    removedReplicas: [],
  }
}

class TestEnvironment {
  readonly clock = new SimulatedClock()
  readonly image: MetadataImage = emptyImage()
  readonly #random = new SeededRandom(7)
  readonly #network = new SimulatedNetwork(this.clock, this.#random.split())
  readonly #brokers = new Map<number, Partitions>()

  /** `isr` applies to all partitions. The leader starts with data and the follower starts empty. */
  static async start({ partitions = 2, isr = [leaderId], settings = [] as Settings } = {}) {
    const env = new TestEnvironment()
    replay(env.image, { type: 'topic', topicId, name: topic })
    for (const id of nodeIds) {
      const endpoints = [{ listener: internalListener, ...addressOf(id) }]
      const fields = {
        incarnationId: `i${id}`,
        rack: null,
        hostId: null,
        shardId: 0,
        endpoints,
        directories: [],
      }
      const extraFields = { metadataDirectory: directoryIds[0] as string, features: [] }
      const broker = { nodeId: id, brokerEpoch: BigInt(id), ...fields, ...extraFields }
      replay(env.image, { type: 'broker', ...broker })
    }
    for (let i = 0; i < partitions; i++) replay(env.image, partition(i, isr))
    for (const record of settings) replay(env.image, record)
    await env.clock.drive(env.#start(leaderId))
    for (let i = 0; i < partitions; i++) await env.write(i)
    await env.clock.drive(env.#start(followerId))
    return env
  }

  async write(partitionIndex: number, count = batchCount): Promise<void> {
    const leader = this.#brokers.get(leaderId)
    await this.clock.drive(Promise.resolve(leader?.get(topic, partitionIndex)?.open()))
    for (let i = 0; i < count; i++) {
      const value = Buffer.alloc(batchBytes - 80, i)
      const record = { key: null, value, headers: [], timestamp: BigInt(this.clock.now()) }
      const request = {
        topic,
        partition: partitionIndex,
        origin: clientOrigin,
        bytes: encodeBatch([record]),
        produceVersion: 9,
        acks: 1,
        timeoutMs: 30_000,
      }
      if (leader !== undefined) produce(leader, request, () => {})
    }
    await this.run(20)
  }

  /** The number of batches that the follower has replicated. */
  replicatedCount(partitionIndex: number): number {
    return Number(this.#brokers.get(followerId)?.get(topic, partitionIndex)?.log.logEndOffset)
  }

  /** Advances virtual time. */
  run(ms: number): Promise<void> {
    return this.clock.drive(this.clock.sleep(ms), 1_000_000)
  }

  async applyRecords(...records: readonly MetadataRecord[]): Promise<void> {
    for (const record of records) replay(this.image, record)
    for (const broker of this.#brokers.values())
      await this.clock.drive(broker.applyRecords(records))
  }

  async #start(nodeId: number): Promise<void> {
    const { clock, image } = this
    const random = this.#random.split()
    const { network } = this.#network.start(addressOf(nodeId).host)
    const fileSystem = new SimulatedDisk(clock, random)
    const configs = new TopicConfigs(image, { nodeId, topicDefaults: new Map() })
    await fileSystem.makeDirectory('/data')
    const directory = await LogDirectory.open({
      clock,
      random,
      logger: silentLogger,
      fileSystem,
      journal,
      path: '/data',
      openFiles: new OpenFiles(fileSystem, 100),
      configOf: () => configs.of(topic),
      onOffline: (error) => {
        throw error
      },
    })
    const metadata = {
      image,
      incarnationId: `i${nodeId}`,
      membership: { hasValidLease: true, unreachablePeers: [] },
      submit: async () => ({ replicas: [] }),
    } as unknown as Parameters<typeof createReplication>[1]
    const replication = createReplication(
      {
        nodeId,
        network,
        clock,
        logger: silentLogger,
        maxLagMs: 5_000,
        recentBatchBytes: 32 << 20,
        operations: new BrokerOperations({
          nodeId,
          clock,
          peers: { callPeer: async () => undefined },
        }),
        peerAddresses: new Map(),
        memory: new MemoryPool(64 << 20, clock),
      },
      metadata,
    )
    const partitions = new Partitions({
      nodeId,
      image,
      logger: silentLogger,
      deps: { ...replication.deps, clusterTime: trustedTime(replication.deps.clock) },
      directories: new Map([[directoryIds[nodeId - 1] as string, directory]]),
      configOf: (name) => configs.of(name),
      isRegistered: () => true,
      onDeleted() {},
    })
    this.#brokers.set(nodeId, partitions)
    replication.serve(partitions)
    await network.listen(addressOf(nodeId), (stream) => replication.accept(stream))
    await partitions.initialize()
    await replication.onRegistered(BigInt(nodeId))
  }
}

type Settings = MetadataRecord[]

function setting(
  type: 'topic' | 'broker',
  resourceName: string,
  name: string,
  value: string | null,
) {
  return { type: 'config', resourceType: resourceTypes[type], resourceName, name, value } as const
}

function replicas(side: Side, value: string | null) {
  return setting('topic', topic, `${side}.replication.throttled.replicas`, value)
}

/** Sets the cluster-wide default rate. */
function rateOf(side: Side, value: number | null) {
  const text = value === null ? null : String(value)
  return setting('broker', '', `${side}.replication.throttled.rate`, text)
}

/** The `partition:broker` entry for the throttled replicas list. */
function throttleEntry(side: Side, partitionIndex: number): string {
  return `${partitionIndex}:${side === 'leader' ? leaderId : followerId}`
}

/**
 * Upper bound on replicated batches: the quota for `ms`, a one-second burst, and one batch of
 * overshoot.
 */
function maxBatches(ms: number, bytesPerSecond = rate): number {
  return Math.ceil(((ms / 1_000 + 1) * bytesPerSecond) / batchBytes) + 1
}

it('replication is unthrottled by default', async () => {
  const env = await TestEnvironment.start()
  await env.run(200)
  expect([env.replicatedCount(0), env.replicatedCount(1)]).toEqual([batchCount, batchCount])
})

describe.each<Side>(['leader', 'follower'])('a replica throttled on the %s', (side) => {
  const limits = (...partitionIndexes: number[]) => [
    replicas(
      side,
      partitionIndexes.map((partitionIndex) => throttleEntry(side, partitionIndex)).join(','),
    ),
    rateOf(side, rate),
  ]

  it('catches up at the configured rate without delaying other partitions on the stream', async () => {
    const env = await TestEnvironment.start({ settings: limits(0) })
    await env.run(200)
    expect(env.replicatedCount(1)).toBe(batchCount)
    expect(env.replicatedCount(0)).toBeLessThanOrEqual(maxBatches(200))
    await env.run(8_000)
    expect(env.replicatedCount(0)).toBeLessThanOrEqual(maxBatches(8_200))
    expect(env.replicatedCount(0)).toBeGreaterThanOrEqual(6)
    await env.write(1)
    await env.run(200)
    expect(env.replicatedCount(1)).toBe(2 * batchCount)
    expect(env.replicatedCount(0)).toBeLessThan(batchCount)
    await env.run(14_000)
    expect(env.replicatedCount(0)).toBe(batchCount)
  })

  it('is throttled only if a rate is set and the replica is listed', async () => {
    const other = side === 'leader' ? followerId : leaderId
    const env = await TestEnvironment.start({
      settings: [replicas(side, `0:${other}`), rateOf(side, rate)],
    })
    await env.run(200)
    expect(env.replicatedCount(0)).toBe(batchCount)
    const unlimited = await TestEnvironment.start({ settings: [replicas(side, '*')] })
    await unlimited.run(200)
    expect(unlimited.replicatedCount(0)).toBe(batchCount)
  })

  it('shares the rate fairly with other throttled replicas', async () => {
    const env = await TestEnvironment.start({
      partitions: 4,
      settings: [replicas(side, '*'), rateOf(side, rate)],
    })
    await env.run(20_000)
    const counts = [0, 1, 2, 3].map((partitionIndex) => env.replicatedCount(partitionIndex))
    const sum = counts.reduce((a, b) => a + b)
    expect(sum).toBeLessThanOrEqual(maxBatches(20_000) + 3)
    expect(sum).toBeGreaterThanOrEqual(16)
    expect(Math.min(...counts)).toBeGreaterThanOrEqual(2)
  })

  it.each([
    ['the rate is raised', rateOf(side, 1e9)],
    ['the rate is removed', rateOf(side, null)],
    ['it is removed from the throttled list', replicas(side, null)],
  ])('catches up immediately when %s', async (_, change) => {
    const env = await TestEnvironment.start({ settings: limits(0) })
    await env.run(2_000)
    expect(env.replicatedCount(0)).toBeLessThan(batchCount / 2)
    await env.applyRecords(change)
    await env.run(200)
    expect(env.replicatedCount(0)).toBe(batchCount)
  })

  it('stays throttled when listed again, and slows down when the rate is lowered', async () => {
    const env = await TestEnvironment.start({ settings: limits(0) })
    await env.run(2_000)
    await env.applyRecords(replicas(side, null), replicas(side, throttleEntry(side, 0)))
    await env.run(2_000)
    const before = env.replicatedCount(0)
    expect(before).toBeLessThanOrEqual(maxBatches(4_000))
    await env.applyRecords(rateOf(side, rate / 100))
    await env.run(10_000)
    expect(env.replicatedCount(0) - before).toBeLessThanOrEqual(2)
  })

  it('makes progress even if each batch exceeds the quota', async () => {
    const env = await TestEnvironment.start({ settings: [replicas(side, '*'), rateOf(side, 1)] })
    await env.run(200)
    const before = env.replicatedCount(0) + env.replicatedCount(1)
    expect(before).toBeLessThanOrEqual(1)
    await env.run(60_000)
    const after = env.replicatedCount(0) + env.replicatedCount(1)
    expect(after - before).toBeGreaterThanOrEqual(5)
    expect(after - before).toBeLessThanOrEqual(6)
    expect(Math.min(env.replicatedCount(0), env.replicatedCount(1))).toBeGreaterThanOrEqual(2)
  })

  it('is not throttled while in the ISR', async () => {
    const settings = [replicas(side, '*'), rateOf(side, 1)]
    const env = await TestEnvironment.start({ isr: nodeIds, settings })
    await env.run(200)
    expect([env.replicatedCount(0), env.replicatedCount(1)]).toEqual([batchCount, batchCount])
  })
})

it('traffic to an in-sync replica does not count against the follower quota', async () => {
  const env = await TestEnvironment.start({
    settings: [replicas('follower', '*'), rateOf('follower', rate)],
  })
  await env.applyRecords({ ...partition(0, nodeIds), partitionEpoch: 1 } as MetadataRecord)
  await env.run(200)
  expect(env.replicatedCount(0)).toBe(batchCount)
  await env.run(8_000)
  expect(env.replicatedCount(1)).toBeLessThanOrEqual(maxBatches(8_200))
  expect(env.replicatedCount(1)).toBeGreaterThanOrEqual(6)
})

it('a replica throttled on both sides catches up at the lower rate', async () => {
  const settings = [
    replicas('leader', '*'),
    rateOf('leader', 10 * rate),
    replicas('follower', '*'),
    rateOf('follower', rate),
  ]
  const env = await TestEnvironment.start({ partitions: 1, settings })
  await env.run(8_000)
  expect(env.replicatedCount(0)).toBeLessThanOrEqual(maxBatches(8_000))
  expect(env.replicatedCount(0)).toBeGreaterThanOrEqual(6)
  await env.run(16_000)
  expect(env.replicatedCount(0)).toBe(batchCount)
})

describe('the reassignment throttle', () => {
  const throttle = (value: number | null) =>
    setting('broker', '', 'naru.reassignment.throttled.rate', value === null ? null : String(value))
  const adding = { ...partition(0, [leaderId]), addingReplicas: [followerId] } as MetadataRecord

  it('limits only the replicas that are being added, until it is deleted', async () => {
    const env = await TestEnvironment.start({ settings: [adding, throttle(rate)] })
    await env.run(8_000)
    expect(env.replicatedCount(1)).toBe(batchCount)
    expect(env.replicatedCount(0)).toBeLessThanOrEqual(maxBatches(8_000))
    expect(env.replicatedCount(0)).toBeGreaterThanOrEqual(6)
    await env.applyRecords(throttle(null))
    await env.run(200)
    expect(env.replicatedCount(0)).toBe(batchCount)
  })

  it('is independent of the follower throttle, which applies again afterwards', async () => {
    const settings = [adding, throttle(rate), replicas('follower', '*'), rateOf('follower', 1)]
    const env = await TestEnvironment.start({ settings })
    await env.run(8_000)
    const count = env.replicatedCount(0)
    expect(count).toBeGreaterThanOrEqual(6)
    expect(env.replicatedCount(1)).toBeLessThanOrEqual(1)
    await env.applyRecords(throttle(null))
    await env.run(8_000)
    expect(env.replicatedCount(0)).toBeLessThanOrEqual(count + 2)
  })
})
