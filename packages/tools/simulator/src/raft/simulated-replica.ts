/**
 * A Raft core with a simulated disk and I/O delays. Only the disk survives a crash. Rule R3 is in
 * docs/internals/REPLICATION.md.
 */

import type { EventQueue, SeededRandom } from '@naru/fakes'
import {
  defaultLimits,
  type Entry,
  type Message,
  type Persist,
  Raft,
  type Ready,
  type ReplicaKey,
  type Snapshot,
} from '@naru/raft'
import { chainHash, checkInvariant, type RaftOracle } from './raft-oracle.ts'
import { SimulatedDisk } from './simulated-raft-disk.ts'

export const electionBaseMs = 600
export const heartbeatMs = 150
const chunkBytes = 6

export interface ReplicaEnvironment {
  readonly queue: EventQueue
  readonly oracle: RaftOracle
  readonly random: SeededRandom
  readonly contacts: readonly ReplicaKey[]
  /** The latency of the next write. */
  diskLatencyMs(replica: ReplicaKey): number
  send(message: Message): void
  diskOf(replica: ReplicaKey): SimulatedDisk | undefined
  /** Called when any replica applies an entry. */
  onApplied(replica: ReplicaKey, entry: Entry): void
  onRead(id: number, index: bigint): void
}

export class SimulatedReplica {
  readonly key: ReplicaKey
  readonly disk: SimulatedDisk
  raft: Raft | undefined
  /** The time of the last message from each peer, for checking R3. */
  readonly lastContactMs = new Map<ReplicaKey, number>()
  /** The time of the last role or voter change. */
  stableSinceMs = 0
  readonly #env: ReplicaEnvironment
  /** Incremented at each crash and startup, to invalidate pending callbacks. */
  #incarnation = 0
  #role: Raft['role'] | undefined
  #hash = 0
  #appliedIndex = 0n
  #commitIndex = 0n
  #leaderLog = { term: 0n, lastIndex: 0n }
  #received: Buffer[] = []
  #storedMs = 0
  #isPumpDue = false
  #armedMs = Number.POSITIVE_INFINITY

  constructor(key: ReplicaKey, env: ReplicaEnvironment) {
    this.key = key
    this.#env = env
    this.disk = new SimulatedDisk(key, env.oracle)
  }

  get appliedIndex(): bigint {
    return this.#appliedIndex
  }

  start(): void {
    const { queue, contacts, random } = this.#env
    const stored = this.disk.load()
    this.#incarnation++
    this.#hash = stored.snapshot?.hash ?? 0
    this.#appliedIndex = stored.snapshot?.index ?? 0n
    this.#commitIndex = this.#appliedIndex
    this.#received = []
    this.#isPumpDue = false
    this.#armedMs = Number.POSITIVE_INFINITY
    const limits = {
      ...defaultLimits,
      appendBytes: 200,
      inflightMessages: 3,
      uncommittedBytes: 4_000,
    }
    const self = this.key
    this.raft = new Raft(
      { self, random, electionBaseMs, heartbeatMs, contacts, trailingEntries: 3, limits },
      stored,
      queue.nowMs,
    )
    this.pump()
  }

  crash(): void {
    this.#incarnation++
    this.raft = undefined
  }

  receive(message: Message): void {
    if (this.raft === undefined) return
    this.lastContactMs.set(message.from, this.#env.queue.nowMs)
    this.raft.step(message, this.#env.queue.nowMs)
    this.pump()
  }

  /** Schedules processing of the core's output, batching inputs that arrive in the meantime. */
  pump(): void {
    // A late vote makes a leader before its role event is processed.
    if (this.raft?.role !== this.#role) this.stableSinceMs = this.#env.queue.nowMs
    this.#role = this.raft?.role
    if (this.#isPumpDue) return
    this.#isPumpDue = true
    this.#schedule(this.#env.random.below(3) / 2, () => {
      this.#isPumpDue = false
      for (let isBusy = true; isBusy;) isBusy = this.#handle((this.raft as Raft).takeReady())
      this.#check()
      this.#arm()
    })
  }

  /** Runs `action` unless the process has died by then. */
  #schedule(delayMs: number, action: () => void): void {
    const incarnation = this.#incarnation
    this.#env.queue.schedule(delayMs, () => {
      if (incarnation === this.#incarnation && this.raft !== undefined) action()
    })
  }

  /** Returns whether more output may be ready immediately. */
  #handle(ready: Ready): boolean {
    const raft = this.raft as Raft
    for (const event of ready.events) {
      if (event.type !== 'recovered') this.stableSinceMs = this.#env.queue.nowMs
      if (event.type === 'recovered') this.disk.markRecovered()
      if (event.type !== 'role' || event.role !== 'leader') continue
      const { baseIndex } = raft.log
      this.#env.oracle.recordLeader(
        this.key,
        event.term,
        (index) => raft.log.termAt(index),
        baseIndex,
      )
    }
    if (ready.persist !== undefined) this.#write(ready.persist)
    for (const message of ready.messages) {
      this.#env.oracle.checkSent(message, this.disk)
      this.#env.send(message)
    }
    for (const entry of ready.committed) this.#apply(entry)
    for (const { id, index } of ready.reads) this.#env.onRead(id, index)
    for (const request of ready.chunks) this.#sendChunk(request)
    for (const chunk of ready.received) this.#store(chunk)
    return ready.committed.length + ready.received.length + ready.chunks.length > 0
  }

  #write(persist: Persist): void {
    this.#schedule(this.#env.diskLatencyMs(this.key), () => {
      this.disk.write(persist)
      ;(this.raft as Raft).persisted(this.#env.queue.nowMs)
      this.pump()
    })
  }

  #apply(entry: Entry): void {
    checkInvariant(
      entry.index === this.#appliedIndex + 1n,
      'entries are applied in order',
      () => this.key,
    )
    this.#hash = chainHash(this.#hash, entry)
    this.#appliedIndex = entry.index
    this.#env.oracle.recordApplied(this.key, entry, this.#hash)
    this.#env.onApplied(this.key, entry)
  }

  /** Takes a snapshot at the applied index. */
  takeSnapshot(): void {
    const raft = this.raft
    const index = this.#appliedIndex
    if (raft === undefined || index <= (this.disk.snapshot?.index ?? 0n)) return
    if (index > raft.log.durableIndex) return
    const term = raft.log.termAt(index) as bigint
    const snapshot = { index, term, voters: raft.votersAt(index), hash: this.#hash }
    this.disk.install(snapshot)
    raft.snapshotTaken(snapshot)
    this.disk.compact(raft.log.baseIndex)
  }

  #sendChunk({ to, snapshot, offset }: Ready['chunks'][number]): void {
    const raft = this.raft as Raft
    if (this.disk.snapshot?.index !== snapshot.index) {
      raft.chunkUnavailable(to)
      return
    }
    const bytes = Buffer.from(`${this.disk.snapshot.hash}`.padStart(16))
    const data = bytes.subarray(offset, offset + chunkBytes)
    raft.sendChunk(to, { snapshot, offset, data, isLast: offset + data.length >= bytes.length })
  }

  /** Stores chunks sequentially, so that those of different snapshots are not reordered. */
  #store(chunk: Ready['received'][number]): void {
    const { nowMs } = this.#env.queue
    this.#storedMs = Math.max(this.#storedMs, nowMs + this.#env.diskLatencyMs(this.key))
    this.#schedule(this.#storedMs - nowMs, () => {
      const raft = this.raft as Raft
      if (chunk.offset === 0) this.#received = []
      this.#received.push(chunk.data)
      if (!chunk.isLast) raft.chunkStored(chunk, true)
      else this.#install(chunk.snapshot)
      if (this.raft !== undefined) this.pump()
    })
  }

  #install(snapshot: Snapshot): void {
    const raft = this.raft as Raft
    // Appends may have advanced past the snapshot during the transfer.
    if (snapshot.index <= raft.log.commitIndex) {
      raft.snapshotInstalled(snapshot)
      return
    }
    const hash = Number(Buffer.concat(this.#received).toString())
    this.disk.install({ ...snapshot, hash })
    this.#hash = hash
    this.#appliedIndex = snapshot.index
    raft.snapshotInstalled(snapshot)
    // Crash after the snapshot is stored but before the old log is discarded.
    if (this.#env.random.chance(0.2)) this.crash()
  }

  #check(): void {
    const raft = this.raft as Raft
    const { log, role, term, voters } = raft
    const { oracle } = this.#env
    checkInvariant(
      log.commitIndex >= this.#commitIndex,
      'commit index is monotonic',
      () => this.key,
    )
    checkInvariant(log.commitIndex <= log.lastIndex, 'commit index is in the log', () => this.key)
    if (role === 'leader') {
      const { term: leaderTerm, lastIndex } = this.#leaderLog
      const isAppendOnly = leaderTerm !== term || log.lastIndex >= lastIndex
      checkInvariant(isAppendOnly, 'a leader never truncates', () => this.key)
      this.#leaderLog = { term, lastIndex: log.lastIndex }
      if (log.commitIndex > this.#commitIndex) {
        const voterSets = [raft.votersAt(log.commitIndex), voters]
        oracle.checkLeaderCommit(log.commitIndex, voterSets, (key) => this.#env.diskOf(key), term)
      }
    }
    this.#commitIndex = log.commitIndex
  }

  #arm(): void {
    const { deadlineMs } = this.raft as Raft
    const { nowMs } = this.#env.queue
    if (deadlineMs === Number.POSITIVE_INFINITY || deadlineMs === this.#armedMs) return
    this.#armedMs = deadlineMs
    this.#schedule(deadlineMs - nowMs, () => {
      if (this.#armedMs === deadlineMs) this.#armedMs = Number.POSITIVE_INFINITY
      ;(this.raft as Raft).tick(this.#env.queue.nowMs)
      this.pump()
    })
  }
}
