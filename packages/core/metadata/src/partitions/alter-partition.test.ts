import { kafkaErrors } from '@naru/model'
import { beforeEach, describe, expect, it } from 'vitest'
import { directoryOfBroker, idOf, TestCluster } from '../testing/cluster.ts'

let cluster: TestCluster
beforeEach(() => {
  cluster = new TestCluster(1, 2, 3, 4)
  cluster.topic([1, 2, 3])
})

const code = (name: keyof typeof kafkaErrors) => String(kafkaErrors[name].code)

describe('AlterPartition', () => {
  it("applies the leader's proposal and returns the new state", () => {
    const { topicId, partition, leaderEpoch, partitionEpoch } = cluster.partition
    const isr = [1, 2].map((nodeId) => ({ nodeId, brokerEpoch: -1n }))
    const flags = { isRecovering: false, hasFlushed: false, bump: false }
    const proposed = { topicId, partition, leaderEpoch, partitionEpoch, isr, ...flags }
    const { partitions } = cluster.runOrThrow({
      type: 'alterPartition',
      ...cluster.key(1),
      partitions: [
        proposed,
        { ...proposed, topicId: idOf(9) },
        { ...proposed, partition: 7 },
        proposed,
      ],
    })
    expect(partitions[0]).toEqual({
      topicId,
      partition,
      errorCode: 0,
      isr: [1, 2],
      leader: 1,
      leaderEpoch: 0,
      partitionEpoch: 1,
      minIsr: 2,
      isFlushed: true,
      isRecovering: false,
    })
    expect(partitions.slice(1).map(({ errorCode }) => String(errorCode))).toEqual([
      code('UNKNOWN_TOPIC_ID'),
      code('UNKNOWN_TOPIC_OR_PARTITION'),
      code('INVALID_REQUEST'),
    ])
    expect(cluster.partition).toMatchObject({ isr: [1, 2], partitionEpoch: 1 })
  })

  it('rejects a stale broker epoch', () => {
    const old = cluster.key(1)
    cluster.start(1)
    const command = { type: 'alterPartition', ...old, partitions: [] } as const
    expect(cluster.errorOf(command)).toBe('STALE_BROKER_EPOCH')
  })

  it.each<[keyof typeof kafkaErrors, string, readonly number[], Record<string, unknown>]>([
    ['NOT_CONTROLLER', 'with a future leader epoch', [1, 2], { leaderEpoch: 5 }],
    ['NOT_CONTROLLER', 'with a future partition epoch', [1, 2], { partitionEpoch: 5 }],
    ['FENCED_LEADER_EPOCH', 'with a stale leader epoch', [1, 2], { leaderEpoch: -1 }],
    ['INVALID_UPDATE_VERSION', 'with a stale partition epoch', [1, 2], { partitionEpoch: -1 }],
    ['INVALID_REQUEST', 'with a broker that has no replica', [1, 4], {}],
    ['INVALID_REQUEST', 'without the leader', [2, 3], {}],
    ['INVALID_REQUEST', 'with a duplicate broker', [1, 2, 2], {}],
    ['INVALID_REQUEST', 'that re-enters recovery', [1], { isRecovering: true }],
  ])('returns %s for a proposal %s', (name, _, isr, changes) => {
    expect(cluster.propose(isr, changes)).toBe(code(name))
    expect(cluster.records).toEqual([])
  })

  it('rejects a sender that is not the leader', () => {
    const { topicId, partition, leaderEpoch, partitionEpoch } = cluster.partition
    const isr = [{ nodeId: 2, brokerEpoch: -1n }]
    const flags = { isRecovering: false, hasFlushed: false, bump: false }
    const proposed = { topicId, partition, leaderEpoch, partitionEpoch, isr, ...flags }
    const command = { type: 'alterPartition', ...cluster.key(2), partitions: [proposed] } as const
    expect(cluster.runOrThrow(command).partitions[0]?.errorCode).toBe(
      kafkaErrors.INVALID_REQUEST.code,
    )
  })

  it('rejects a fenced or shutting-down member (KIP-841)', () => {
    cluster.fence(3)
    expect(cluster.propose([1, 2, 3])).toBe(code('INELIGIBLE_REPLICA'))
    cluster.unfence(3)
    expect(cluster.propose([1, 2, 3])).toBe('0')
    cluster.runOrThrow({ type: 'controlledShutdown', ...cluster.key(3) })
    expect(cluster.propose([1, 2, 3])).toBe(code('INELIGIBLE_REPLICA'))
  })

  it('rejects a member with a stale broker epoch (KIP-903)', () => {
    cluster.fence(3)
    const staleKey = cluster.key(3)
    cluster.start(3)
    cluster.unfence(3)
    const isr = [cluster.key(1), cluster.key(2), staleKey]
    expect(cluster.propose([], { isr })).toBe(code('INELIGIBLE_REPLICA'))
    const withoutEpoch = [cluster.key(1), cluster.key(2), { nodeId: 3, brokerEpoch: -1n }]
    expect(cluster.propose([], { isr: withoutEpoch })).toBe(code('INELIGIBLE_REPLICA'))
    expect(cluster.propose([1, 2, 3])).toBe('0')
  })

  it('rejects a member whose log directory failed', () => {
    const directories = [directoryOfBroker(3)]
    cluster.runOrThrow({ type: 'reportOfflineDirectories', ...cluster.key(3), directories })
    expect(cluster.propose([1, 2, 3])).toBe(code('INELIGIBLE_REPLICA'))
  })

  it('fences earlier proposals with an epoch bump even if the ISR is unchanged', () => {
    const { partitionEpoch } = cluster.partition
    expect(cluster.propose([1, 2, 3])).toBe('0')
    expect(cluster.partition.partitionEpoch).toBe(partitionEpoch)
    expect(cluster.propose([1, 2, 3], { bump: true })).toBe('0')
    expect(cluster.propose([1, 2], { partitionEpoch })).toBe(code('INVALID_UPDATE_VERSION'))
  })
})

describe('durability', () => {
  const flush = (value: string) =>
    cluster.runOrThrow({
      type: 'alterTopicConfig',
      topic: 'orders',
      changes: [{ name: 'naru.flush', operation: 'set', value }],
      validateOnly: false,
    })

  it('is cleared by the config and restored only when the leader confirms a flush', () => {
    flush('async')
    expect(cluster.partition).toMatchObject({ isFlushed: false, partitionEpoch: 1 })
    expect(cluster.propose([1, 2, 3], { hasFlushed: true })).toBe('0')
    expect(cluster.partition.isFlushed).toBe(false)
    flush('ack')
    expect(cluster.partition.isFlushed).toBe(false)
    expect(cluster.propose([1, 2, 3])).toBe('0')
    expect(cluster.partition.isFlushed).toBe(false)
    expect(cluster.propose([1, 2, 3], { hasFlushed: true })).toBe('0')
    expect(cluster.partition).toMatchObject({ isFlushed: true, partitionEpoch: 2 })
  })

  it('is not restored while the ELR is non-empty', () => {
    flush('async')
    cluster.fence(2, 3)
    flush('ack')
    expect(cluster.partition.elr).toEqual([3])
    expect(cluster.propose([1], { hasFlushed: true })).toBe('0')
    expect(cluster.partition.isFlushed).toBe(false)
  })
})

describe('min.insync.replicas', () => {
  const set = (value: string) =>
    cluster.runOrThrow({
      type: 'alterTopicConfig',
      topic: 'orders',
      changes: [{ name: 'min.insync.replicas', operation: 'set', value }],
      validateOnly: false,
    })

  it('changes the partitions in the same batch, so that no leader uses the old value', () => {
    set('3')
    expect(cluster.records.map(({ type }) => type)).toEqual(['change', 'config', 'partition'])
    expect(cluster.partition).toMatchObject({ minIsr: 3, partitionEpoch: 1, leaderEpoch: 0 })
    set('9')
    expect(cluster.partition).toMatchObject({ minIsr: 3, partitionEpoch: 1 })
  })

  it("falls back to the controller's default", () => {
    set('1')
    cluster.runOrThrow({
      type: 'replaceTopicConfig',
      topic: 'orders',
      configs: [],
      validateOnly: false,
    })
    expect(cluster.partition).toMatchObject({ minIsr: 2 })
  })
})
