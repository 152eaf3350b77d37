/**
 * The fault-free phase: all replicas must join the ISR within a bounded time, and all records must
 * be committed.
 */
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { ModelMachine } from './model-machine.ts'
import type { PartitionCluster } from './partition-cluster.ts'
import {
  acknowledge,
  applyMetadata,
  confirmDeletion,
  electUncleanly,
  processesOf,
  propose,
  push,
  startAndRegister,
  subscribe,
  unfence,
} from './partition-faults.ts'
import type { PartitionReplica } from './partition-replica.ts'

const loadedRounds = 30
const idleRounds = 6

/**
 * Optionally runs with one machine down, then with all. Replicas must join the ISR under continuous
 * writes, and be identical once writes stop.
 */
export function checkConvergence(cluster: PartitionCluster): void {
  for (const process of processesOf(cluster)) {
    for (const stream of [...process.streams.values()]) cluster.breakStream(stream)
  }
  for (const leader of cluster.leaders) leader.timeOutProposal()
  if (cluster.random.chance(0.3))
    runWithout(cluster, cluster.random.pick([...cluster.machines.values()]))
  for (let round = 0; round < loadedRounds && !(round > 5 && isFullyReplicated(cluster)); round++) {
    runRound(cluster, true)
  }
  checkInvariant(isFullyReplicated(cluster), 'progress under load', () => describe(cluster))
  for (let round = 0; round < idleRounds; round++) runRound(cluster, false)
  checkInvariant(isFullyReplicated(cluster) && areReplicasEqual(cluster), 'progress', () =>
    describe(cluster),
  )
}

/** While the ISR meets minIsr, the high watermark must not wait for a machine that is down. */
function runWithout(cluster: PartitionCluster, absent: ModelMachine): void {
  cluster.terminate(absent, (machine) => machine.kill())
  cluster.controller.fence(absent.nodeId)
  for (let round = 0; round < 2 * idleRounds; round++) runRound(cluster, false, absent)
  const { leader, isr, minIsr } = cluster.controller.partition
  if (leader === -1 || isr.length < minIsr) return
  const replica = cluster.machines.get(leader)?.process?.replica
  checkInvariant(
    replica?.highWatermark === replica?.log.endOffset,
    'progress with one broker down',
    () => `${describe(cluster)}, without ${absent.nodeId}`,
  )
}

function runRound(cluster: PartitionCluster, isLoaded: boolean, absent?: ModelMachine): void {
  cluster.nowMs += 5
  for (const machine of cluster.machines.values()) {
    if (machine === absent) continue
    startAndRegister(cluster, machine)
    deliverAll(cluster)
    unfence(cluster, machine)
    confirmDeletion(cluster, machine)
  }
  for (const process of processesOf(cluster))
    applyMetadata(cluster, process, Number.POSITIVE_INFINITY)
  electIfLeaderless(cluster)
  for (const process of processesOf(cluster)) {
    if (process.replica?.needsSubscription) subscribe(cluster, process)
    deliverAll(cluster)
  }
  const leader = cluster.leaders.find(
    ({ nodeId }) => nodeId === cluster.controller.partition.leader,
  )
  if (leader !== undefined) replicate(cluster, leader, isLoaded)
  cluster.check()
}

/** Replicates so that, under load, out-of-sync replicas always lag slightly. */
function replicate(cluster: PartitionCluster, leader: PartitionReplica, isLoaded: boolean): void {
  const isInSync = (nodeId: number) => leader.leader?.isr.members.includes(nodeId) === true
  if (isLoaded) leader.produce(1)
  pushAll(cluster, leader, (nodeId) => !isInSync(nodeId))
  const delayed = cluster.messages
  cluster.messages = []
  if (isLoaded) leader.produce(1)
  pushAll(cluster, leader, isInSync)
  settle(cluster, leader)
  cluster.messages = delayed
  settle(cluster, leader)
  leader.tick()
  propose(cluster, leader)
  deliverAll(cluster)
}

function pushAll(
  cluster: PartitionCluster,
  leader: PartitionReplica,
  isSelected: (nodeId: number) => boolean,
): void {
  for (const subscriber of leader.subscribers) {
    if (!isSelected(subscriber.progress.nodeId)) continue
    push(cluster, leader, subscriber, { from: subscriber.sentTo, count: 1_000 })
  }
}

function settle(cluster: PartitionCluster, leader: PartitionReplica): void {
  deliverAll(cluster)
  for (const { log } of cluster.running) log.flush()
  leader.onLogAdvanced()
  for (const process of processesOf(cluster)) {
    if (process.replica?.follower?.isAccepted) acknowledge(cluster, process)
  }
  deliverAll(cluster)
}

function deliverAll(cluster: PartitionCluster): void {
  for (let message = cluster.messages.shift(); message; message = cluster.messages.shift()) {
    cluster.deliver(message)
  }
}

/**
 * Elects uncleanly if the partition is leaderless, which is legal only with an empty ISR and ELR.
 */
function electIfLeaderless(cluster: PartitionCluster): void {
  const { leader, isr, elr, replicas } = cluster.controller.partition
  if (leader !== -1) return
  const running = cluster.running.map(({ nodeId }) => nodeId)
  if (!replicas.every((id) => running.includes(id))) return
  checkInvariant(isr.length + elr.length === 0, 'an eligible replica is elected', () =>
    describe(cluster),
  )
  electUncleanly(cluster)
}

function isFullyReplicated(cluster: PartitionCluster): boolean {
  const { leader, isr, replicas, addingReplicas, removingReplicas } = cluster.controller.partition
  if (leader === -1 || addingReplicas.length + removingReplicas.length > 0) return false
  return replicas.every((id) => isr.includes(id))
}

function areReplicasEqual(cluster: PartitionCluster): boolean {
  const { leader, replicas } = cluster.controller.partition
  const end = cluster.machines.get(leader)?.log.endOffset
  return replicas.every((id) => {
    const replica = cluster.machines.get(id)?.process?.replica
    return replica?.log.endOffset === end && replica?.highWatermark === end
  })
}

function describe({ controller, machines }: PartitionCluster): string {
  const { leader, leaderEpoch, partitionEpoch, replicas, isr, elr, minIsr } = controller.partition
  const logs = [...machines.values()].map(({ nodeId, log, process }) => {
    return `${nodeId}: ${process?.replica?.highWatermark}/${log.endOffset}`
  })
  const state = { leader, leaderEpoch, partitionEpoch, replicas, isr, elr, minIsr }
  return `${JSON.stringify(state)} ${logs.join(', ')}`
}
