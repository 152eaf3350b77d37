/**
 * Raft replicas on a network with message loss, duplication, delays and partitions, and clients
 * that propose and read. Rule R3 is in docs/internals/REPLICATION.md.
 */

import { EventQueue, SeededRandom } from '@naru/fakes'
import { type Entry, type Message, majority, type ReplicaKey } from '@naru/raft'
import { checkInvariant, RaftOracle } from './raft-oracle.ts'
import {
  electionBaseMs,
  heartbeatMs,
  type ReplicaEnvironment,
  SimulatedReplica,
} from './simulated-replica.ts'

/** Fault rates derived from the seed, per message or per write. */
export interface Faults {
  readonly loss: number
  readonly duplication: number
  readonly maxDelayMs: number
  readonly slowDisk: number
}

export class RaftCluster implements ReplicaEnvironment {
  readonly queue = new EventQueue()
  readonly oracle = new RaftOracle()
  readonly random: SeededRandom
  readonly replicas = new Map<ReplicaKey, SimulatedReplica>()
  readonly contacts: ReplicaKey[] = []
  readonly #network: SeededRandom
  readonly #disks: SeededRandom
  faults: Faults
  /** Blocked links, as `from>to`. */
  readonly blockedLinks = new Set<string>()
  readonly #proposed = new Map<string, { index: bigint; term: bigint }>()
  readonly #acknowledged = new Map<string, bigint>()
  readonly #reads = new Map<number, bigint>()
  #serial = 0

  constructor(seed: number, size: number, faults: Faults) {
    this.random = new SeededRandom(seed)
    this.#network = this.random.split()
    this.#disks = this.random.split()
    this.faults = faults
    const voters = Array.from({ length: size }, (_, position) => `${position + 1}/a`)
    this.contacts.push(...voters)
    for (const key of voters) {
      const replica = this.#add(key)
      const entry: Entry = { index: 1n, term: 1n, kind: 'voters', voters }
      replica.disk.write({
        hardState: { term: 1n, vote: undefined },
        reset: undefined,
        entries: [entry],
      })
    }
    for (const replica of this.replicas.values()) replica.start()
  }

  get running(): SimulatedReplica[] {
    return [...this.replicas.values()].filter(({ raft }) => raft !== undefined)
  }

  /** The running leader with the highest term, if any. */
  get leader(): SimulatedReplica | undefined {
    const leaders = this.running.filter(({ raft }) => raft?.role === 'leader')
    return leaders.sort((a, b) => Number((b.raft?.term ?? 0n) - (a.raft?.term ?? 0n)))[0]
  }

  get acknowledgedCount(): number {
    return this.#acknowledged.size
  }

  /** Starts a new, non-voting replica with an empty disk at the lost replica's address. */
  replace(lostReplica: ReplicaKey, replacement: ReplicaKey): void {
    const index = this.contacts.indexOf(lostReplica)
    if (index >= 0) this.contacts[index] = replacement
    this.#add(replacement).start()
  }

  send(message: Message): void {
    const { loss, duplication, maxDelayMs } = this.faults
    if (this.#network.chance(loss)) return
    const copies = this.#network.chance(duplication) ? 2 : 1
    for (let copy = 0; copy < copies; copy++) {
      const isLate = this.#network.chance(0.02)
      const delayMs = 0.2 + (this.#network.below(1_000) / 1_000) * (isLate ? 40 : 1) * maxDelayMs
      this.queue.schedule(delayMs, () => {
        if (this.blockedLinks.has(`${message.from}>${message.to}`)) return
        this.replicas.get(message.to)?.receive(message)
      })
    }
  }

  diskLatencyMs(): number {
    if (this.#disks.chance(this.faults.slowDisk)) return this.#disks.below(400)
    return 0.1 + this.#disks.below(20) / 10
  }

  diskOf(replica: ReplicaKey) {
    return this.replicas.get(replica)?.disk
  }

  /** Proposes one entry to a replica, which may reject it. */
  propose(replica: SimulatedReplica): void {
    const payload = `p${this.#serial++}`
    const result = replica.raft?.propose([{ kind: 'data', payload: Buffer.from(payload) }])
    if (typeof result === 'object') this.#proposed.set(payload, result)
    replica.pump()
  }

  read(replica: SimulatedReplica): void {
    const id = this.#serial++
    if (replica.raft?.read(id) !== undefined) return
    this.#reads.set(id, this.#lastAcknowledged())
    replica.pump()
  }

  onApplied(_: ReplicaKey, entry: Entry): void {
    if (entry.kind !== 'data') return
    const payload = entry.payload.toString()
    const proposal = this.#proposed.get(payload)
    // A proposal is acknowledged only if applied at the index and term that its leader assigned.
    if (proposal?.index === entry.index && proposal.term === entry.term) {
      this.#acknowledged.set(payload, entry.index)
    }
  }

  /** A read must observe every write that was acknowledged before the read began. */
  onRead(id: number, index: bigint): void {
    const minIndex = this.#reads.get(id) ?? 0n
    checkInvariant(
      index >= minIndex,
      'reads are linearizable',
      () => `read ${id} returned index ${index}, expected >= ${minIndex}`,
    )
  }

  /** Checks that every acknowledged proposal is committed exactly once, at its index. */
  audit(): void {
    for (const [payload, index] of this.#acknowledged) {
      checkInvariant(
        this.oracle.payloadAt(index) === payload,
        'acknowledged proposals are durable',
        () => `${payload} at ${index}`,
      )
    }
    const payloads = this.oracle.payloads()
    checkInvariant(
      new Set(payloads).size === payloads.length,
      'proposals commit once',
      () => 'duplicate payload',
    )
  }

  /** A leader that loses contact with a majority must step down in bounded time (R3). */
  checkQuorums(): void {
    const limitMs = 2 * electionBaseMs + heartbeatMs
    for (const { key, raft, lastContactMs, stableSinceMs } of this.running) {
      if (raft?.role !== 'leader' || this.queue.nowMs - stableSinceMs < limitMs) continue
      const { voters } = raft
      const alive = voters.filter(
        (voter) => voter === key || this.queue.nowMs - (lastContactMs.get(voter) ?? 0) < limitMs,
      )
      checkInvariant(
        alive.length >= majority(voters.length),
        'leader without a quorum steps down',
        () => `leader ${key} of term ${raft.term} is in contact only with ${alive.join(',')}`,
      )
    }
  }

  #lastAcknowledged(): bigint {
    let last = 0n
    for (const index of this.#acknowledged.values()) if (index > last) last = index
    return last
  }

  #add(key: ReplicaKey): SimulatedReplica {
    const replica = new SimulatedReplica(key, this)
    this.replicas.set(key, replica)
    return replica
  }
}
