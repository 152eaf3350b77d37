// What elections, retention checks and sweeps cost, and what a deferred claim must survive.
import { silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedObjectStore } from '@naru/fakes'
import { isError, kafkaErrors } from '@naru/model'
import { advanceStart, logsRoot, manifestCodec } from '@naru/remote-log'
import type { LocalReplica, RemoteLog, RemoteLogs } from '@naru/replicas'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { currentLeadership, ownBucket } from '../testing/test-broker.ts'
import {
  failureOf,
  manifestKey,
  prefix,
  soleLeader,
  TestPartition,
} from '../testing/test-partition.ts'
import { Sweeper } from './sweeper.ts'

const keepsLocal = { 'local.retention.bytes': -1 }

/** Resolves with the requests that are sent during `task`, by method. */
async function requestsOf(store: SimulatedObjectStore, task: () => Promise<unknown>) {
  const counts: Record<string, number> = {}
  store.fault = ({ method }) => {
    counts[method] = (counts[method] ?? 0) + 1
  }
  await task()
  store.fault = undefined
  return counts
}

/** Opens the remote logs of partitions 1 to `count - 1`, which share the log of `replica`. */
function openOthers(replica: LocalReplica, count: number, leaderEpoch: number): RemoteLog[] {
  const assignment = { ...soleLeader, leaderEpoch }
  const start = { id: 'id', assignment, onClaimed() {}, onReadable() {} }
  return Array.from({ length: count - 1 }, (_, index) => {
    const get = (target: LocalReplica, key: keyof LocalReplica) => {
      const value = key === 'partition' ? index + 1 : target[key]
      return typeof value === 'function' ? value.bind(target) : value
    }
    return (replica.deps.remoteLogs as RemoteLogs).open(new Proxy(replica, { get }), start)
  })
}

describe.each([5, 50])('%i idle partitions', (count) => {
  async function setUp() {
    const test = new TestPartition()
    const replica = await test.lead(1, keepsLocal)
    const others = openOthers(replica, count, 1)
    await test.write(replica, 8)
    await test.run(replica, 3_000)
    return { test, replica, others }
  }

  it('cost one listing in each sweep, and nothing in a retention check', async () => {
    const { test, replica, others } = await setUp()
    const requests = await requestsOf(test.store, () => {
      for (const remoteLog of others) remoteLog.applyRetention()
      return test.run(replica, 2 * test.settings.sweepIntervalMs)
    })
    expect(requests).toEqual({ list: 2 })
  })

  it('cost one read each in an election, and no write in the sweep after it', async () => {
    const { test, replica, others } = await setUp()
    const election = await requestsOf(test.store, () => {
      for (const remoteLog of others) remoteLog.close()
      replica.applyAssignment({ ...soleLeader, leaderEpoch: 2 })
      openOthers(replica, count, 2)
      return test.run(replica, 1_000)
    })
    expect(election).toEqual({ get: count })
    const sweep = await requestsOf(test.store, () => test.run(replica, 3_000))
    expect(sweep).toEqual({ list: 1, get: expect.any(Number) })
  })
})

it.each([1n, 3n, 9n, 12n])('deletes the objects below %i without a listing', async (offset) => {
  const test = new TestPartition()
  test.settings = { ...test.settings, sweepIntervalMs: 1e9 }
  const replica = await test.lead(1)
  await test.write(replica, 12)
  const requests = await requestsOf(test.store, async () => {
    await test.clock.drive(replica.deleteRecords(offset))
    await test.run(replica, 1_000)
  })
  expect(requests).not.toHaveProperty('list')
  const keys = test.store.keys(prefix)
  expect(keys.filter((key) => key.endsWith('.segment'))).toHaveLength(12 - Number(offset))
  const pages = test.manifest.extents.map(({ name }) => prefix + name)
  expect(keys.filter((key) => key.endsWith('.page') && !pages.includes(key))).toEqual([])
})

it('a sweep gives each partition its objects, and skips those of other brokers', async () => {
  const partition = fc.record({ objects: fc.nat(25), isLed: fc.boolean() })
  const property = fc.property(fc.array(partition, { maxLength: 14 }), async (partitions) => {
    const clock = new SimulatedClock()
    const store = new SimulatedObjectStore(clock, new SeededRandom(1))
    store.faults = { ...store.faults, pageSize: 10 }
    const prefixOf = (index: number) => `logs/id/${index}/`
    for (const [index, { objects }] of partitions.entries())
      for (let n = 0; n < objects; n++) store.write(prefixOf(index) + n, Buffer.of(0))
    const led = partitions.flatMap(({ isLed }, index) => (isLed ? prefixOf(index) : []))
    const reviewed = new Map<string, string[]>()
    const sweeper = new Sweeper({
      bucket: ownBucket(store.connect()),
      clock,
      logger: silentLogger,
      settings: new TestPartition().settings,
      signal: new AbortController().signal,
      root: logsRoot,
      targets: () =>
        led.map((prefix) => ({
          prefix,
          review: async (listing) =>
            void reviewed.set(
              prefix,
              listing.map(({ key }) => key),
            ),
        })),
    })
    const { list = 0 } = await requestsOf(store, () => clock.drive(sweeper.runOnce()))
    expect(reviewed).toEqual(new Map(led.map((it) => [it, store.keys(it)])))
    expect(list).toBeLessThanOrEqual(1 + store.keys().length / 10)
    expect(list).toBeLessThanOrEqual(led.length + [...reviewed.values()].flat().length / 10)
  })
  await fc.assert(property)
})

describe('a leader that has deferred its claim', () => {
  /** Both replicas have eight records, and the deposed one still believes that it leads. */
  async function setUp() {
    const test = new TestPartition()
    const deposed = await test.lead(1, keepsLocal)
    await test.write(deposed, 8, 1n)
    test.store.isDown = true
    const replica = await test.lead(1, keepsLocal)
    await test.write(replica, 8, 1n)
    replica.applyAssignment({ ...soleLeader, leaderEpoch: 2 })
    test.store.isDown = false
    await test.run(replica, 10_000)
    expect(test.manifest.leaderEpoch).toBe(1)
    return { test, deposed, replica }
  }

  it('fences its predecessor by its first write, and reports no conflict', async () => {
    const { test, deposed, replica } = await setUp()
    await test.clock.drive(deposed.deleteRecords(2n))
    expect(await test.clock.drive(replica.deleteRecords(1n))).toBe(1n)
    expect(test.manifest).toMatchObject({ leaderEpoch: 2, startOffset: 2n })
    await test.write(deposed, 1)
    expect([failureOf(deposed)?.code, failureOf(replica)]).toEqual(['FENCED', undefined])
  })

  it('learns in a sweep that its predecessor has deleted records', async () => {
    const { test, deposed, replica } = await setUp()
    await test.clock.drive(deposed.deleteRecords(2n))
    await test.run(replica, 4_000)
    expect(replica.remoteLog?.range?.startOffset).toBe(2n)
  })

  it('deletes nothing that a store which was rolled back needs', async () => {
    const { test, deposed, replica } = await setUp()
    deposed.remove(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    const objects = test.store.keys().map((key) => [key, test.store.read(key) as Buffer] as const)
    await test.clock.drive(replica.deleteRecords(2n))
    await test.run(replica, 500)
    const { sequence } = test.manifest
    for (const [key, bytes] of objects) test.store.write(key, bytes)
    const restored = { ...advanceStart(test.manifest, 0n), ownerEpoch: 1, sequence }
    test.store.write(manifestKey, manifestCodec.encode(restored))
    await test.run(replica, 4_000)
    expect(test.store.keys()).toEqual(objects.map(([key]) => key))
  })
})

it('acknowledges no deletion, and applies no retention, while it may have a successor', async () => {
  const test = new TestPartition()
  const leadership = { hasValidLease: () => false, isCurrent: async () => false }
  test.leadership = leadership
  const replica = await test.lead(1, { 'retention.ms': 1 })
  await test.write(replica, 4, 1n)
  expect(test.manifest).toMatchObject({ startOffset: 0n, endOffset: 4n })
  const deletion = await test.clock.drive(replica.deleteRecords(1n))
  expect(isError(deletion, kafkaErrors.REQUEST_TIMED_OUT)).toBe(true)
  Object.assign(leadership, currentLeadership)
  await test.run(replica, 1_000)
  expect(test.manifest.startOffset).toBe(4n)
})
