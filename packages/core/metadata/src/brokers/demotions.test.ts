import type { DemotionReason } from '@naru/model'
import { describe, expect, it } from 'vitest'
import { cloneImage, emptyImage } from '../image.ts'
import { imbalancedPartitions } from '../partitions/preferred-leaders.ts'
import { imageRecords, restoreImage } from '../records/image-records.ts'
import { directoryOfBroker, idOf, TestCluster } from '../testing/cluster.ts'
import { wholeBroker } from './demotions.ts'

function command(nodeId: number, reason: DemotionReason, directoryId?: string) {
  const scope = directoryId === undefined ? wholeBroker : { directoryId, path: '/data' }
  const demotion = { ...scope, reason }
  return { type: 'setDemotion', nodeId, demotion, isDemoted: true, cause: reason } as const
}

function withTopic(): TestCluster {
  const cluster = new TestCluster(1, 2, 3)
  cluster.topic([1, 2, 3], { 'min.insync.replicas': '2' })
  return cluster
}

function createTopic(cluster: TestCluster, replicationFactor: number) {
  const topic = { name: 'many', partitions: 12, replicationFactor, assignments: [], configs: [] }
  cluster.runOrThrow({ type: 'createTopic', topic, topicId: idOf(2), validateOnly: false })
  return () => cluster.image.topics.get('many')?.partitions ?? []
}

describe('elections', () => {
  it('move leadership to an in-sync replica, and leave the ISR to the new leader', () => {
    const cluster = withTopic()
    cluster.propose([1, 3])
    cluster.runOrThrow(command(1, 'disk-hung', directoryOfBroker(1)))
    expect(cluster.partition).toMatchObject({ leader: 3, isr: [1, 3] })
    expect([...imbalancedPartitions(cluster.image)]).toEqual([])
  })

  it('keep a demoted leader until another replica is in sync', () => {
    const cluster = withTopic()
    cluster.propose([1])
    cluster.runOrThrow(command(1, 'operator'))
    expect(cluster.partition.leader).toBe(1)
    cluster.propose([1, 2])
    expect(cluster.partition.leader).toBe(2)
  })

  it('replace a stalled leader that is alone in the ISR with a running member of the ELR', () => {
    const cluster = withTopic()
    cluster.propose([1, 3])
    cluster.fence(3)
    cluster.runOrThrow(command(1, 'network'))
    expect(cluster.partition).toMatchObject({ leader: 1, isr: [1], elr: [3] })
    cluster.unfence(3)
    expect(cluster.partition).toMatchObject({ leader: 3, isr: [3], elr: [1] })
  })

  it('keep a leader with a full disk until the ELR has copied its acks=1 records', () => {
    const cluster = withTopic()
    cluster.propose([1])
    cluster.runOrThrow(command(1, 'disk-full', directoryOfBroker(1)))
    expect(cluster.partition).toMatchObject({ leader: 1, elr: [2, 3] })
  })

  it('prefer a slow replica to a full one, and move nothing between equals', () => {
    const cluster = withTopic()
    cluster.runOrThrow(command(2, 'disk-full', directoryOfBroker(2)))
    cluster.runOrThrow(command(3, 'operator'))
    cluster.runOrThrow(command(1, 'operator'))
    expect(cluster.partition).toMatchObject({ leader: 1, leaderEpoch: 0 })
    cluster.fence(1)
    expect(cluster.partition.leader).toBe(3)
    cluster.runOrThrow({ ...command(2, 'disk-full', directoryOfBroker(2)), isDemoted: false })
    expect(cluster.partition.leader).toBe(2)
  })

  it('affect only the demoted directory, which gets no new replicas', () => {
    const cluster = new TestCluster(2, 3)
    const spare = cluster.directory(1, { directoryId: idOf(77) })
    cluster.start(1, { directories: [cluster.directory(1), spare] })
    cluster.unfence(1)
    cluster.topic([1, 2, 3])
    const [used] = cluster.partition.directories
    const other = used === idOf(77) ? directoryOfBroker(1) : idOf(77)
    cluster.runOrThrow(command(1, 'disk-slow', other))
    expect(cluster.partition.leader).toBe(1)
    const partitions = createTopic(cluster, 3)()
    expect(partitions.flatMap(({ directories }) => directories)).not.toContain(other)
  })

  it('are completed by the next controller', () => {
    const cluster = new TestCluster(1, 2, 3)
    const partitions = createTopic(cluster, 3)
    cluster.settings = { ...cluster.settings, changesPerBatch: 1 }
    let interrupted = cluster.image
    cluster.onPartialBatch = () => {
      if (interrupted === cluster.image) interrupted = cloneImage(cluster.image)
    }
    cluster.runOrThrow(command(1, 'operator'))
    cluster.image = interrupted
    cluster.onPartialBatch = () => {}
    expect(partitions().map(({ leader }) => leader)).toContain(1)
    cluster.unfence(1, 2, 3)
    expect(partitions().map(({ leader }) => leader)).not.toContain(1)
  })
})

describe('new topics', () => {
  it.each([
    [2, false],
    [3, true],
  ])('with replication factor %i have no leader on a demoted broker', (factor, isUsed) => {
    const cluster = new TestCluster(1, 2, 3)
    cluster.runOrThrow(command(1, 'disk-full', directoryOfBroker(1)))
    const partitions = createTopic(cluster, factor)()
    expect(partitions.map(({ leader }) => leader)).not.toContain(1)
    expect(partitions.some(({ replicas }) => replicas.includes(1))).toBe(isUsed)
  })

  it('can be created while every broker is demoted', () => {
    const cluster = new TestCluster(1, 2, 3)
    for (const nodeId of [1, 2, 3]) cluster.runOrThrow(command(nodeId, 'operator'))
    expect(new Set(createTopic(cluster, 1)().map(({ leader }) => leader)).size).toBe(3)
  })
})

describe('a demotion', () => {
  it('survives a restart and a snapshot, and ends with the registration', () => {
    const cluster = withTopic()
    cluster.runOrThrow(command(1, 'operator'))
    cluster.start(1)
    const restored = emptyImage()
    restoreImage(restored, imageRecords(cluster.image))
    expect(restored.demotions.get(1)).toEqual([{ ...wholeBroker, reason: 'operator' }])
    cluster.runOrThrow({ type: 'unregisterBroker', nodeId: 1 })
    expect(cluster.image.demotions.size).toBe(0)
  })

  it('writes nothing when it is repeated', () => {
    const cluster = withTopic()
    cluster.runOrThrow(command(1, 'operator'))
    cluster.runOrThrow(command(1, 'operator'))
    expect(cluster.records).toEqual([])
  })
})
