/**
 * State shared by all roles: hard state, log, voters and outgoing messages. Messages that depend on
 * the hard state are withheld until it is durable.
 *
 * Raft assumes that a disk never forgets, so two states are added. A recovering replica has lost
 * entries that it had acknowledged, and neither votes nor counts toward commits until it has them
 * again. A restored replica is recovering on an older copy of its disk, and its vote counts only in
 * a unanimous election. The R rules are those of docs/internals/REPLICATION.md.
 */
import { assert, backoffMs } from '@naru/base'
import { electionTimeoutMs } from './election-timeout.ts'
import type { Entry, HardState, ReplicaKey, Snapshot } from './entry.ts'
import { Membership } from './membership.ts'
import type { Message, MessageBody } from './messages.ts'
import type { RaftOptions } from './options.ts'
import { RaftLog } from './raft-log.ts'
import type { ChunkRequest, Persist, RaftEvent, ReceivedChunk } from './ready.ts'

/** The persisted state at startup. */
export interface StoredState {
  readonly hardState: HardState
  readonly snapshot: Snapshot | undefined
  /** Entries after the snapshot, or from the beginning. */
  readonly entries: readonly Entry[]
  /**
   * Whether acknowledged entries were lost. The replica neither votes nor counts toward commits
   * until they are recovered.
   */
  readonly isRecovering: boolean
  /**
   * Set if the replica is recovering because its storage is an older copy, so that it may have
   * forgotten terms and votes too (R15).
   */
  readonly isRestored?: boolean
  /** Increases with each data loss. Must be durable before the replica starts. */
  readonly recoveryEpoch: number
}

export class Replica {
  readonly options: RaftOptions
  readonly log: RaftLog
  readonly membership: Membership
  /** The latest durable snapshot. */
  snapshot: Snapshot | undefined
  nowMs: number
  /** Added to the election and check-quorum timeouts. */
  timeoutExtensionMs = 0
  isRecovering: boolean
  isRestored: boolean
  recoveryEpoch: number
  chunks: ChunkRequest[] = []
  received: ReceivedChunk[] = []
  reads: { id: number; index: bigint }[] = []
  failedReads: number[] = []
  events: RaftEvent[] = []
  #term: bigint
  #vote: ReplicaKey | undefined
  #outbox: Message[] = []
  /** Messages that wait until term and vote are durable. */
  #held: Message[] = []
  /** Terms entered since the last contact with a leader. */
  #termsWithoutLeader = 0
  #isHardStateUnsaved = false
  #unsavedReset: Snapshot | undefined
  #saving: { readonly hasHardState: boolean; readonly sinceMs: number } | undefined

  constructor(options: RaftOptions, stored: StoredState, nowMs: number) {
    this.options = options
    this.nowMs = nowMs
    this.#term = stored.hardState.term
    this.#vote = stored.hardState.vote
    this.snapshot = stored.snapshot
    this.isRecovering = stored.isRecovering
    this.isRestored = stored.isRecovering && stored.isRestored === true
    this.recoveryEpoch = stored.recoveryEpoch
    this.log = new RaftLog(stored.snapshot ?? { index: 0n, term: 0n }, stored.entries)
    const { index, voters } = stored.snapshot ?? { index: 0n, voters: [] }
    this.membership = new Membership({ index, voters })
    this.#applyVoterChanges(stored.entries)
  }

  get self(): ReplicaKey {
    return this.options.self
  }

  get term(): bigint {
    return this.#term
  }

  get vote(): ReplicaKey | undefined {
    return this.#vote
  }

  /** A replica with a corrupt log abstains (R12). A restored one casts a weaker vote (R15). */
  get isAbstaining(): boolean {
    return this.isRecovering && !this.isRestored
  }

  /** The fields that mark the vote of a restored replica. */
  get voteMarker(): { readonly restoredEpoch?: number } {
    return this.isRestored ? { restoredEpoch: this.recoveryEpoch } : {}
  }

  /**
   * Whether the replica may campaign: it does not abstain, and it is a voter or its removal is
   * uncommitted. In the latter case it may be the only replica able to commit the change (Raft
   * thesis §4.2.2).
   */
  get isElectable(): boolean {
    return !this.isAbstaining && this.membership.mayVote(this.self, this.log.commitIndex)
  }

  /** Term and vote are durable. */
  get isHardStateDurable(): boolean {
    return !this.#isHardStateUnsaved && this.#saving?.hasHardState !== true
  }

  /** Whether the write in flight has taken longer than an election timeout (R16). */
  get isWriteOverdue(): boolean {
    const sinceMs = this.#saving?.sinceMs ?? this.nowMs
    return this.nowMs - sinceMs > this.options.electionBaseMs
  }

  /**
   * The election timeout. It doubles after each failed election, up to 4x, so that slow voters can
   * respond before the next one starts.
   */
  nextElectionTimeoutMs(): number {
    const { random, electionBaseMs } = this.options
    const failedElections = Math.max(0, this.#termsWithoutLeader - 1)
    const baseMs = backoffMs(
      { initialMs: electionBaseMs, maxMs: 4 * electionBaseMs },
      failedElections,
    )
    return electionTimeoutMs(random, baseMs) + this.timeoutExtensionMs
  }

  /** How long a leader, or the majority of a leader, may be silent before it is suspected. */
  get contactTimeoutMs(): number {
    return this.options.electionBaseMs + this.timeoutExtensionMs
  }

  resetElectionBackoff(): void {
    this.#termsWithoutLeader = 0
  }

  /** Starts a recovery from an older copy, and drops the messages that predate the discovery. */
  markRestored(recoveryEpoch: number): void {
    assert(
      recoveryEpoch > this.recoveryEpoch,
      `Recovery epoch must be > ${this.recoveryEpoch}, got ${recoveryEpoch}`,
    )
    this.isRecovering = true
    this.isRestored = true
    this.recoveryEpoch = recoveryEpoch
    this.#outbox = []
    this.#held = []
  }

  markRecovered(): void {
    this.isRecovering = false
    this.isRestored = false
    this.events.push({ type: 'recovered' })
  }

  /** Adopts a higher term and drops the withheld messages of the old one. */
  enterTerm(term: bigint, vote?: ReplicaKey): void {
    assert(term > this.#term, `New term must be > ${this.#term}, got ${term}`)
    this.#term = term
    this.#vote = vote
    this.#termsWithoutLeader++
    this.#held = []
    this.#isHardStateUnsaved = true
  }

  /** Votes once in a term. */
  castVote(candidate: ReplicaKey): void {
    if (this.#vote === candidate) return
    assert(this.#vote === undefined, `Already voted for ${this.#vote} in term ${this.#term}`)
    this.#vote = candidate
    this.#isHardStateUnsaved = true
  }

  /** Sends a message of this term, once term and vote are durable. */
  send(to: ReplicaKey, body: MessageBody): void {
    const message = { ...body, from: this.self, to, term: this.#term } as Message
    if (this.isHardStateDurable) this.#outbox.push(message)
    else this.#held.push(message)
  }

  /** Sends a message that does not depend on term and vote. */
  sendImmediately(to: ReplicaKey, body: MessageBody, term: bigint): void {
    this.#outbox.push({ ...body, from: this.self, to, term } as Message)
  }

  takeOutbox(): Message[] {
    return this.#outbox.splice(0)
  }

  /** Appends entries. Voter changes take effect immediately. */
  append(entries: readonly Entry[]): void {
    this.log.append(entries)
    this.#applyVoterChanges(entries)
  }

  /** Merges the leader's entries; see {@link RaftLog.merge}. */
  merge(entries: readonly Entry[]): void {
    const previousLastIndex = this.log.lastIndex
    const truncatedFrom = this.log.merge(entries)
    if (truncatedFrom !== undefined) this.#revertVoterChanges(truncatedFrom)
    const firstNewIndex = truncatedFrom ?? previousLastIndex + 1n
    this.#applyVoterChanges(entries.filter(({ index }) => index >= firstNewIndex))
  }

  /**
   * Replaces the log with a durable snapshot from the leader. A matching log is retained, because
   * later entries may have been acknowledged.
   */
  restore(snapshot: Snapshot): void {
    this.snapshot = snapshot
    if (this.log.matches(snapshot.index, snapshot.term)) {
      this.log.fastForward(snapshot.index)
      return
    }
    this.log.restore(snapshot)
    this.membership.reset(snapshot)
    this.#emitVotersEvent()
    this.#unsavedReset = snapshot
  }

  /** Compacts the log up to a durable local snapshot, except for the trailing entries. */
  compact(snapshot: Snapshot): void {
    this.snapshot = snapshot
    const keepAfter = snapshot.index - BigInt(this.options.trailingEntries)
    this.log.compact(keepAfter)
    this.membership.compact(this.log.baseIndex)
  }

  /** The next write. Undefined if one is in flight or there is nothing to write. */
  takePersist(): Persist | undefined {
    const hasHardState = this.#isHardStateUnsaved
    const reset = this.#unsavedReset
    if (this.#saving !== undefined) return undefined
    if (!hasHardState && reset === undefined && !this.log.hasUnsaved) return undefined
    this.#saving = { hasHardState, sinceMs: this.nowMs }
    this.#isHardStateUnsaved = false
    this.#unsavedReset = undefined
    const hardState = hasHardState ? { term: this.#term, vote: this.#vote } : undefined
    return { hardState, reset, entries: this.log.takeUnsaved() }
  }

  /** Called when the write returned by `takePersist` is durable. */
  persisted(): void {
    assert(this.#saving !== undefined, 'persisted() was called with no write in flight')
    this.#saving = undefined
    this.log.markSaved()
    if (this.isHardStateDurable) this.#outbox.push(...this.#held.splice(0))
  }

  #applyVoterChanges(entries: readonly Entry[]): void {
    for (const entry of entries) {
      if (entry.kind !== 'voters') continue
      this.membership.append(entry.index, entry.voters)
      this.#emitVotersEvent()
    }
  }

  /** Reverts the voter changes truncated from index `from`. */
  #revertVoterChanges(from: bigint): void {
    const { index } = this.membership
    this.membership.truncate(from)
    if (this.membership.index !== index) this.#emitVotersEvent()
  }

  #emitVotersEvent(): void {
    const { index, voters } = this.membership
    this.events.push({ type: 'voters', index, voters })
  }
}
