/**
 * Partition and broker invariants, checked after every committed metadata change. Rule D19 is in
 * docs/internals/REPLICATION.md.
 */
import {
  awaitsAllReplicas,
  configKey,
  type MetadataImage,
  type MetadataRecord,
  type PartitionImage,
  uncleanElectionKey,
} from '@naru/metadata'
import { resourceTypes } from '@naru/model'
import { checkInvariant } from '../raft/raft-oracle.ts'

export interface CommittedChange {
  readonly index: bigint
  readonly before: MetadataImage
  readonly after: MetadataImage
  readonly records: readonly MetadataRecord[]
}

export class PartitionInvariants {
  /** Leaders by topic id, partition and leader epoch. */
  readonly #leaders = new Map<string, number>()
  readonly #brokerEpochs = new Set<bigint>()

  check(change: CommittedChange): void {
    const { before, after, records } = change
    for (const record of records) if (record.type === 'broker') this.#checkBroker(change, record)
    for (const topic of after.topics.values()) {
      const old = before.topicsById.get(topic.topicId)
      for (const partition of topic.partitions) {
        const previous = old?.partitions[partition.partition]
        checkMembers(change, partition)
        if (previous === partition) continue
        checkHosts(change, partition)
        this.#checkLeader(partition)
        if (previous !== undefined) checkChange(change, previous, partition)
      }
    }
  }

  /** Broker epochs are unique across the cluster and increase for each broker. */
  #checkBroker({ before }: CommittedChange, record: MetadataRecord & { type: 'broker' }): void {
    const { nodeId, brokerEpoch } = record
    const old = before.brokers.get(nodeId)?.brokerEpoch ?? -1n
    const isNew = !this.#brokerEpochs.has(brokerEpoch) && brokerEpoch > old
    checkInvariant(
      isNew,
      'broker epochs increase',
      () => `broker ${nodeId}: ${brokerEpoch} after ${old}`,
    )
    this.#brokerEpochs.add(brokerEpoch)
  }

  #checkLeader(partition: PartitionImage): void {
    const { topicId, leader, leaderEpoch } = partition
    const key = `${topicId}-${partition.partition}@${leaderEpoch}`
    const existing = this.#leaders.get(key) ?? leader
    checkInvariant(
      existing === leader,
      'one leader per epoch',
      () => `${key}: ${existing} and ${leader}`,
    )
    this.#leaders.set(key, leader)
  }
}

function describe({ topicId, partition, ...state }: PartitionImage): string {
  const { leader, isr, elr, replicas, minIsr } = state
  return `${topicId}-${partition} ${JSON.stringify({ leader, isr, elr, replicas, minIsr })}`
}

function checkMembers({ index, after }: CommittedChange, partition: PartitionImage): void {
  const { leader, isr, elr, lastKnownElr, replicas, minIsr } = partition
  const detail = () => `at ${index}: ${describe(partition)}`
  checkInvariant(leader === -1 || isr.includes(leader), 'leader is in the ISR', detail)
  const isUnfenced = (id: number) => after.brokers.get(id)?.isFenced === false
  checkInvariant(isr.every(isUnfenced), 'ISR has no fenced brokers', detail)
  const members = [...isr, ...elr, ...lastKnownElr]
  checkInvariant(
    members.every((id) => replicas.includes(id)),
    'ISR and ELR are subsets of the replicas',
    detail,
  )
  checkInvariant(!elr.some((id) => isr.includes(id)), 'ELR and ISR are disjoint', detail)
  checkInvariant(
    isr.length < minIsr || elr.length === 0,
    'ELR is empty when the ISR meets min ISR',
    detail,
  )
}

/** Two replicas share a host only while one moves to the other, and never both are eligible. */
function checkHosts({ index, after }: CommittedChange, partition: PartitionImage): void {
  const { replicas, addingReplicas, removingReplicas, isr, elr } = partition
  const detail = () => `at ${index}: ${describe(partition)}`
  const areApart = (ids: readonly number[]) =>
    new Set(ids.map((id) => after.brokers.get(id)?.hostId ?? id)).size === ids.length
  const without = (excluded: readonly number[]) => replicas.filter((id) => !excluded.includes(id))
  checkInvariant(
    areApart(without(addingReplicas)) && areApart(without(removingReplicas)),
    'replicas are on different hosts',
    detail,
  )
  checkInvariant(areApart([...isr, ...elr]), 'ISR and ELR are on different hosts', detail)
}

function checkChange(
  { index, before, after, records }: CommittedChange,
  old: PartitionImage,
  current: PartitionImage,
): void {
  const detail = () => `at ${index}: ${describe(old)} became ${describe(current)}`
  const { leaderEpoch, partitionEpoch } = current
  const isMonotonic = leaderEpoch >= old.leaderEpoch && partitionEpoch >= old.partitionEpoch
  checkInvariant(isMonotonic, 'leader and partition epochs are monotonic', detail)
  const isEpochBumped = leaderEpoch === old.leaderEpoch || partitionEpoch > old.partitionEpoch
  checkInvariant(isEpochBumped, 'leader epoch bump also bumps the partition epoch', detail)
  checkElection({ index, before, after, records }, old, current)
  const hasRemovedReplicas = old.replicas.some((id) => !current.replicas.includes(id))
  const hadMinIsr = old.isr.length >= old.minIsr
  const preservesMinIsr = !hasRemovedReplicas || !hadMinIsr || current.isr.length >= current.minIsr
  checkInvariant(preservesMinIsr, 'reassignment preserves min ISR', detail)
  const addedReplicas = old.addingReplicas.filter((id) => current.replicas.includes(id))
  const isAddingOrInIsr = (id: number) =>
    current.addingReplicas.includes(id) || current.isr.includes(id)
  checkInvariant(
    addedReplicas.every(isAddingOrInIsr),
    'reassignment completes with adding replicas in the ISR',
    detail,
  )
}

/** A replica outside the ISR and ELR may lead only after a permitted, recorded unclean election. */
function checkElection(
  { index, before, after, records }: CommittedChange,
  old: PartitionImage,
  current: PartitionImage,
): void {
  const { topicId, partition, leader } = current
  const unclean = records.find(
    (record) =>
      record.type === 'uncleanElection' &&
      record.topicId === topicId &&
      record.partition === partition,
  )
  const detail = () => `at ${index}: ${describe(old)} became ${describe(current)}`
  if (unclean === undefined) {
    // An ISR expansion can complete a reassignment, which may then elect a newly added member.
    const cause = records[0]?.type === 'change' ? records[0].cause : ''
    const wasEligible = [...old.isr, ...old.elr].includes(leader) || cause === 'alterPartition'
    checkInvariant(
      leader === -1 || leader === old.leader || wasEligible,
      'leader is elected from the ISR or ELR',
      detail,
    )
  } else if (unclean.type === 'uncleanElection' && !unclean.isManual) {
    const name = after.topicsById.get(topicId)?.name
    const settingOf = (type: number, resource: string) =>
      before.configs.get(configKey(type, resource))?.get(uncleanElectionKey)
    const { topic, broker } = resourceTypes
    const setting = settingOf(topic, name ?? '') ?? settingOf(broker, '')
    // Rule D19. The replica invariants check that such an election loses nothing.
    const isAllowed = setting === 'true' || awaitsAllReplicas(old)
    checkInvariant(isAllowed, 'unclean election happens only if enabled', detail)
  }
}
