import { historyOf, LEADER_EPOCHS_PER_HISTORY } from '@naru/model'
import * as fc from 'fast-check'
import { beforeEach, describe, expect, it } from 'vitest'
import { cloneImage, emptyImage } from '../image.ts'
import { imageRecords, restoreImage } from '../records/image-records.ts'
import { remoteStorageKey } from '../settings/static-configs.ts'
import { idOf, TestCluster } from '../testing/cluster.ts'
import { isHeld } from './cluster-restore.ts'
import {
  firstProducerIdOf,
  highestLeaderEpoch,
  historyIdOf,
  maxLeaderEpoch,
  startHistory,
} from './history.ts'

const nowMs = Date.UTC(2027, 0, 1)
let cluster: TestCluster

beforeEach(() => {
  cluster = new TestCluster(1, 2, 3)
  cluster.nowMs = nowMs
})

const start = (cause: 'restored-disks' | 'store-ahead' = 'restored-disks') =>
  ({ type: 'startHistory', cause, parentId: historyIdOf(cluster.image) }) as const

function createTopic(id: number, partitions: number) {
  const topic = { name: `t${id}`, partitions, replicationFactor: 3, assignments: [], configs: [] }
  return { type: 'createTopic', topic, topicId: idOf(id), validateOnly: false } as const
}

function leaderEpochs(): Set<number> {
  const partitions = cluster.image.topics.values().flatMap((topic) => topic.partitions)
  return new Set(partitions.map(({ leaderEpoch }) => leaderEpoch))
}

it('moves old and new partitions to its first epoch, without changing a leader or an ISR', () => {
  cluster.topic([1, 2, 3])
  const before = cluster.partition
  cluster.runOrThrow(createTopic(2, 250))
  cluster.runOrThrow(start())
  cluster.runOrThrow(createTopic(3, 1))
  expect(leaderEpochs()).toEqual(new Set([cluster.image.history?.firstLeaderEpoch]))
  const { leader, isr } = before
  expect(cluster.partition).toMatchObject({ leader, isr, electionCause: 'clean' })
})

it('is completed by the next controller if its own fails between two batches', () => {
  cluster.runOrThrow(createTopic(2, 250))
  cluster.onPartialBatch = () => {
    throw new Error('deposed')
  }
  expect(() => cluster.run(start())).toThrow('deposed')
  cluster.onPartialBatch = () => {}
  cluster.unfence(1)
  expect(leaderEpochs()).toEqual(new Set([cluster.image.history?.firstLeaderEpoch]))
})

it('starts once, however many brokers report the same parent', () => {
  const report = start('store-ahead')
  cluster.runOrThrow(report)
  const { history } = cluster.image
  cluster.nowMs += 1_000
  cluster.runOrThrow(report)
  expect(cluster.image.history).toBe(history)
  expect(history).toMatchObject({ id: BigInt(nowMs), parentId: 0n, cause: 'store-ahead' })
})

it('skips the epochs and producer ids of its parent, whatever the clock says', async () => {
  const clocks = fc.array(fc.integer({ min: 0, max: Date.UTC(2200, 0) }), { maxLength: 3 })
  const property = fc.property(clocks, (times) => {
    cluster = new TestCluster(1, 2, 3)
    cluster.topic([1, 2, 3])
    for (const time of times) {
      const parent = cloneImage(cluster.image)
      cluster.nowMs = time
      cluster.runOrThrow(start())
      const { leaderEpoch } = cluster.partition
      expect(historyOf(leaderEpoch)).toBeGreaterThan(historyOf(highestLeaderEpoch(parent)))
      expect(cluster.image.nextProducerId).toBeGreaterThan(parent.nextProducerId + 10n ** 9n)
      expect(firstProducerIdOf(cluster.image)).toBe(cluster.image.nextProducerId)
      expect(historyIdOf(cluster.image)).toBeGreaterThan(historyIdOf(parent))
    }
  })
  await fc.assert(property)
})

describe('the first leader epoch', () => {
  const originMs = Date.UTC(2026, 0, 1)
  const epochs = fc.oneof(fc.nat(10 ** 7), fc.nat(2 ** 31 - 1))
  const ages = fc.nat(10 ** 8)

  function firstEpoch(ownEpoch: number, usedLeaderEpoch: number, ageSeconds: number): number {
    const image = emptyImage()
    const parent = { id: 1n, parentId: 0n, cause: 'store-ahead', firstProducerId: 0n } as const
    image.history = { ...parent, firstLeaderEpoch: ownEpoch }
    const request = { ...parent, nowMs: originMs + ageSeconds * 1_000, hasRemoteStorage: false }
    restoreImage(image, startHistory(image, { ...request, usedLeaderEpoch }))
    return highestLeaderEpoch(image)
  }

  it('leaves room for 250,000 elections before clients infer another history', async () => {
    const property = fc.property(epochs, epochs, ages, (own, used, age) => {
      const first = firstEpoch(own, used, age)
      expect(historyOf(first + 250_000)).toBe(historyOf(first))
      const least = Math.max(own + age, used) + LEADER_EPOCHS_PER_HISTORY
      expect(first).toBeGreaterThanOrEqual(Math.min(least, maxLeaderEpoch))
      expect(first + LEADER_EPOCHS_PER_HISTORY).toBeLessThan(2 ** 31)
    })
    await fc.assert(property, { examples: [[0, 0, 999_999]] })
  })

  it('rises by at least one per second between two restores from one copy', async () => {
    const property = fc.property(fc.nat(10 ** 9), ages, fc.nat(10 ** 6), (own, age, later) => {
      const gap = firstEpoch(own, 0, age + later) - firstEpoch(own, 0, age)
      expect(gap).toBeGreaterThanOrEqual(later)
    })
    await fc.assert(property)
  })
})

it('starts ahead of an earlier restore from the same copy', () => {
  const copy = imageRecords(cluster.image)
  const [first, second] = [0, 60_000].map((laterMs) => {
    restoreImage(cluster.image, copy)
    cluster.nowMs = nowMs + laterMs
    cluster.runOrThrow(start())
    return cloneImage(cluster.image)
  }) as [typeof cluster.image, typeof cluster.image]
  expect(highestLeaderEpoch(second) - highestLeaderEpoch(first)).toBe(60)
  expect(second.nextProducerId - first.nextProducerId).toBe(60_000_000n)
})

it.each([
  { storeId: undefined, hasRemoteStorage: true, expected: false },
  { storeId: 's', hasRemoteStorage: false, expected: false },
  { storeId: 's', hasRemoteStorage: true, expected: true },
])('holds only a cluster that uses a store: %o', ({ storeId, hasRemoteStorage, expected }) => {
  cluster.settings = { ...cluster.settings, hasRemoteStorage }
  cluster.topic([1])
  if (storeId) cluster.runOrThrow({ type: 'bindRemoteStore', storeId, backupStamp: 0n })
  cluster.runOrThrow(start())
  const restored = emptyImage()
  restoreImage(restored, imageRecords(cluster.image))
  expect([isHeld(restored), restored.history]).toEqual([expected, cluster.image.history])
  const changes = [
    createTopic(2, 1),
    { type: 'deleteTopic', name: null, topicId: idOf(1) } as const,
  ]
  for (const command of changes)
    expect(cluster.errorOf(command) === 'REPLICA_NOT_AVAILABLE').toBe(expected)
})

it('holds the cluster on the report of a broker, although the controller has no store', () => {
  cluster.runOrThrow({ type: 'bindRemoteStore', storeId: 's', backupStamp: 0n })
  cluster.runOrThrow(start('store-ahead'))
  expect(isHeld(cluster.image)).toBe(true)
})

it('holds a cluster whose brokers alone are configured with a store', () => {
  cluster.runOrThrow({ type: 'bindRemoteStore', storeId: 's', backupStamp: 0n })
  cluster.image.staticConfigs.set(1, [{ name: remoteStorageKey, value: 'true' }])
  cluster.runOrThrow(start())
  expect(isHeld(cluster.image)).toBe(true)
})

it('compares again if the store is replaced during the takeover', () => {
  cluster.runOrThrow({ type: 'bindRemoteStore', storeId: 's', backupStamp: 0n })
  cluster.runOrThrow(start('store-ahead'))
  const bounds = { leaderEpoch: 0, nextProducerId: 0n, features: [] }
  const historyId = historyIdOf(cluster.image)
  cluster.runOrThrow({ type: 'beginRestore', historyId, storeId: 's', choice: 'store', ...bounds })
  cluster.runOrThrow({ type: 'replaceRemoteStore', previousStoreId: 's', storeId: 'new' })
  expect(cluster.image.restore).toMatchObject({ phase: 'comparing', choice: 'none' })
})
