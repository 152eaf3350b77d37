import { beforeEach, describe, expect, it } from 'vitest'
import { idOf, TestCluster } from '../testing/cluster.ts'
import type { lossKinds } from './lost-replicas.ts'

let cluster: TestCluster
beforeEach(() => {
  cluster = new TestCluster(1, 2, 3)
})

/** Reports data loss and returns whether the controller discarded the replica. */
function report(
  nodeId: number,
  lost: (typeof lossKinds)[number] = 'everything',
  { isStarting = false } = {},
): boolean | undefined {
  const { topicId, partition } = cluster.partition
  const request = { ...cluster.key(nodeId), isStarting, replicas: [{ topicId, partition, lost }] }
  const response = cluster.runOrThrow({ type: 'reportLostReplicas', ...request })
  return response.replicas[0]?.isDiscarded
}

describe('a replica that lost data', () => {
  it('leaves the ISR', () => {
    cluster.topic([1, 2, 3])
    expect(report(2)).toBe(true)
    expect(cluster.partition).toMatchObject({ leader: 1, isr: [1, 3], elr: [] })
  })

  it('loses leadership to another ISR member', () => {
    cluster.topic([1, 2, 3])
    const { leaderEpoch } = cluster.partition
    expect(report(1)).toBe(true)
    expect(cluster.partition).toMatchObject({
      leader: 2,
      leaderEpoch: leaderEpoch + 1,
      isr: [2, 3],
    })
  })

  it('leaves the ELR and is not elected', () => {
    cluster.topic([1, 2], { 'min.insync.replicas': '2' })
    cluster.fence(1)
    cluster.fence(2)
    expect(cluster.partition).toMatchObject({ leader: -1, isr: [], elr: [1, 2] })
    cluster.start(2)
    expect(report(2)).toBe(true)
    cluster.unfence(2)
    expect(cluster.partition).toMatchObject({ leader: -1, isr: [], elr: [1], lastKnownElr: [] })
  })

  it('stays in the last known ELR if it lost only its tail', () => {
    cluster.topic([1, 2], { 'min.insync.replicas': '2' })
    cluster.fence(1, 2)
    cluster.start(2)
    expect(report(2, 'end', { isStarting: true })).toBe(true)
    expect(cluster.partition).toMatchObject({ elr: [1], lastKnownElr: [2] })
  })

  it('bumps the leader epoch even outside the ISR, which fences stale ISR expansions', () => {
    cluster.topic([1, 2, 3])
    cluster.propose([1, 3])
    const { leaderEpoch, partitionEpoch } = cluster.partition
    expect(report(2)).toBe(true)
    expect(cluster.partition).toMatchObject({
      leader: 1,
      leaderEpoch: leaderEpoch + 1,
      isr: [1, 3],
    })
    expect(cluster.propose([1, 2, 3], { leaderEpoch, partitionEpoch })).toBe('74')
  })

  it('does not bump the leader epoch when reported at startup', () => {
    cluster.topic([1, 2, 3])
    cluster.start(2)
    const before = cluster.partition
    expect(report(2, 'everything', { isStarting: true })).toBe(true)
    expect(cluster.partition).toBe(before)
  })
})

describe('the last complete replica', () => {
  it('is kept', () => {
    cluster.topic([1])
    const before = cluster.partition
    expect(report(1)).toBe(false)
    expect(report(1, 'end', { isStarting: true })).toBe(false)
    expect(cluster.partition).toBe(before)
  })

  it('is kept even if its log is missing and may never have existed', () => {
    cluster.topic([1, 2], { 'min.insync.replicas': '2' })
    cluster.fence(1, 2)
    cluster.start(1)
    cluster.start(2)
    expect(report(1, 'unknown', { isStarting: true })).toBe(true)
    expect(report(2, 'unknown', { isStarting: true })).toBe(false)
    expect(cluster.partition.elr).toEqual([2])
  })

  it('remains leader while the ELR members are fenced', () => {
    cluster.topic([1, 2], { 'min.insync.replicas': '2' })
    cluster.fence(2)
    expect(cluster.partition).toMatchObject({ isr: [1], elr: [2] })
    expect(report(1)).toBe(false)
    expect(cluster.partition).toMatchObject({ leader: 1, isr: [1] })
  })

  it.each(['end', 'everything'] as const)(
    'is not elected if startup detects a loss (%s), since followers would truncate',
    (lost) => {
      cluster.topic([1, 2], { 'min.insync.replicas': '1' })
      cluster.fence(2, 1)
      cluster.start(1)
      expect(cluster.partition.elr).toEqual([1])
      expect(report(1, lost, { isStarting: true })).toBe(true)
      cluster.unfence(1)
      expect(cluster.partition).toMatchObject({ leader: -1, elr: [] })
    },
  )
})

it('rejects a report with a stale broker epoch', () => {
  cluster.topic([1, 2, 3])
  const key = cluster.key(2)
  cluster.start(2)
  const command = { type: 'reportLostReplicas', ...key, isStarting: true, replicas: [] } as const
  expect(cluster.errorOf(command)).toBe('STALE_BROKER_EPOCH')
})

it('ignores a report for an unknown or unassigned partition', () => {
  cluster.topic([1, 2])
  expect(report(3)).toBe(false)
  const replicas = [{ topicId: idOf(77), partition: 0, lost: 'everything' }] as const
  const request = { ...cluster.key(1), isStarting: true, replicas }
  const response = cluster.runOrThrow({ type: 'reportLostReplicas', ...request })
  expect(response.replicas).toEqual([{ topicId: idOf(77), partition: 0, isDiscarded: false }])
})
