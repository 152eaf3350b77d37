/** Faults aimed at partition leaders, followers, log directories and hosts. */

import type { SeededRandom } from '@naru/fakes'
import type { PartitionImage } from '@naru/metadata'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import type { ReplicationCluster } from './replication-cluster.ts'
import { locationOf } from './replication-options.ts'

export type ReplicationFault = (cluster: ReplicationCluster, random: SeededRandom) => void

function killLeader(cluster: ReplicationCluster, random: SeededRandom): void {
  const leader = randomLeader(cluster, random)
  if (leader !== undefined) cluster.kill(leader, { isPowerLost: false })
}

function killLeaderAndController(cluster: ReplicationCluster, random: SeededRandom): void {
  const controller = cluster.leader?.node
  killLeader(cluster, random)
  if (controller !== undefined) cluster.kill(controller, { isPowerLost: false })
}

/** Kills three leaders in quick succession. */
function killLeadersInSequence(cluster: ReplicationCluster, random: SeededRandom): void {
  for (let index = 0; index < 3; index++) {
    cluster.clock.setTimer(index * random.pick([20, 150, 600]), () => {
      const leader = randomLeader(cluster, random)
      if (leader === undefined) return
      cluster.kill(leader, { isPowerLost: false })
      cluster.clock.setTimer(random.pick([1, 50, 300]), () => cluster.start(leader))
    })
  }
}

function killAll(cluster: ReplicationCluster, random: SeededRandom): void {
  if (random.chance(0.6)) return
  for (const node of cluster.nodes) cluster.kill(node, { isPowerLost: false })
}

function bounceOne(cluster: ReplicationCluster, random: SeededRandom): void {
  const node = random.pick(cluster.nodes)
  cluster.kill(node, { isPowerLost: false })
  cluster.start(node)
}

function stopLeader(cluster: ReplicationCluster, random: SeededRandom): void {
  randomLeader(cluster, random)?.stop()
}

function freezeLeader(cluster: ReplicationCluster, random: SeededRandom): void {
  const leader = randomLeader(cluster, random)
  if (leader === undefined) return
  cluster.network.stop(leader.host)
  const { host } = leader
  cluster.clock.setTimer(random.pick([100, 800, 2_500]), () => cluster.network.resume(host))
}

/** Blocks one or both directions between a leader and one of its followers. */
function disconnectFollower(cluster: ReplicationCluster, random: SeededRandom): void {
  const state = randomPartition(cluster, random)
  const leader = nodeOf(cluster, state?.leader)
  const other = nodeOf(cluster, random.pick(state?.replicas ?? [-1]))
  if (leader === undefined || other === undefined || leader === other) return
  if (random.chance(0.6)) cluster.network.block(other.host, leader.host)
  if (random.chance(0.6)) cluster.network.block(leader.host, other.host)
  cluster.clock.setTimer(random.pick([300, 1_500]), () =>
    cluster.network.heal(leader.host, other.host),
  )
}

/** Blocks all outbound or all inbound traffic of a partition leader. */
function isolatePartitionLeader(cluster: ReplicationCluster, random: SeededRandom): void {
  const leader = randomLeader(cluster, random)
  if (leader === undefined) return
  const isOutboundBlocked = random.chance(0.5)
  for (const { host } of cluster.nodes) {
    if (host === leader.host) continue
    if (isOutboundBlocked || random.chance(0.3)) cluster.network.block(leader.host, host)
    if (!isOutboundBlocked || random.chance(0.3)) cluster.network.block(host, leader.host)
  }
}

/** Fails all writes to a disk, which takes its log directory offline until the next restart. */
function failDisk(cluster: ReplicationCluster, random: SeededRandom): void {
  if (!canTolerateDataLoss(cluster)) return
  const node = random.chance(0.6) ? randomLeader(cluster, random) : random.pick(cluster.brokerNodes)
  if (node?.incarnation === undefined) return
  const dataDisk = random.pick(cluster.disksOf(node))
  dataDisk.isFailing = true
  cluster.diskFailures++
  cluster.clock.setTimer(random.pick([200, 1_000]), () => {
    cluster.kill(node, { isPowerLost: false })
    dataDisk.isFailing = false
  })
}

/** Fills a disk temporarily. Journal writes, deletions and syncs still succeed. */
function fillDisk(cluster: ReplicationCluster, random: SeededRandom): void {
  if (!canTolerateDataLoss(cluster)) return
  const node = random.chance(0.6) ? randomLeader(cluster, random) : random.pick(cluster.brokerNodes)
  if (node?.incarnation === undefined) return
  const dataDisk = random.pick(cluster.disksOf(node))
  dataDisk.isFull = true
  cluster.diskFailures++
  cluster.clock.setTimer(random.pick([50, 400, 1_500]), () => {
    dataDisk.isFull = false
    if (random.chance(0.5)) cluster.kill(node, { isPowerLost: false })
  })
}

/** Erases a log directory. */
function wipeDisk(cluster: ReplicationCluster, random: SeededRandom): void {
  const node = random.pick(cluster.brokerNodes)
  if (node.incarnation === undefined || !canTolerateDataLoss(cluster)) return
  cluster.wipe(node, random.pick(cluster.disksOf(node)))
  if (random.chance(0.7)) cluster.start(node)
}

/** Deletes one partition directory, often on a leader. */
function loseLog(cluster: ReplicationCluster, random: SeededRandom): void {
  const node = random.chance(0.6) ? randomLeader(cluster, random) : random.pick(cluster.brokerNodes)
  const broker = cluster.brokerOf(node?.id ?? -1)
  if (node?.incarnation === undefined || broker === undefined || !canTolerateDataLoss(cluster))
    return
  const dataDisk = random.pick(cluster.disksOf(node))
  const logs = broker.logDirectories.get(dataDisk.id)?.logs.keys() ?? []
  const names = [...logs].filter((name) => hasRedundancy(cluster, name))
  if (names.length === 0) return
  cluster.loseLog(node, dataDisk, random.pick(names))
  const isSingleRestart = random.chance(0.5)
  for (const other of isSingleRestart ? [] : cluster.nodes) {
    if (other !== node) cluster.kill(other, { isPowerLost: false })
  }
  for (const other of cluster.nodes) if (other.incarnation === undefined) cluster.start(other)
}

/**
 * Whether acknowledged records are guaranteed to be on several replicas. With minIsr 1, the replica
 * that lost its log may become the last ISR member while the others restart, and it stays electable
 * if it reports that the log may have been empty.
 */
function hasRedundancy(
  { committedMetadata, pendingMinIsrDecreases }: ReplicationCluster,
  name: string,
): boolean {
  const index = name.lastIndexOf('-')
  const topic = name.slice(0, index)
  const state = committedMetadata.image.topics.get(topic)?.partitions[Number(name.slice(index + 1))]
  return (state?.minIsr ?? 2) > 1 && !pendingMinIsrDecreases.includes(topic)
}

/** Whether every partition has a full ISR and no data loss is unreported. */
export function canTolerateDataLoss({
  committedMetadata,
  incarnations,
  nodes,
  invariants,
}: ReplicationCluster): boolean {
  if (incarnations.length < nodes.length || invariants.hasUnreportedLoss) return false
  const states = [...committedMetadata.image.topics.values()].flatMap(
    ({ partitions }) => partitions,
  )
  return states.every(({ isr, replicas, addingReplicas }) => {
    return isr.length > 1 && isr.length === replicas.length && addingReplicas.length === 0
  })
}

export function randomPartition(
  { committedMetadata }: ReplicationCluster,
  random: SeededRandom,
): PartitionImage | undefined {
  const states = [...committedMetadata.image.topics.values()].flatMap(
    ({ partitions }) => partitions,
  )
  return states[random.below(Math.max(1, states.length))]
}

function randomLeader(cluster: ReplicationCluster, random: SeededRandom): ClusterNode | undefined {
  return nodeOf(cluster, randomPartition(cluster, random)?.leader)
}

function nodeOf({ nodes }: ReplicationCluster, nodeId = -1): ClusterNode | undefined {
  return nodes.find(({ id }) => id === nodeId)
}

export const replicationFaults: readonly ReplicationFault[] = [
  killLeader,
  killLeader,
  killLeaderAndController,
  killLeadersInSequence,
  killAll,
  bounceOne,
  stopLeader,
  freezeLeader,
  disconnectFollower,
  isolatePartitionLeader,
  failDisk,
  fillDisk,
]

export const dataLosses: readonly ReplicationFault[] = [wipeDisk, loseLog, loseLog]

export function randomReplicas(
  cluster: ReplicationCluster,
  random: SeededRandom,
  count: number,
): number[] {
  const remaining = cluster.brokerNodes.map(({ id }) => id)
  const chosen: number[] = []
  while (chosen.length < Math.min(3, count) && remaining.length > 0) {
    chosen.push(...remaining.splice(random.below(remaining.length), 1))
  }
  return chosen
}

function randomHost(
  { nodes, dataOptions }: ReplicationCluster,
  random: SeededRandom,
): ClusterNode[] {
  const { hostId } = locationOf(random.pick(nodes).id, dataOptions)
  return nodes.filter(({ id }) => locationOf(id, dataOptions).hostId === hostId)
}

function crashHost(cluster: ReplicationCluster, random: SeededRandom): void {
  const durationMs = random.pick([0, 500, 2_000])
  for (const node of randomHost(cluster, random)) cluster.keepDown(node, durationMs)
}

function cutHostPower(cluster: ReplicationCluster, random: SeededRandom): void {
  for (const node of randomHost(cluster, random)) cluster.kill(node, { isPowerLost: true })
}

function stopHost(cluster: ReplicationCluster, random: SeededRandom): void {
  for (const node of randomHost(cluster, random)) node.stop()
}

/** Faults that hit all brokers (shards) of a host at once. */
export const hostFaults: readonly ReplicationFault[] = [crashHost, cutHostPower, stopHost]
