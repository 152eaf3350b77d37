import { replayWithEvents } from '@naru/metadata'
import { directoryOfBroker, TestCluster } from '@naru/metadata/testing'
import { beforeEach, describe, expect, it } from 'vitest'
import { PartitionChangeTracker } from './partition-change-tracker.ts'
import { explainPartition } from './partition-explanation.ts'

let cluster: TestCluster
let changeTracker: PartitionChangeTracker
let allowsUnclean: boolean
beforeEach(() => {
  cluster = new TestCluster(1, 2, 3, 4)
  changeTracker = new PartitionChangeTracker()
  allowsUnclean = false
})

function explain() {
  const { image, partition } = cluster
  const lastChanges = changeTracker.of(partition.topicId, partition.partition)
  return explainPartition(image, { topic: 'orders', partition, allowsUnclean }, lastChanges)
}

/** Applies a change and records its events in the tracker. */
function recordChange(change: () => void): void {
  const before = structuredClone(cluster.image)
  change()
  changeTracker.record(replayWithEvents(before, cluster.records))
}

const text = () => explain().sentences.join('\n')
const reasonOf = (id: number) => explain().replicas.find(({ nodeId }) => nodeId === id)?.reason

describe('the leader', () => {
  it('is the preferred leader', () => {
    cluster.topic([1, 2, 3])
    expect(explain().sentences).toEqual([
      'Broker 1 is the leader and the preferred replica (first of 1, 2, 3).',
      'All 3 replicas are in sync; acks=all writes require 2.',
    ])
    expect(explain().replicas.map(({ state }) => state)).toEqual(['leader', 'inSync', 'inSync'])
  })

  it('is another replica because the preferred leader is fenced', () => {
    cluster.topic([1, 2, 3])
    recordChange(() => cluster.fence(1))
    expect(text()).toContain(
      'Broker 2 is the leader instead of the preferred leader 1, which is out of sync',
    )
    expect(reasonOf(1)).toMatch(/^out of sync; its broker is fenced/)
    expect(text()).toContain(
      'The last election changed the leader from 1 to 2 in epoch 1 (a broker session timed out).',
    )
    expect(text()).toContain('last changed when broker 1 left (a broker session timed out')
  })

  it('is another replica although the preferred leader is eligible', () => {
    cluster.topic([1, 2, 3])
    cluster.fence(1)
    cluster.unfence(1)
    expect(reasonOf(1)).toBe('out of sync; it has not caught up with the leader')
    expect(text()).toContain('the preferred leader 1, which is out of sync; it has not caught up')
    recordChange(() => cluster.propose([1, 2, 3]))
    expect(text()).toContain('which is eligible: a preferred leader election')
    expect(text()).toContain('when broker 1 joined (requested by the leader')
  })

  it('is absent until an ELR member returns', () => {
    cluster.topic([1, 2])
    cluster.fence(1)
    cluster.fence(2)
    expect(cluster.partition).toMatchObject({ leader: -1, isr: [] })
    expect(text()).toMatch(
      /has no leader: no ELR member is available \(brokers [12], [12]\).* without data loss/,
    )
    expect(text()).toContain('0 of 2 replicas are in sync (none)')
    expect(reasonOf(1)).toMatch(/^out of sync, but has all acknowledged records \(ELR\); its brok/)
  })

  const loseUnflushedData = () => {
    cluster.topic([1, 2], { 'naru.flush': 'async' })
    cluster.fence(1, 2)
    for (const id of [1, 2]) {
      cluster.startAfter('os-crash', id)
      cluster.unfence(id)
    }
  }

  it('is absent and no replica has all acknowledged records', () => {
    loseUnflushedData()
    expect(text()).toMatch(
      /no replica is known to .* \(last known ELR: brokers? \d.*\)\. Only an unclean/,
    )
    const [lastKnown] = cluster.partition.lastKnownElr
    expect(reasonOf(lastKnown as number)).toMatch(
      /last known to have all acknowledged records; it has not caught up/,
    )
  })

  it('is absent and recovery depends on unclean.leader.election.enable', () => {
    cluster.topic([1, 2], { 'min.insync.replicas': '1' })
    cluster.fence(2, 1)
    const setting = 'unclean.leader.election.enable'
    expect(text()).toContain(`${setting} is false: broker 2 can be elected only by an operator`)
    allowsUnclean = true
    expect(text()).toContain(`${setting} is true: broker 2 can be elected once available`)
  })

  it('is absent and there is no other replica', () => {
    cluster.topic([1])
    cluster.fence(1)
    expect(text()).toContain('There is no other replica, so no unclean election could help.')
  })

  it('was elected uncleanly', () => {
    loseUnflushedData()
    const candidates = [{ ...cluster.key(1), lastEpoch: 0, logEndOffset: 0n }]
    const { topicId, partition } = cluster.partition
    const partitions = [{ topicId, partition, candidates }]
    const request = { kind: 'unclean', isManual: true, partitions } as const
    recordChange(() => void cluster.runOrThrow({ type: 'electLeaders', ...request }))
    expect(text()).toMatch(
      /leader from none to 1 in epoch \d+, uncleanly: .* \(requested by an operator/,
    )
    expect(text()).toContain('followers truncate any records beyond its log')
  })
})

it('explains an ISR below min.insync.replicas', () => {
  cluster.topic([1, 2, 3])
  cluster.fence(2)
  cluster.fence(3)
  expect(text()).toContain('1 of 3 replicas is in sync (1), but min.insync.replicas is 2')
  expect(text()).toContain('Broker 3 can still be elected without data loss (ELR)')
})

it('explains a failed log directory, a controlled shutdown and an unregistered broker', () => {
  cluster.topic([1, 2, 3, 4])
  const directories = [directoryOfBroker(2)]
  cluster.runOrThrow({ type: 'reportOfflineDirectories', ...cluster.key(2), directories })
  expect(reasonOf(2)).toBe(`out of sync; its log directory ${directoryOfBroker(2)} is offline`)
  cluster.runOrThrow({ type: 'controlledShutdown', ...cluster.key(3) })
  expect(reasonOf(3)).toMatch(/its broker is in controlled shutdown/)
  cluster.fence(4)
  cluster.runOrThrow({ type: 'unregisterBroker', nodeId: 4 })
  expect(reasonOf(4)).toMatch(/its broker is not registered$/)
})

it('explains a reassignment', () => {
  cluster.topic([1, 2])
  const { topicId, partition } = cluster.partition
  const partitions = [{ topicId, partition, replicas: [3, 2] }]
  cluster.runOrThrow({ type: 'reassignPartitions', allowReplicationFactorChange: true, partitions })
  expect(text()).toContain('in progress (adding broker 3, removing broker 1)')
  expect(reasonOf(3)).toBe('out of sync; it has not caught up with the leader; it is being added')
  expect(reasonOf(1)).toBe('leader; it will be removed once the added replicas are in sync')
})
