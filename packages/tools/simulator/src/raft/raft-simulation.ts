/**
 * Simulates a Raft cluster: a phase of random faults, then a fault-free phase. Safety is checked at
 * every step, liveness at the end.
 */

import { SeededRandom } from '@naru/fakes'
import { majority } from '@naru/raft'
import { type Faults, RaftCluster } from './raft-cluster.ts'
import { checkInvariant } from './raft-oracle.ts'
import type { SimulatedReplica } from './simulated-replica.ts'

const faultPhaseMs = 20_000
const recoveryPhaseMs = 15_000
const stepIntervalMs = 60

type Action = (simulation: RaftSimulation) => void

class RaftSimulation {
  readonly cluster: RaftCluster
  readonly random: SeededRandom
  readonly actions: readonly Action[]
  /** Maps each replica whose disk was replaced to its replacement. */
  readonly replaced = new Map<string, string>()
  #replacedDisks = 0

  constructor(seed: number) {
    this.random = new SeededRandom(seed ^ 0x5eed)
    const size = [1, 3, 3, 3, 5][this.random.below(5)] as number
    const faults: Faults = {
      loss: this.#rate([0, 0.02, 0.1, 0.3]),
      duplication: this.#rate([0, 0.02, 0.2]),
      maxDelayMs: this.#rate([2, 10, 60]),
      slowDisk: this.#rate([0, 0.02, 0.2]),
    }
    this.cluster = new RaftCluster(seed, size, faults)
    // Each run enables a random subset, since different combinations find different bugs.
    const all = [
      crash,
      blockRandomLink,
      partitionNetwork,
      isolateLeader,
      heal,
      corruptLog,
      replaceDisk,
      restoreDisk,
      changeVoters,
      transferLeadership,
      suspectLeader,
      snapshot,
    ]
    this.actions = [restart, replaceLostVoters, ...all.filter(() => this.random.chance(0.6))]
  }

  /** Returns a random running replica. */
  randomReplica(): SimulatedReplica | undefined {
    const { running } = this.cluster
    return running[this.random.below(Math.max(1, running.length))]
  }

  nextKey(key: string): string {
    return `${key.split('/')[0]}/${String.fromCharCode(98 + this.#replacedDisks++)}`
  }

  runUntil(endMs: number, action: () => void): void {
    const { queue } = this.cluster
    let nextMs = queue.nowMs
    while (queue.nowMs < endMs) {
      if (queue.nowMs >= nextMs) {
        nextMs = queue.nowMs + stepIntervalMs * (0.5 + this.random.below(100) / 100)
        action()
        this.cluster.checkQuorums()
      }
      if (!queue.step()) queue.schedule(1, () => {})
    }
  }

  #rate(choices: readonly number[]): number {
    return choices[this.random.below(choices.length)] as number
  }
}

/** Runs one simulation; throws at the first violation. */
export async function simulateRaft(seed: number): Promise<void> {
  const simulation = new RaftSimulation(seed)
  const { cluster, random } = simulation
  simulation.runUntil(faultPhaseMs, () => {
    const target = random.chance(0.8)
      ? (cluster.leader ?? simulation.randomReplica())
      : simulation.randomReplica()
    if (target !== undefined) cluster.propose(target)
    for (const reader of cluster.running) if (random.chance(0.3)) cluster.read(reader)
    if (random.chance(0.25))
      (simulation.actions[random.below(simulation.actions.length)] as Action)(simulation)
  })
  cluster.faults = { loss: 0, duplication: 0, maxDelayMs: 2, slowDisk: 0 }
  cluster.blockedLinks.clear()
  simulation.runUntil(faultPhaseMs + recoveryPhaseMs, () => {
    for (const replica of cluster.replicas.values()) {
      if (isCurrent(simulation, replica)) startIfDown(replica)
    }
    replaceLostVoters(simulation)
    if (cluster.leader !== undefined) cluster.propose(cluster.leader)
  })
  requireProgress(simulation)
  cluster.audit()
}

function requireProgress(simulation: RaftSimulation): void {
  const { cluster } = simulation
  const { leader, queue } = cluster
  checkInvariant(leader !== undefined, 'progress', () => `no leader ${queue.nowMs} ms into the run`)
  const minAppliedIndex = (leader as SimulatedReplica).appliedIndex - 5n
  for (const replica of cluster.running) {
    checkInvariant(
      replica.appliedIndex >= minAppliedIndex,
      'progress',
      () => `${replica.key} applied ${replica.appliedIndex}, the leader ${minAppliedIndex + 5n}`,
    )
    checkInvariant(
      replica.raft?.isRecovering === false,
      'progress',
      () => `${replica.key} is recovering`,
    )
  }
}

/** False once the replica's disk has been replaced. */
function isCurrent(simulation: RaftSimulation, { key }: SimulatedReplica): boolean {
  return !simulation.replaced.has(key)
}

function startIfDown(replica: SimulatedReplica): void {
  if (replica.raft === undefined) replica.start()
}

function votersOf(simulation: RaftSimulation): readonly string[] {
  return simulation.cluster.leader?.raft?.voters ?? []
}

/** Whether all voters are running and no replica is recovering. */
function canTolerateDataLoss(simulation: RaftSimulation): boolean {
  const { replicas, running, leader } = simulation.cluster
  if (leader === undefined) return false
  const isRunning = (key: string) => replicas.get(key)?.raft !== undefined
  const voterSets = running.flatMap(({ raft }) =>
    raft === undefined ? [] : [raft.voters, raft.votersAt(raft.log.commitIndex)],
  )
  return (
    voterSets.every(
      (voters) => voters.length === 0 || (voters.length >= 3 && voters.every(isRunning)),
    ) &&
    [...replicas.values()].every(
      (replica) => !isCurrent(simulation, replica) || !replica.disk.isRecovering,
    )
  )
}

function crash(simulation: RaftSimulation): void {
  simulation.randomReplica()?.crash()
}

function restart(simulation: RaftSimulation): void {
  for (const replica of simulation.cluster.replicas.values()) {
    if (isCurrent(simulation, replica) && simulation.random.chance(0.7)) startIfDown(replica)
  }
}

function blockRandomLink(simulation: RaftSimulation): void {
  const a = simulation.randomReplica()?.key
  const b = simulation.randomReplica()?.key
  if (a !== undefined && b !== undefined && a !== b)
    simulation.cluster.blockedLinks.add(`${a}>${b}`)
}

/** Partitions the network into two random groups. */
function partitionNetwork(simulation: RaftSimulation): void {
  const keys = [...simulation.cluster.replicas.keys()]
  const side = new Set(keys.filter(() => simulation.random.chance(0.5)))
  for (const a of keys) {
    for (const b of keys)
      if (side.has(a) !== side.has(b)) simulation.cluster.blockedLinks.add(`${a}>${b}`)
  }
}

/** Isolates the leader and one random replica. The others detect this immediately. */
function isolateLeader(simulation: RaftSimulation): void {
  const { leader, queue } = simulation.cluster
  if (leader === undefined) return
  const minorityPeer = simulation.randomReplica()?.key
  const others = simulation.cluster.running.filter(
    ({ key }) => key !== leader.key && key !== minorityPeer,
  )
  for (const { key, raft } of others) {
    for (const other of [leader.key, minorityPeer]) {
      simulation.cluster.blockedLinks.add(`${key}>${other}`)
      simulation.cluster.blockedLinks.add(`${other}>${key}`)
    }
    raft?.forgetLeader(leader.key, queue.nowMs)
  }
  // Wait long enough for the old leader's entries to be superseded.
  if (simulation.random.chance(0.5))
    queue.schedule(500 + simulation.random.below(1_500), () => sendOldAppend(simulation))
}

function heal(simulation: RaftSimulation): void {
  simulation.cluster.blockedLinks.clear()
}

/**
 * Sends a rejoining replica an append of an old common entry with the current commit index. This is
 * legal, and must not make the replica commit its own later entries (Raft §5.3).
 */
function sendOldAppend(simulation: RaftSimulation): void {
  const { running, leader } = simulation.cluster
  if (leader?.raft === undefined) return
  heal(simulation)
  const { log, term } = leader.raft
  const { commitIndex } = log
  for (const { key, raft } of running) {
    // The disk may still contain entries that were overwritten in memory.
    const entry = leader.disk.entries.findLast(
      ({ index, term: entryTerm }) =>
        log.termAt(index) === entryTerm && raft?.log.termAt(index) === entryTerm,
    )
    const prevIndex = (entry?.index ?? 0n) - 1n
    const prevTerm = log.termAt(prevIndex)
    if (key === leader.key || entry === undefined || prevTerm === undefined) continue
    const append = { type: 'append', entries: [entry], prevIndex, prevTerm, commitIndex } as const
    simulation.cluster.send({ ...append, from: leader.key, to: key, term })
  }
}

/** Restarts a replica with corrupt entries, and sometimes crashes the leader shortly afterwards. */
function corruptLog(simulation: RaftSimulation): void {
  const replica = simulation.randomReplica()
  if (replica === undefined || !canTolerateDataLoss(simulation)) return
  replica.crash()
  replica.disk.corrupt(1 + simulation.random.below(8))
  replica.start()
  const { leader } = simulation.cluster
  if (leader === undefined || simulation.random.chance(0.5)) return
  simulation.cluster.queue.schedule(simulation.random.below(400), () => leader.crash())
}

/**
 * Backs up a replica and later restarts it from the backup, whatever has become of the others. With
 * fewer than three voters, or another data loss, the entries would have no other copy.
 */
function restoreDisk(simulation: RaftSimulation): void {
  const { cluster, random, replaced } = simulation
  const replica = simulation.randomReplica()
  if (replica === undefined || !canTolerateDataLoss(simulation)) return
  const restore = replica.disk.backUp()
  const voters = replica.raft?.voters.join()
  cluster.queue.schedule(random.below(4_000), () => {
    const isIntact = ({ key, disk, raft }: SimulatedReplica) =>
      replaced.has(key) || (!disk.isRecovering && (raft?.voters.join() ?? voters) === voters)
    const hasLostVoter = voters?.split(',').some((key) => replaced.has(key))
    if (hasLostVoter || replaced.has(replica.key) || cluster.queue.nowMs > faultPhaseMs) return
    if (!cluster.replicas.values().every(isIntact)) return
    replica.crash()
    restore()
    replica.start()
  })
}

/** Restarts a node with an empty disk, as a new, non-voting replica. */
function replaceDisk(simulation: RaftSimulation): void {
  const replica = simulation.randomReplica()
  if (replica === undefined || !canTolerateDataLoss(simulation) || simulation.replaced.size > 3)
    return
  if (!votersOf(simulation).includes(replica.key)) return
  replica.crash()
  const key = simulation.nextKey(replica.key)
  simulation.replaced.set(replica.key, key)
  simulation.cluster.replace(replica.key, key)
}

/** Operator action after a disk replacement: remove the old voter, then add the new one. */
function replaceLostVoters(simulation: RaftSimulation): void {
  const raft = simulation.cluster.leader?.raft
  if (raft === undefined) return
  for (const [lostReplica, replacement] of simulation.replaced) {
    if (raft.voters.includes(lostReplica)) raft.changeVoters({ remove: lostReplica })
    else if (!raft.voters.includes(replacement) && !simulation.replaced.has(replacement)) {
      raft.changeVoters({ add: replacement })
    }
  }
  simulation.cluster.leader?.pump()
}

/** Requests several random voter changes without waiting for them to commit. */
function changeVoters(simulation: RaftSimulation): void {
  for (let times = 1 + simulation.random.below(3); times > 0; times--) changeVoter(simulation)
  simulation.cluster.leader?.pump()
}

/** Removes a random voter or promotes a random observer. */
function changeVoter(simulation: RaftSimulation): void {
  const raft = simulation.cluster.leader?.raft
  const key = simulation.randomReplica()?.key
  if (raft === undefined || key === undefined) return
  if (!raft.voters.includes(key)) raft.changeVoters({ add: key })
  else if (
    raft.voters.length > 3 ||
    (canTolerateDataLoss(simulation) && majority(raft.voters.length) > 1)
  ) {
    raft.changeVoters({ remove: key })
  }
}

function transferLeadership(simulation: RaftSimulation): void {
  const key = simulation.randomReplica()?.key
  if (key !== undefined) simulation.cluster.leader?.raft?.transferLeadership(key)
}

/** Reports the leader as dead, possibly as a false positive. */
function suspectLeader(simulation: RaftSimulation): void {
  for (const { raft } of simulation.cluster.running) {
    if (raft?.leader !== undefined && simulation.random.chance(0.5)) {
      raft.forgetLeader(raft.leader, simulation.cluster.queue.nowMs)
    }
  }
}

function snapshot(simulation: RaftSimulation): void {
  simulation.randomReplica()?.takeSnapshot()
}
