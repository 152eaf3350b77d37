/** Faults and operator actions injected into a simulated cluster. */

import type { SeededRandom } from '@naru/fakes'
import { baselineLevel } from '@naru/metadata'
import { upgradeTypes } from '@naru/model'
import type { ClusterNode } from './cluster-node.ts'
import type { SimulatedCluster } from './simulated-cluster.ts'
import { newerVersion, nextLevel, olderVersion } from './software-versions.ts'

export type Fault = (cluster: SimulatedCluster, random: SeededRandom) => void

function kill(cluster: SimulatedCluster, random: SeededRandom): void {
  cluster.kill(random.pick(cluster.nodes), { isPowerLost: false })
}

function killLeader(cluster: SimulatedCluster): void {
  const { leader } = cluster
  if (leader !== undefined) cluster.kill(leader.node, { isPowerLost: false })
}

function losePower(cluster: SimulatedCluster, random: SeededRandom): void {
  cluster.kill(random.pick(cluster.nodes), { isPowerLost: true })
}

/** Simultaneous power loss on most or all nodes. */
function loseClusterPower(cluster: SimulatedCluster, random: SeededRandom): void {
  if (random.chance(0.7)) return
  for (const node of cluster.nodes)
    if (random.chance(0.8)) cluster.kill(node, { isPowerLost: true })
}

function stop(cluster: SimulatedCluster, random: SeededRandom): void {
  random.pick(cluster.nodes).stop()
}

/** Sends SIGSTOP, then SIGCONT after a random delay. */
function freeze(cluster: SimulatedCluster, random: SeededRandom): void {
  const { host } =
    cluster.leader !== undefined && random.chance(0.4)
      ? cluster.leader.node
      : random.pick(cluster.nodes)
  cluster.network.stop(host)
  cluster.clock.setTimer(random.pick([30, 500, 3_000, 8_000]), () => cluster.network.resume(host))
}

function blockRandomLink(cluster: SimulatedCluster, random: SeededRandom): void {
  const a = random.pick(cluster.nodes)
  const b = random.pick(cluster.nodes)
  if (a !== b) cluster.network.block(a.host, b.host)
}

/** Partitions the network into two random groups. */
function partitionNetwork(cluster: SimulatedCluster, random: SeededRandom): void {
  const side = new Set(cluster.nodes.filter(() => random.chance(0.5)))
  for (const a of cluster.nodes) {
    for (const b of cluster.nodes)
      if (side.has(a) !== side.has(b)) cluster.network.block(a.host, b.host)
  }
}

function isolateLeader(cluster: SimulatedCluster): void {
  const leader = cluster.leader?.node
  for (const { host } of cluster.nodes) {
    if (leader !== undefined && host !== leader.host) cluster.network.partition(leader.host, host)
  }
}

function heal(cluster: SimulatedCluster): void {
  cluster.network.healAll()
}

/**
 * Corrupts an acknowledged entry at or near the end of a replica's log, and sometimes kills the
 * leader shortly afterwards.
 */
function corruptLog(cluster: SimulatedCluster, random: SeededRandom): void {
  const node = random.pick(cluster.nodes)
  if (node.incarnation === undefined || !cluster.canTolerateDataLoss) return
  cluster.kill(node, { isPowerLost: random.chance(0.5) })
  node.disk.corrupt(random.pick([0, 0, 1, 5, 30]))
  cluster.start(node)
  const { leader } = cluster
  if (leader === undefined || random.chance(0.5)) return
  cluster.clock.setTimer(random.below(400), () => {
    const isFaultPhase = cluster.clock.monotonic() < cluster.options.faultPhaseMs
    if (isFaultPhase && leader.node.incarnation === leader)
      cluster.kill(leader.node, { isPowerLost: false })
  })
}

/** Gives a node an empty disk, which makes it a new, non-voting replica. */
function replaceDisk(cluster: SimulatedCluster, random: SeededRandom): void {
  const node = random.pick(cluster.nodes)
  if (node.incarnation === undefined || !cluster.canTolerateDataLoss || cluster.replaced.size > 2)
    return
  cluster.replaceDisk(node)
  if (random.chance(0.7)) cluster.start(node)
}

/** Replaces a node's still-empty disk during quorum bootstrap. */
function replaceEmptyDisk(cluster: SimulatedCluster, random: SeededRandom): void {
  const node = random.pick(cluster.nodes)
  const { disk, incarnation, id } = node
  const isNew = disk.lastIndex === 0n && incarnation !== undefined && id <= cluster.options.voters
  // The bootstrap node's disk defines the quorum; the loss of one other disk is tolerated.
  if (!isNew || id === 1 || cluster.options.voters < 3 || cluster.replaced.size > 0) return
  cluster.replaceDisk(node)
  cluster.start(node)
}

/** Replaces voters by hand, which races with their automatic replacement. */
function replaceLostVoters(cluster: SimulatedCluster, random: SeededRandom): void {
  const voters = cluster.leader?.view?.last?.voters ?? []
  for (const [lostReplica, { disk }] of cluster.replaced) {
    if (voters.includes(lostReplica)) cluster.changeQuorum('remove', lostReplica, random)
    else if (!voters.includes(disk.key) && !cluster.replaced.has(disk.key)) {
      cluster.changeQuorum('add', disk.key, random)
    }
  }
}

/** Removes for good a voter whose disk was replaced, which races with its automatic replacement. */
function dismissLostVoter(cluster: SimulatedCluster, random: SeededRandom): void {
  for (const lostReplica of cluster.replaced.keys()) {
    if (random.chance(0.3)) cluster.changeQuorum('remove', lostReplica, random)
  }
}

/** Removes a random voter or promotes a random observer. */
function changeVoter(cluster: SimulatedCluster, random: SeededRandom): void {
  const voters = cluster.leader?.view?.last?.voters ?? []
  const node = random.pick(cluster.nodes)
  const { key } = node.disk
  if (node.incarnation === undefined) return
  if (!voters.includes(key)) cluster.changeQuorum('add', key, random)
  else if (voters.length > 3 || (cluster.canTolerateDataLoss && voters.length > 2)) {
    cluster.changeQuorum('remove', key, random)
  }
}

function transferLeadership(cluster: SimulatedCluster, random: SeededRandom): void {
  const node: ClusterNode = random.pick(cluster.nodes)
  cluster.changeQuorum('transfer', node.disk.key, random)
}

/** Unregisters a broker. A fenced broker that is still running registers again. */
function unregister(cluster: SimulatedCluster, random: SeededRandom): void {
  const nodeId = random.pick(cluster.nodes).id
  cluster.expectedVoters.onRequest('unregister', nodeId)
  cluster.submit({ type: 'unregisterBroker', nodeId }, random)
}

/** Upgrades or downgrades a feature level, which requires support from every broker. */
function changeFeatureLevel(cluster: SimulatedCluster, random: SeededRandom): void {
  const { upgrade, 'safe-downgrade': safeDowngrade } = upgradeTypes
  const [name, level, upgradeType] = random.pick([
    ['metadata.version', 30, upgrade],
    ['metadata.version', 31, upgrade],
    ['metadata.version', 28, safeDowngrade],
    ['naru.version', nextLevel, upgrade],
    ['naru.version', baselineLevel, safeDowngrade],
  ] as const)
  const updates = [{ name, level, upgradeType }]
  cluster.submit({ type: 'updateFeatures', updates, validateOnly: false }, random)
}

/**
 * Upgrades or downgrades a broker's software. Registration is rejected if that version does not
 * support the finalized feature levels.
 */
function changeSoftwareVersion(cluster: SimulatedCluster, random: SeededRandom): void {
  const node = random.pick(cluster.nodes)
  node.softwareVersion = random.pick([newerVersion, newerVersion, olderVersion])
  node.stop()
}

export const faults: readonly Fault[] = [
  kill,
  killLeader,
  losePower,
  loseClusterPower,
  stop,
  freeze,
  blockRandomLink,
  partitionNetwork,
  isolateLeader,
  heal,
  replaceLostVoters,
  transferLeadership,
  changeFeatureLevel,
  changeSoftwareVersion,
  unregister,
]

/** Transient faults that lose no written data. */
export const transientFaults: readonly Fault[] = [
  kill,
  killLeader,
  stop,
  freeze,
  blockRandomLink,
  partitionNetwork,
  isolateLeader,
  heal,
  transferLeadership,
]

/** Faults that lose unflushed data. */
export const powerLosses: readonly Fault[] = [losePower, loseClusterPower]

/**
 * Faults that lose durable data. Not combined with random voter changes, which could leave the
 * surviving replicas without a majority.
 */
export const dataLossFaults: readonly Fault[] = [
  corruptLog,
  replaceDisk,
  replaceEmptyDisk,
  dismissLostVoter,
]
export const voterChanges: readonly Fault[] = [changeVoter]
