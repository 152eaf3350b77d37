import { upgradeTypes } from '@naru/model'
import { beforeEach, expect, it } from 'vitest'
import { cloneImage, emptyImage } from '../image.ts'
import { imageRecords, restoreImage } from '../records/image-records.ts'
import { baselineLevel, naruVersion } from '../settings/feature-levels.ts'
import { idOf, TestCluster } from '../testing/index.ts'
import { formerPartitionCounts } from './expansions.ts'

let cluster: TestCluster

beforeEach(() => {
  cluster = new TestCluster(1)
  cluster.topic([1])
  expandTo(2)
})

function expandTo(count: number): void {
  cluster.runOrThrow({
    type: 'createPartitions',
    name: 'orders',
    count,
    assignments: null,
    validateOnly: false,
  })
}

const formerCounts = (image = cluster.image) =>
  formerPartitionCounts(image, 'orders', cluster.nowMs)

it('lists each former count for three minutes', () => {
  cluster.nowMs += 179_999
  expandTo(5)
  expect(formerCounts()).toEqual([1, 2])
  cluster.nowMs += 1
  expect(formerCounts()).toEqual([2])
})

it('keeps the counts in a snapshot', () => {
  const restored = emptyImage()
  restoreImage(restored, imageRecords(cloneImage(cluster.image)))
  expect(formerCounts(restored)).toEqual([1])
})

it('forgets the counts of a deleted topic', () => {
  cluster.runOrThrow({ type: 'deleteTopic', name: null, topicId: idOf(1) })
  expect(cluster.image.topicExpansions.size).toBe(0)
})

it('has no counts at the baseline level, whose brokers cannot read them', () => {
  const updates = [
    { name: naruVersion, level: baselineLevel, upgradeType: upgradeTypes['safe-downgrade'] },
  ]
  cluster.runOrThrow({ type: 'updateFeatures', updates, validateOnly: false })
  expandTo(3)
  expect(formerCounts()).toEqual([])
})
