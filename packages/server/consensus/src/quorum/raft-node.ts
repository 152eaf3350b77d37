/**
 * The I/O shell of a replica, which processes each `Ready` from the Raft core. Inputs are batched
 * per event-loop tick, at most one write is in flight, and a disk error is fatal. For storage that
 * was restored from an older copy, see docs/internals/RESTORED-STORAGE.md. Rules R15 and R16 are in
 * docs/internals/REPLICATION.md.
 */
import { type Clock, crashOnAssertion, type Logger, type Random } from '@naru/base'
import {
  defaultLimits,
  type Entry,
  entryBytes,
  type Message,
  type Persist,
  Raft,
  type RaftEvent,
  type RaftLimits,
  type Ready,
  type RejectionReason,
  type ReplicaKey,
  reachedByMajority,
} from '@naru/raft'
import { DeadlineTimer } from '../deadline-timer.ts'
import { ConsensusError } from '../errors.ts'
import type { RaftStorage } from '../storage/raft-storage.ts'
import { ElectionMonitor, type SilentLeader } from './election-monitor.ts'
import type { PeerTransport } from './peer-transport.ts'
import { SnapshotExchange } from './snapshot-exchange.ts'
import type { StateMachine } from './state-machine.ts'

export interface LogLimits {
  /** Entries after which a snapshot is taken. */
  readonly snapshotEntries?: number
  /**
   * Entry bytes that trigger a snapshot, or twice the size of the last snapshot if that is larger.
   */
  readonly snapshotBytes?: number
  /**
   * Delays a snapshot that `snapshotBytes` triggers. The large entries of a failover are the
   * likeliest trigger, and encoding the state at once would prolong the failover.
   */
  readonly snapshotDelayMs?: number
  /** Entries retained before the snapshot index, for lagging followers. */
  readonly trailingEntries?: number
  /** Maximum snapshot bytes per message. */
  readonly chunkBytes?: number
  readonly limits?: RaftLimits
}

export interface RaftNodeOptions extends LogLimits {
  readonly self: ReplicaKey
  readonly storage: RaftStorage
  readonly transport: PeerTransport
  readonly stateMachine: StateMachine
  /** The result of {@link restoreSnapshot}, if the caller has run it already. */
  readonly stateBytes?: number
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly contacts: readonly ReplicaKey[]
  readonly electionBaseMs: number
  readonly heartbeatMs: number
  readonly onEvent: (event: RaftEvent) => void
  /** Called on a disk failure or invariant violation. The process must exit. */
  readonly onFatal: (error: unknown) => void
}

/** An in-flight proposal. */
export interface PendingProposal {
  readonly index: bigint
  readonly applied: Promise<void>
}

/** Recovery epochs have 31 bits, so the seconds that they count start in 2020. */
const recoveryEpochBaseMs = 1_577_836_800_000

interface Waiter {
  readonly term: bigint
  readonly resolve: () => void
  readonly reject: (error: ConsensusError) => void
}

export class RaftNode implements AsyncDisposable {
  readonly #options: RaftNodeOptions
  readonly #raft: Raft
  /** Proposals of this node by index, until they are applied or lost. */
  readonly #waiters = new Map<bigint, Waiter>()
  readonly #reads = new Map<
    number,
    { resolve: (index: bigint) => void; reject: (error: unknown) => void }
  >()
  #nextReadId = 0
  /** The pauses of this process after which a majority has yet to confirm its leadership. */
  #unconfirmedPauses = 0
  #appliedIndex: bigint
  #appliedBytes = 0
  #snapshotDueMs: number | undefined
  #isScheduled = false
  #isStopped = false
  /** Set while the core is suspended by {@link markRestored}. */
  #marking: Promise<void> | undefined
  #isPresumedRestored = false
  readonly #timer: DeadlineTimer
  readonly #monitor: ElectionMonitor
  #writing: Promise<void> = Promise.resolve()
  readonly #snapshots: SnapshotExchange
  /** Callers waiting for an index to be applied. */
  #appliedWaiters: {
    readonly index: bigint
    readonly resolve: () => void
    readonly reject: (error: ConsensusError) => void
  }[] = []

  private constructor(options: RaftNodeOptions, stateBytes: number) {
    this.#options = options
    const { self, random, contacts, electionBaseMs, heartbeatMs, storage, clock } = options
    const { trailingEntries = 1_000, limits = defaultLimits } = options
    this.#raft = new Raft(
      { self, random, contacts, electionBaseMs, heartbeatMs, trailingEntries, limits },
      storage.stored,
      clock.monotonic(),
    )
    this.#monitor = new ElectionMonitor({ ...options, raft: this.#raft })
    this.#timer = new DeadlineTimer(clock, {
      onPause: (durationMs) => {
        this.#raft.paused(durationMs)
        this.#monitor.onPause(durationMs)
        if (this.isLeader && durationMs >= electionBaseMs) void this.#confirmLeadership()
      },
      onWake: () => this.#schedule(),
    })
    this.#appliedIndex = storage.stored.snapshot?.index ?? 0n
    this.#snapshots = new SnapshotExchange({
      raft: this.#raft,
      storage,
      stateMachine: options.stateMachine,
      chunkBytes: options.chunkBytes ?? 256 << 10,
      stateBytes,
      onRestored: (index) => {
        this.#appliedIndex = index
        this.#wakeApplied()
      },
      onProgress: () => this.#schedule(),
      onError: (error) => this.#fail(error),
    })
  }

  /** Starts from the persisted state. Throws SNAPSHOT_LOST if the snapshot cannot be read. */
  static async start(options: RaftNodeOptions): Promise<RaftNode> {
    const { storage, stateMachine } = options
    const stateBytes = options.stateBytes ?? (await restoreSnapshot(storage, stateMachine))
    const node = new RaftNode(options, stateBytes)
    node.#schedule()
    return node
  }

  get raft(): Pick<
    Raft,
    | 'role'
    | 'term'
    | 'leader'
    | 'voters'
    | 'log'
    | 'progress'
    | 'isRecovering'
    | 'isAfterRollback'
    | 'votersAt'
  > {
    return this.#raft
  }

  get silentLeader(): SilentLeader | undefined {
    return this.#monitor.silentLeader
  }

  get isLeader(): boolean {
    return this.#raft.role === 'leader'
  }

  /** Whether this node leads, and a majority of the voters has responded within `withinMs`. */
  leadsMajority(withinMs: number): boolean {
    if (!this.isLeader) return false
    const { voters, progress } = this.#raft
    const { self } = this.#options
    const nowMs = this.#nowMs
    const contacts = this.#unconfirmedPauses === 0 ? progress : undefined
    const lastContactMs = reachedByMajority(voters, (voter) =>
      voter === self ? nowMs : (contacts?.get(voter)?.lastContactMs ?? Number.NEGATIVE_INFINITY),
    )
    return lastContactMs !== undefined && nowMs - lastContactMs < withinMs
  }

  get appliedIndex(): bigint {
    return this.#appliedIndex
  }

  /** The index that the leader assigns to the next proposal. */
  get nextIndex(): bigint {
    return this.#raft.log.lastIndex + 1n
  }

  /**
   * Appends an entry on the leader; otherwise throws NOT_LEADER or REFUSED. `applied` resolves once
   * the entry is applied locally, and rejects with LEADERSHIP_LOST if its outcome is unknown.
   */
  propose(payload: Buffer): PendingProposal {
    return this.#trackProposal(this.#raft.propose([{ kind: 'data', payload }]))
  }

  /** Adds or removes a voter, like `propose`. */
  changeVoters(change: { add: ReplicaKey } | { remove: ReplicaKey }): PendingProposal {
    return this.#trackProposal(this.#raft.changeVoters(change))
  }

  /** Resolves once the entry at `index` is applied locally. */
  async applied(index: bigint): Promise<void> {
    if (this.#appliedIndex >= index) return
    if (this.#isStopped) throw leadershipLostError('the node is shutting down')
    await new Promise<void>((resolve, reject) => {
      this.#appliedWaiters.push({ index, resolve, reject })
    })
  }

  /**
   * Resolves with the read index once every write acknowledged before the call is applied locally.
   */
  async readBarrier(): Promise<bigint> {
    const id = this.#nextReadId++
    const rejection = this.#raft.read(id)
    if (rejection !== undefined) throw rejectionError(rejection)
    const index = await new Promise<bigint>((resolve, reject) => {
      this.#reads.set(id, { resolve, reject })
      this.#schedule()
    })
    // A linearizable read must observe all entries up to the read index.
    await this.applied(index)
    return index
  }

  transferLeadership(target: ReplicaKey): RejectionReason | undefined {
    const rejection = this.#raft.transferLeadership(target)
    this.#schedule()
    return rejection
  }

  /**
   * Starts to recover from an older copy of the storage (R15). The replica is silent until that is
   * durable. Returns false if it is about to start already.
   */
  markRestored(): boolean {
    if (this.#marking !== undefined || this.#isStopped) return false
    const recoveryEpoch = this.#nextRecoveryEpoch()
    this.#storeRestored(recoveryEpoch, () => this.#raft.markRestored(recoveryEpoch, this.#nowMs))
    return true
  }

  /**
   * Like {@link markRestored}, but stores nothing until there is a leader. The log cannot change
   * before that, so a restart with `naru.storage.moved` can still declare this copy up to date.
   */
  presumeRestored(): void {
    this.#isPresumedRestored = true
    this.#raft.markRestored(this.#nextRecoveryEpoch(), this.#nowMs)
  }

  /** Stores what {@link presumeRestored} has presumed, if anything. */
  confirmRestored(): void {
    if (this.#isPresumedRestored) this.#storeRestored(this.#raft.recoveryEpoch)
  }

  get isPresumedRestored(): boolean {
    return this.#isPresumedRestored
  }

  receive(message: Message): void {
    if (this.#isStopped || this.#marking !== undefined) return
    const nowMs = this.#nowMs
    this.#raft.step(message, nowMs)
    this.#monitor.onMessage(message, nowMs)
    this.#raft.setTimeoutExtension(this.#monitor.extensionMs)
    this.#schedule()
  }

  /** Reports that the peer's process has exited, or very likely has (R6). */
  onPeerExit(peer: ReplicaKey): void {
    if (this.#isStopped) return
    this.#raft.forgetLeader(peer, this.#nowMs)
    this.#monitor.onPeerExit(peer)
    this.#schedule()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true
    this.#timer.cancel()
    this.#failAll('the node is shutting down')
    await this.#writing.catch(() => {})
    await this.#marking
    await this.#snapshots.stop()
  }

  get #nowMs(): number {
    return this.#timer.now()
  }

  /**
   * The responses that waited in a socket during a pause look fresh, although their senders may
   * have elected another leader since.
   */
  async #confirmLeadership(): Promise<void> {
    this.#unconfirmedPauses++
    // The read fails if this node has to step down.
    await this.readBarrier().catch(crashOnAssertion)
    this.#unconfirmedPauses--
  }

  /**
   * A recovery epoch numbers a replica's losses of data, and must rise. A restored copy has
   * forgotten its latest epochs, so the time in seconds is used, which exceeds them.
   */
  #nextRecoveryEpoch(): number {
    const seconds = Math.floor((this.#options.clock.now() - recoveryEpochBaseMs) / 1_000)
    return Math.max(this.#raft.recoveryEpoch + 1, seconds)
  }

  #storeRestored(recoveryEpoch: number, onStored?: () => void): void {
    this.#isPresumedRestored = false
    this.#marking = this.#options.storage.markRestored(recoveryEpoch).then(
      () => {
        this.#marking = undefined
        onStored?.()
        this.#schedule()
      },
      (error: unknown) => this.#fail(error),
    )
  }

  #trackProposal(result: { index: bigint; term: bigint } | RejectionReason): PendingProposal {
    if (typeof result === 'string') throw rejectionError(result)
    this.#schedule()
    const { index, term } = result
    const applied = new Promise<void>((resolve, reject) => {
      this.#waiters.set(index, { term, resolve, reject })
    })
    return { index, applied }
  }

  /** Processes all inputs of this event-loop tick in one batch. */
  #schedule(): void {
    if (this.#isScheduled || this.#isStopped) return
    this.#isScheduled = true
    this.#options.clock.setImmediate(() => {
      this.#isScheduled = false
      if (this.#isStopped || this.#marking !== undefined) return
      try {
        this.#processReady()
      } catch (error) {
        this.#fail(error)
      }
    })
  }

  #processReady(): void {
    const nowMs = this.#nowMs
    if (this.#raft.deadlineMs <= nowMs) this.#raft.tick(nowMs)
    // Once there is a leader, the broker registers and rewrites the file that reveals the copy.
    if (this.#raft.leader !== undefined) this.confirmRestored()
    if (this.#marking !== undefined) return
    // Remaining work waits for the next tick: applying thousands of entries would delay heartbeats.
    if (this.#handleReady(this.#raft.takeReady())) this.#schedule()
    this.#timer.arm(this.#raft.deadlineMs)
  }

  /** Returns whether more work may be ready immediately. */
  #handleReady(ready: Ready): boolean {
    if (ready.persist !== undefined) this.#write(ready.persist)
    for (const message of ready.messages) this.#options.transport.send(message)
    for (const message of ready.messages) this.#monitor.onSend(message)
    for (const entry of ready.committed) this.#apply(entry)
    for (const event of ready.events) this.#handleEvent(event)
    for (const { id, index } of ready.reads) this.#settleRead(id)?.resolve(index)
    for (const id of ready.failedReads) this.#settleRead(id)?.reject(rejectionError('notLeader'))
    for (const chunk of ready.chunks) this.#snapshots.send(chunk)
    for (const chunk of ready.received) this.#snapshots.store(chunk)
    this.#maybeSnapshot()
    return ready.committed.length > 0
  }

  #write(persist: Persist): void {
    this.#writing = this.#options.storage.persist(persist)
    this.#writing.then(
      () => {
        if (this.#isStopped) return
        this.#raft.persisted(this.#nowMs)
        this.#schedule()
      },
      (error: unknown) => this.#fail(error),
    )
  }

  #apply(entry: Entry): void {
    if (entry.kind === 'data') this.#options.stateMachine.apply(entry.payload, entry.index)
    this.#appliedIndex = entry.index
    this.#appliedBytes += entryBytes(entry)
    this.#wakeApplied()
    const waiter = this.#waiters.get(entry.index)
    if (waiter === undefined) return
    this.#waiters.delete(entry.index)
    if (waiter.term === entry.term) waiter.resolve()
    else waiter.reject(leadershipLostError('the entry was overwritten by another leader'))
  }

  #handleEvent(event: RaftEvent): void {
    if (event.type === 'role') this.#monitor.onRole(event, this.#nowMs)
    if (event.type === 'role' && event.role !== 'leader')
      this.#failWaiters('the leader has changed')
    if (event.type === 'recovered' && !this.#raft.isRecovering) {
      this.#options.storage.markRecovered().catch((error: unknown) => this.#fail(error))
    }
    this.#options.onEvent(event)
  }

  #wakeApplied(): void {
    const done = this.#appliedWaiters.filter(({ index }) => index <= this.#appliedIndex)
    if (done.length === 0) return
    this.#appliedWaiters = this.#appliedWaiters.filter(({ index }) => index > this.#appliedIndex)
    for (const { resolve } of done) resolve()
  }

  #settleRead(id: number) {
    const read = this.#reads.get(id)
    this.#reads.delete(id)
    return read
  }

  #failWaiters(reason: string): void {
    for (const { reject } of this.#waiters.values()) reject(leadershipLostError(reason))
    this.#waiters.clear()
    for (const { reject } of this.#reads.values()) reject(leadershipLostError(reason))
    this.#reads.clear()
  }

  #failAll(reason: string): void {
    this.#failWaiters(reason)
    for (const { reject } of this.#appliedWaiters.splice(0)) reject(leadershipLostError(reason))
  }

  #maybeSnapshot(): void {
    // A snapshot waits until its entries are durable, or the stored log would have a gap (R16).
    if (this.#appliedIndex > this.#raft.log.durableIndex) return
    const entriesSinceSnapshot = this.#appliedIndex - (this.#raft.snapshot?.index ?? 0n)
    const {
      snapshotEntries = 5_000,
      snapshotBytes = 1 << 20,
      snapshotDelayMs = 2_000,
    } = this.#options
    // Keeps the log suffix proportional to the snapshot size, because startup reads both.
    const bytes = Math.max(snapshotBytes, 2 * this.#snapshots.stateBytes)
    if (this.#appliedBytes >= bytes) this.#snapshotDueMs ??= this.#nowMs + snapshotDelayMs
    const isDue = this.#snapshotDueMs !== undefined && this.#nowMs >= this.#snapshotDueMs
    if (entriesSinceSnapshot < BigInt(snapshotEntries) && !isDue) return
    this.#appliedBytes = 0
    this.#snapshotDueMs = undefined
    this.#snapshots.take(this.#appliedIndex)
  }

  #fail(error: unknown): void {
    if (this.#isStopped) return
    this.#isStopped = true
    this.#timer.cancel()
    this.#failAll('the node has failed')
    this.#options.onFatal(error)
  }
}

/** Loads the stored snapshot, if any, and resolves with its size. Throws SNAPSHOT_LOST. */
export async function restoreSnapshot(
  storage: RaftStorage,
  stateMachine: Pick<StateMachine, 'prepareRestore'>,
): Promise<number> {
  const { snapshot } = storage.stored
  if (snapshot === undefined) return 0
  const state = await storage.loadSnapshot(snapshot.index)
  if (state === undefined)
    throw new ConsensusError('SNAPSHOT_LOST', `Cannot read snapshot ${snapshot.index}`)
  const restore = await stateMachine.prepareRestore(state, snapshot.index)
  restore()
  return state.length
}

function rejectionError(rejection: RejectionReason): ConsensusError {
  return new ConsensusError(
    rejection === 'notLeader' ? 'NOT_LEADER' : 'REFUSED',
    `Raft rejected the request: ${rejection}`,
    rejection,
  )
}

function leadershipLostError(reason: string): ConsensusError {
  return new ConsensusError('LEADERSHIP_LOST', `The outcome of the request is unknown: ${reason}`)
}
