/**
 * Plans partition moves. Pure and deterministic. The priorities are, in order: the replication
 * factor, racks, replicas per broker, bytes per broker, and leaders per broker. No plan puts two
 * replicas of a partition on one host.
 */

import { formatBytes, pluralize } from '@naru/base'
import { formatPartition, type TopicPartition } from '@naru/client'
import { byPartition } from '@naru/client/internal'
import { countHosts } from '@naru/model'
import { ScalingError } from '../scaling-error.ts'
import { balanceBytes } from './balance-bytes.ts'
import { balanceCounts } from './balance-counts.ts'
import {
  type ClusterLoad,
  fits,
  isCopy,
  isOnline,
  Layout,
  type MoveFilter,
  type PlannedBroker,
  type PlannedPartition,
} from './layout.ts'
import { dropReplica, placeReplica, spreadAcrossRacks } from './placement.ts'

export type Goal =
  | { readonly kind: 'rebalance' }
  | { readonly kind: 'decommission'; readonly nodeIds: readonly number[] }
  | { readonly kind: 'replicationFactor'; readonly topic: string; readonly factor: number }

export interface Move extends TopicPartition {
  readonly before: readonly number[]
  /** May differ from `before` only in order, which changes the leader and copies nothing. */
  readonly after: readonly number[]
  /** The number of replicas to copy, and their total size. */
  readonly copies: number
  readonly copyBytes: number
}

export interface BrokerTotals {
  readonly replicas: number
  /** Preferred leaderships. */
  readonly leaders: number
  readonly bytes: number
}

export interface BrokerChange {
  readonly nodeId: number
  readonly rack: string | null
  readonly before: BrokerTotals
  readonly after: BrokerTotals
}

export interface Plan {
  readonly moves: readonly Move[]
  readonly brokers: readonly BrokerChange[]
}

/**
 * Throws a `ScalingError` if the goal cannot keep the replication factor or does not fit the disks.
 */
export function planMoves(cluster: ClusterLoad, goal: Goal): Plan {
  const leaving = goal.kind === 'decommission' ? goal.nodeIds : []
  const layout = new Layout({
    partitions: cluster.partitions,
    brokers: cluster.brokers.map((broker) =>
      leaving.includes(broker.nodeId)
        ? { ...broker, isEligible: false, outage: undefined }
        : broker,
    ),
  })
  const brokers = [...layout.brokers.values()]
  const before = brokers.map(totalsOf)
  if (goal.kind === 'rebalance') rebalance(layout)
  else if (goal.kind === 'decommission') decommission(layout, leaving)
  else changeReplicationFactor(layout, goal)
  if (goal.kind !== 'rebalance') checkRacks(layout)
  for (const broker of brokers) checkDiskSpace(broker)
  return {
    moves: layout.partitions.filter(isChanged).map(moveOf).sort(byPartition),
    brokers: brokers.map((broker, index) => {
      const { nodeId, rack } = broker
      return { nodeId, rack, before: before[index] as BrokerTotals, after: totalsOf(broker) }
    }),
  }
}

/** Describes the ways in which a plan makes partitions less safe. */
export function risksOf({ moves, brokers }: Plan): string[] {
  const racks = new Map(brokers.map(({ nodeId, rack }) => [nodeId, rack]))
  const spread = (replicas: readonly number[]) =>
    new Set(replicas.map((nodeId) => racks.get(nodeId)).filter(Boolean)).size
  const narrowed = moves.filter(
    ({ before, after }) => spread(after) < Math.min(spread(before), after.length),
  )
  const single = moves.filter(({ before, after }) => before.length > 1 && after.length === 1)
  return Object.entries({
    'will span fewer racks': narrowed,
    'will have no redundancy: the other replicas are deleted': single,
  })
    .filter(([, affected]) => affected.length > 0)
    .map(([risk, { length }]) => `${pluralize(length, 'partition')} ${risk}`)
}

function rebalance(layout: Layout): void {
  // The replicas of an unregistered broker are lost. They are replaced where that is possible.
  for (const partition of layout.partitions.filter(isOnline)) {
    const lost = partition.replicas.filter((nodeId) => !layout.brokers.has(nodeId))
    for (const nodeId of lost) placeReplica(layout, partition, nodeId)
  }
  spreadAcrossRacks(layout)
  balanceReplicas(layout, redirectsCopy(layout))
  if (layout.eligible.some(({ shardId }) => shardId > 0)) {
    balanceReplicas(layout, keepsShardNumbers(layout))
    balanceReplicas(layout, redirectsCopy(layout))
  }
  balanceReplicas(layout, layout.canMove)
  balanceBytes(layout, layout.canMove)
  balanceLeaders(layout, isOnline)
}

function decommission(layout: Layout, nodeIds: readonly number[]): void {
  const isLeaving = (nodeId: number) => nodeIds.includes(nodeId)
  const affected = layout.partitions.filter(({ replicas }) => replicas.some(isLeaving))
  for (const partition of largestFirst(affected)) {
    checkOnline(partition)
    for (const nodeId of partition.replicas.filter(isLeaving)) {
      if (placeReplica(layout, partition, nodeId)) continue
      const alternative = `lower the replication factor with \`naru topic set-replicas ${partition.current.topic} N\``
      throw tooFewBrokers(layout, partition, { factor: partition.replicas.length, alternative })
    }
  }
  balanceCopies(layout)
  const moved = new Set(affected)
  balanceLeaders(layout, (partition) => moved.has(partition))
}

function changeReplicationFactor(
  layout: Layout,
  { topic, factor }: Goal & { kind: 'replicationFactor' },
): void {
  const affected = layout.partitions.filter(
    ({ current, replicas }) => current.topic === topic && replicas.length !== factor,
  )
  for (const partition of largestFirst(affected)) {
    checkOnline(partition)
    while (partition.replicas.length > factor) dropReplica(layout, partition)
    while (partition.replicas.length < factor) {
      if (placeReplica(layout, partition)) continue
      throw tooFewBrokers(layout, partition, { factor, alternative: 'choose fewer replicas' })
    }
  }
  balanceCopies(layout)
}

/** Improves the balance without adding copies to the plan. */
function balanceCopies(layout: Layout): void {
  balanceReplicas(layout, redirectsCopy(layout))
  balanceBytes(layout, redirectsCopy(layout))
}

/** Allows only moves that change the destination of a planned copy. */
function redirectsCopy(layout: Layout): MoveFilter {
  return (partition, from, to) =>
    isCopy(partition, from.nodeId) && fits(partition, to) && layout.canMove(partition, from, to)
}

/** Allows only moves that mix the shard numbers of a partition no further. */
function keepsShardNumbers(layout: Layout): MoveFilter {
  return (partition, from, to) =>
    layout.canMove(partition, from, to) &&
    layout.shardMismatches(partition, to, from.nodeId) <=
      layout.shardMismatches(partition, from, from.nodeId)
}

function balanceReplicas(layout: Layout, canMove: MoveFilter): void {
  balanceCounts(layout.eligible, {
    countOf: ({ partitions }) => partitions.size,
    canMove,
    move: (partition, from, to) => layout.move(partition, from.nodeId, to.nodeId),
  })
}

function balanceLeaders(
  layout: Layout,
  isSelected: (partition: PlannedPartition) => boolean,
): void {
  balanceCounts(layout.eligible, {
    countOf: ({ leaders }) => leaders,
    canMove: (partition, from, to) =>
      partition.replicas[0] === from.nodeId &&
      to.partitions.has(partition) &&
      isSelected(partition),
    move: (partition, _, { nodeId }) =>
      layout.assign(partition, [nodeId, ...partition.replicas.filter((other) => other !== nodeId)]),
  })
}

/** Large partitions are the hardest to fit. */
function largestFirst(partitions: readonly PlannedPartition[]): PlannedPartition[] {
  return partitions.toSorted((a, b) => b.current.sizeBytes - a.current.sizeBytes)
}

function checkOnline(partition: PlannedPartition): void {
  if (isOnline(partition)) return
  const name = formatPartition(partition.current)
  throw new ScalingError(
    'PLAN_REJECTED',
    `Partition ${name} cannot be reassigned while it has no leader`,
    {
      hint: `\`naru partition why ${name}\` shows how to restore it. If its data is lost for good, delete the topic`,
    },
  )
}

/**
 * Rejects a plan that puts a new replica in the same rack as another only because the broker of an
 * emptier rack is down. A passing outage would otherwise leave the partition in fewer racks.
 */
function checkRacks(layout: Layout): void {
  const down = [...layout.brokers.values()].filter(({ outage }) => outage !== undefined)
  for (const partition of layout.partitions) {
    const { replicas, current } = partition
    for (const copy of replicas.filter((nodeId) => isCopy(partition, nodeId))) {
      const better = down.find(
        (broker) =>
          !replicas.includes(broker.nodeId) &&
          !layout.isHostTaken(partition, broker, copy) &&
          layout.rackPeers(partition, broker.nodeId, copy) < layout.rackPeers(partition, copy),
      )
      if (better === undefined) continue
      const message = `Partition ${formatPartition(current)} needs a replica in the rack of broker ${better.nodeId}, which is ${better.outage}`
      throw new ScalingError('PLAN_REJECTED', message, { hint: downHint(better) })
    }
  }
}

function downHint({ nodeId, outage }: PlannedBroker): string {
  if (outage === 'demoted')
    return `Wait until broker ${nodeId} is reinstated; \`naru cluster health\` shows why it is demoted`
  return `Start broker ${nodeId}. If it is lost for good, decommission it too`
}

function checkDiskSpace({ nodeId, incomingBytes, freeBytes }: PlannedBroker): void {
  if (incomingBytes <= freeBytes) return
  const message = `Broker ${nodeId} would receive ${formatBytes(incomingBytes)}, but has room for ${formatBytes(freeBytes)}`
  throw new ScalingError('PLAN_REJECTED', message, {
    hint: 'Add disk space or brokers, or lower the retention of large topics',
  })
}

function tooFewBrokers(
  { eligible, brokers }: Layout,
  { current }: PlannedPartition,
  { factor, alternative }: { factor: number; alternative: string },
): ScalingError {
  const hosts = countHosts(eligible)
  const unit = hosts < eligible.length ? 'host' : 'broker'
  const message = `Partition ${formatPartition(current)} needs ${pluralize(factor, 'replica')}, but only ${pluralize(hosts, unit)} can receive replicas`
  const down = [...brokers.values()].filter(({ outage }) => outage !== undefined)
  const isTemporary = down[0] !== undefined && countHosts([...eligible, ...down]) >= factor
  return new ScalingError('PLAN_REJECTED', message, {
    hint: isTemporary ? downHint(down[0] as PlannedBroker) : `Add a ${unit}, or ${alternative}`,
  })
}

function isChanged({ current, replicas }: PlannedPartition): boolean {
  return replicas.join() !== current.replicas.join()
}

function moveOf(planned: PlannedPartition): Move {
  const { topic, partition, replicas: before, sizeBytes } = planned.current
  const copies = planned.replicas.filter((nodeId) => isCopy(planned, nodeId)).length
  return {
    topic,
    partition,
    before,
    after: planned.replicas,
    copies,
    copyBytes: copies * sizeBytes,
  }
}

function totalsOf({ partitions, leaders, bytes }: PlannedBroker): BrokerTotals {
  return { replicas: partitions.size, leaders, bytes }
}
