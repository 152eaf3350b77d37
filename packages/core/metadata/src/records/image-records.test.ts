import { expect, it, vi } from 'vitest'
import { emptyImage } from '../image.ts'
import { directoryOfBroker, idOf, TestCluster } from '../testing/cluster.ts'
import { captureImage, imageRecords, restoreImage } from './image-records.ts'
import { decodeMetadataRecords, encodeMetadataRecords } from './records.ts'
import { replay } from './replay.ts'

/** A cluster with every kind of state that a snapshot must preserve. */
function populatedCluster(): TestCluster {
  const cluster = new TestCluster(1, 2, 3, 4)
  cluster.topic([1, 2, 3], { 'retention.ms': '7' })
  cluster.runOrThrow({ type: 'deleteTopic', name: 'orders', topicId: idOf(0) })
  const deletions = [{ topicId: idOf(1), partition: -1 }]
  cluster.runOrThrow({ type: 'confirmDeletion', nodeId: 2, deletions })
  const deletion = { type: 'deleteTopic', name: 'orders', topicId: idOf(0) } as const
  for (const id of [idOf(3), idOf(4)]) {
    cluster.topic([4], {}, id)
    cluster.runOrThrow(deletion)
    const confirmed = [{ topicId: id, partition: -1 }]
    cluster.runOrThrow({ type: 'confirmDeletion', nodeId: 4, deletions: confirmed })
  }
  cluster.topic([1, 2, 3], { 'retention.ms': '8', 'naru.flush': 'async' }, idOf(2))
  const replicas = [4, 2, 3]
  const reassignment = { topicId: idOf(2), partition: 0, replicas }
  cluster.runOrThrow({
    type: 'reassignPartitions',
    allowReplicationFactorChange: true,
    partitions: [reassignment],
  })
  cluster.fence(2, 3)
  cluster.startAfter('os-crash', 3)
  const directories = [directoryOfBroker(4)]
  cluster.runOrThrow({ type: 'reportOfflineDirectories', ...cluster.key(4), directories })
  cluster.runOrThrow({ type: 'controlledShutdown', ...cluster.key(1) })
  cluster.runOrThrow({ type: 'allocateProducerIds' })
  return cluster
}

it('a capture is unaffected by later changes of the image', () => {
  const cluster = populatedCluster()
  const expected = imageRecords(cluster.image)
  const captured = captureImage(cluster.image)
  cluster.fence(1)
  const config = { resourceType: 2, resourceName: 'orders', name: 'retention.ms', value: '9' }
  replay(cluster.image, { type: 'config', ...config })
  replay(cluster.image, { type: 'topic', topicId: idOf(9), name: 'later' })
  cluster.runOrThrow({ type: 'allocateProducerIds' })
  expect([...captured]).toEqual(expected)
})

it('a capture creates the records of partitions only on demand', () => {
  const { image } = populatedCluster()
  const [partition] = image.topics.get('orders')?.partitions ?? []
  const get = vi.fn(() => 0)
  Object.defineProperty(partition, 'partition', { get })
  const captured = captureImage(image)
  expect(get).not.toHaveBeenCalled()
  Array.from(captured)
  expect(get).toHaveBeenCalledOnce()
})

it('restoring a snapshot replaces the image contents in place', () => {
  const { image } = populatedCluster()
  expect(image.deletedTopics.get(idOf(1))?.pendingBrokers).toEqual([1, 3])
  const bytes = encodeMetadataRecords(imageRecords(image))
  const other = emptyImage()
  replay(other, { type: 'topic', topicId: idOf(9), name: 'stale' })
  replay(other, { type: 'config', resourceType: 2, resourceName: 'stale', name: 'a', value: 'b' })
  const { topics } = other
  restoreImage(other, decodeMetadataRecords(bytes))
  expect(other).toEqual(image)
  expect([...other.deletedIds]).toEqual([idOf(1), idOf(3), idOf(4)])
  expect(other.topics).toBe(topics)
})

it('retains the last 10,000 deleted topic ids and all unconfirmed deletions', () => {
  const cluster = new TestCluster(1)
  const { image } = cluster
  cluster.topic([1], {}, idOf(1))
  const remove = (topicId: string, pendingBrokers: number[] | null) =>
    replay(image, { type: 'removeTopic', topicId, pendingBrokers })
  remove(idOf(1), null)
  for (let number = 2; number <= 10_002; number++) {
    replay(image, { type: 'topic', topicId: idOf(number), name: 'a' })
    remove(idOf(number), [])
  }
  expect(image.deletedIds.size).toBe(10_000)
  expect([1, 2, 3].map((number) => image.deletedIds.has(idOf(number)))).toEqual([
    false,
    false,
    true,
  ])
  const other = emptyImage()
  restoreImage(other, decodeMetadataRecords(encodeMetadataRecords(imageRecords(image))))
  expect(other.deletedTopics).toEqual(image.deletedTopics)
  expect([...other.deletedIds]).toEqual([...image.deletedIds])
  expect([...other.deletedTopics.keys()]).toEqual([idOf(1)])
})
