import { stripVTControlCharacters } from 'node:util'
import type { PartitionProgress } from '@naru/client'
import { expect, it } from 'vitest'
import { type ClusterSample, clusterPicture } from './cluster-picture.ts'
import { pictureLines } from './picture-text.ts'

interface Partition {
  readonly leader: number
  readonly isr?: readonly number[]
}

const replicas = [1, 2, 3]

function sample(
  nowMs: number,
  topics: Readonly<Record<string, readonly Partition[]>>,
  progress: readonly PartitionProgress[],
): ClusterSample {
  const brokers = replicas.map((nodeId) => {
    return { nodeId, host: 'localhost', port: 9091 + nodeId, rack: null, isFenced: false }
  })
  return {
    nowMs,
    progress,
    unreachable: [],
    cluster: { clusterId: 'c', controller: 1, brokers },
    quorum: { why: 'no leader', isFailure: true },
    topics: Object.entries(topics).map(([name, partitions]) => ({
      name,
      topicId: name,
      partitions: partitions.map(({ leader, isr = replicas }, partition) => {
        return { partition, leader, leaderEpoch: 0, replicas, isr }
      }),
    })),
  }
}

function far(
  topic: string,
  logEnd: bigint,
  more: { sizeBytes?: number; followers?: readonly [number, bigint][]; partition?: number } = {},
): PartitionProgress {
  const { sizeBytes = 0, followers = [], partition = 0 } = more
  return {
    ...{ topic, partition, logEnd, highWatermark: logEnd, sizeBytes },
    followers: new Map(followers),
  }
}

it('counts what was written between two moments where it was written, per second', () => {
  const topics = { orders: [{ leader: 2 }], sales: [{ leader: 1 }, { leader: 2 }] }
  const before = [far('orders', 100n, { sizeBytes: 1_000 }), far('sales', 5n, { sizeBytes: 900 })]
  const after = [
    far('orders', 300n, { sizeBytes: 5_000 }),
    // Its oldest part was deleted meanwhile, and another partition was not known before.
    far('sales', 7n, { sizeBytes: 100 }),
    far('sales', 50n, { partition: 1 }),
  ]
  const picture = clusterPicture(sample(1_000, topics, before), sample(3_000, topics, after))
  expect(picture.brokers.map(({ rate }) => rate)).toEqual([
    { records: 1, bytes: 0 },
    { records: 100, bytes: 2_000 },
    { records: 0, bytes: 0 },
  ])
  expect(picture.topics).toMatchObject([
    { topic: 'orders', rate: { records: 100, bytes: 2_000 } },
    { topic: 'sales', partitions: 2, rate: { records: 1, bytes: 0 } },
  ])
})

it('says who is behind, and what is not whole', () => {
  const topics = { orders: [{ leader: 2, isr: [2, 3] }], sales: [{ leader: -1, isr: [] }] }
  const followers: [number, bigint][] = [
    [1, 60n],
    [3, 99n],
  ]
  const now = sample(0, topics, [far('orders', 100n, { followers })])
  const picture = clusterPicture(now, now)
  expect(picture.brokers.map(({ lag }) => lag)).toEqual([40, 0, 1])
  expect(picture.brokers[1]?.rate).toEqual({ records: 0, bytes: 0 })
  expect(picture.topics).toMatchObject([
    { topic: 'orders', lag: 40, state: 'under-replicated' },
    { topic: 'sales', lag: 0, state: 'offline' },
  ])
})

it('fits on the screen, with topics and events sharing what the brokers leave', () => {
  const names = Array.from({ length: 30 }, (_, index) => `topic-${index}`)
  const now = sample(0, Object.fromEntries(names.map((name) => [name, [{ leader: 1 }]])), [])
  const events = Array.from({ length: 30 }, (_, index) => `event ${index}.`)
  const columns = 80
  const lines = pictureLines(now, clusterPicture(now, now), { rows: 24, columns, events })
  expect(lines.length).toBeLessThanOrEqual(23)
  expect(lines.filter((line) => stripVTControlCharacters(line).length > columns)).toEqual([])
  expect(lines.slice(-5)).toEqual(events.slice(-5))
  expect(lines.filter((line) => line.startsWith('topic-'))).toHaveLength(9)
  // Where there is little room the newest stays.
  const few = pictureLines(now, clusterPicture(now, now), { rows: 12, columns, events })
  expect(few.at(-1)).toBe('event 29.')
})
