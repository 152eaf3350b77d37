import { beforeEach, expect, it } from 'vitest'
import { cloneImage, emptyImage } from '../image.ts'
import { imageRecords, restoreImage } from '../records/image-records.ts'
import { replay } from '../records/replay.ts'
import { idOf, TestCluster } from '../testing/index.ts'

const topicId = idOf(1)
let cluster: TestCluster

beforeEach(() => {
  cluster = new TestCluster(1)
  cluster.topic([1])
})

/** Returns the topic's lease afterwards, or the name of a rejection. */
function lease(retentionMs: bigint, untilMs: bigint) {
  const error = cluster.errorOf({ type: 'holdRetention', topicId, retentionMs, untilMs })
  const granted = cluster.image.retentionLeases.get(topicId)
  return error ?? (granted && [granted.retentionMs, granted.untilMs])
}

it('a request only raises either value, until the lease lapses', () => {
  expect(lease(50n, 2_000n)).toEqual([50n, 2_000n])
  expect(lease(40n, 3_000n)).toEqual([50n, 3_000n])
  expect(lease(60n, 2_500n)).toEqual([60n, 3_000n])
  expect(lease(60n, 3_000n)).toEqual([60n, 3_000n])
  expect(cluster.records).toEqual([])
  cluster.nowMs = 3_000
  expect(lease(10n, 4_000n)).toEqual([10n, 4_000n])
})

it('survives a snapshot and the replacement of the topic configs', () => {
  lease(50n, 2_000n)
  const replacement = { topic: 'orders', configs: [], validateOnly: false }
  cluster.runOrThrow({ type: 'replaceTopicConfig', ...replacement })
  const restored = emptyImage()
  restoreImage(restored, imageRecords(cloneImage(cluster.image)))
  expect([...restored.retentionLeases.values()]).toEqual([
    { topicId, retentionMs: 50n, untilMs: 2_000n },
  ])
})

it('is removed with its topic, and is not granted afterwards', () => {
  lease(50n, 2_000n)
  cluster.runOrThrow({ type: 'deleteTopic', name: null, topicId })
  expect(lease(60n, 2_000n)).toBeUndefined()
})

it('is removed when the upgrade is finalized', () => {
  lease(50n, 2_000n)
  replay(cluster.image, { type: 'feature', name: 'naru.version', level: 15 })
  expect(cluster.image.retentionLeases.size).toBe(0)
})
