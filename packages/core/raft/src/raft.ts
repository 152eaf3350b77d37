/**
 * One node of the Raft protocol, which replicates the cluster's metadata log.
 *
 * The voters elect a leader for a numbered term. The leader appends entries, which are committed
 * once a majority of the voters has stored them. Observers copy the log without voting. This class
 * applies the rules about terms that all roles share, and passes each message to the current role:
 * `Follower`, `Candidate` or `Leader`. It performs no I/O. The caller supplies messages with `step`
 * and time with `tick`, and `takeReady` returns what to store, send and apply.
 *
 * Invariant: a term has at most one leader, because a leader needs a majority and each voter votes
 * once per term. A leader asserts this when it receives a message from another leader.
 *
 * Example: A leads the voters A, B and C in term 4, and is then cut off. After its election
 * timeout, B asks for a *pre-vote*: whether the others would vote for it. This changes no term, so
 * a node with a bad link cannot disrupt a working leader. C agrees, so B starts term 5 and wins
 * with C's vote. A steps down when it has had no contact with a majority for a timeout
 * (*check-quorum*), or as soon as a response shows it term 5.
 *
 * The numbered rules are those of docs/internals/REPLICATION.md.
 */
import { assert } from '@naru/base'
import type { ReplicaKey, Snapshot } from './entry.ts'
import { isFromLeader, type Message } from './messages.ts'
import type { RaftOptions } from './options.ts'
import type { Progress } from './progress.ts'
import type { Ready, ReceivedChunk } from './ready.ts'
import { Replica, type StoredState } from './replica.ts'
import { Candidate } from './roles/candidate.ts'
import { Follower } from './roles/follower.ts'
import { Leader, type LeaderRejection, type Proposal } from './roles/leader.ts'
import type { Transition } from './roles/role.ts'
import { handlePreVote, handleVote } from './voting.ts'
import { WaitingObservers } from './waiting-observers.ts'

export type RejectionReason = 'notLeader' | LeaderRejection

/** A read-only view of the log. */
export type LogView = Pick<
  Replica['log'],
  'baseIndex' | 'lastIndex' | 'durableIndex' | 'commitIndex' | 'termAt'
>

export class Raft {
  readonly #replica: Replica
  readonly #waitingObservers: WaitingObservers
  #role: Follower | Candidate | Leader

  constructor(options: RaftOptions, stored: StoredState, nowMs: number) {
    this.#replica = new Replica(options, stored, nowMs)
    this.#waitingObservers = new WaitingObservers(options)
    this.#role = new Follower(this.#replica, { leader: undefined, isStartup: true })
  }

  get term(): bigint {
    return this.#replica.term
  }

  get vote(): ReplicaKey | undefined {
    return this.#replica.vote
  }

  get role(): 'follower' | 'candidate' | 'leader' {
    return this.#role.role
  }

  get leader(): ReplicaKey | undefined {
    return this.#role.leader
  }

  get voters(): readonly ReplicaKey[] {
    return this.#replica.membership.voters
  }

  get isRecovering(): boolean {
    return this.#replica.isRecovering
  }

  get isRestored(): boolean {
    return this.#replica.isRestored
  }

  /**
   * Whether most of the voters that elected this leader run on restored copies of their disks, so
   * that committed entries may be lost. The caller must record that fact in its next proposal,
   * after which this is false.
   */
  get isAfterRollback(): boolean {
    return this.#role instanceof Leader && this.#role.isAfterRollback
  }

  get recoveryEpoch(): number {
    return this.#replica.recoveryEpoch
  }

  get snapshot(): Snapshot | undefined {
    return this.#replica.snapshot
  }

  get log(): LogView {
    return this.#replica.log
  }

  /** Replication progress by peer. Empty unless this replica is the leader. */
  get progress(): ReadonlyMap<ReplicaKey, Progress> {
    return this.#role instanceof Leader ? this.#role.progress : new Map()
  }

  /** When to call `tick` next; Infinity if no timer is needed. */
  get deadlineMs(): number {
    return this.#role.deadlineMs
  }

  /** Advances the clock and fires expired timeouts. */
  tick(nowMs: number): void {
    this.#replica.nowMs = nowMs
    this.#become(this.#role.tick())
  }

  /**
   * Reports that this process did not run for `durationMs`. It could not read messages, so that
   * time does not count against its peers. Must precede the first input after the pause.
   */
  paused(durationMs: number): void {
    if (!(this.#role instanceof Candidate)) this.#role.paused(durationMs)
  }

  /** Lengthens the election and check-quorum timeouts that start from now on. */
  setTimeoutExtension(extensionMs: number): void {
    this.#replica.timeoutExtensionMs = extensionMs
  }

  /** Processes a received message. */
  step(message: Message, nowMs: number): void {
    this.#replica.nowMs = nowMs
    // A replica is identified by its node and its directory. After a disk replacement, messages for
    // the node's former replica may still arrive, and must be ignored (R11).
    if (message.to !== this.#replica.self) return
    if (message.type === 'observe') this.#handleObserve(message)
    else if (message.type === 'redirect') this.#observe(message.leader)
    else if (message.type === 'preVote') this.#handlePreVote(message)
    else this.#stepInTerm(message)
  }

  /** Reports that the last `Ready.persist` is durable. */
  persisted(nowMs: number): void {
    this.#replica.nowMs = nowMs
    this.#replica.persisted()
    this.#become(this.#role.persisted())
  }

  /** Appends all proposals or none. Returns the index of the last entry. */
  propose(proposals: readonly Proposal[]): { index: bigint; term: bigint } | RejectionReason {
    if (!(this.#role instanceof Leader)) return 'notLeader'
    const result = this.#role.propose(proposals)
    return typeof result === 'string' ? result : { ...result, term: this.term }
  }

  /**
   * Requests a linearizable read. The outcome is reported in `Ready.reads` or `Ready.failedReads`.
   */
  read(id: number): RejectionReason | undefined {
    return this.#role instanceof Leader ? this.#role.read(id) : 'notLeader'
  }

  changeVoters(
    change: { add: ReplicaKey } | { remove: ReplicaKey },
  ): { index: bigint; term: bigint } | RejectionReason {
    if (!(this.#role instanceof Leader)) return 'notLeader'
    const result = this.#role.changeVoters(change)
    return typeof result === 'string' ? result : { ...result, term: this.term }
  }

  transferLeadership(target: ReplicaKey): RejectionReason | undefined {
    return this.#role instanceof Leader ? this.#role.transferTo(target) : 'notLeader'
  }

  /** Reports that the process of `leader` seems to have exited, which skips the timeout (R6). */
  forgetLeader(leader: ReplicaKey, nowMs: number): void {
    this.#replica.nowMs = nowMs
    if (this.leader === leader) this.#follower?.forgetLeader()
  }

  /**
   * Reports that the storage is an older copy (R15). `recoveryEpoch` must be durable, and exceed
   * every epoch that the replica has ever used, including forgotten ones.
   */
  markRestored(recoveryEpoch: number, nowMs: number): void {
    this.#replica.nowMs = nowMs
    this.#replica.markRestored(recoveryEpoch)
    this.#become({ to: 'follower', leader: undefined })
  }

  /** The voter set as of `index`, for snapshot metadata. */
  votersAt(index: bigint): readonly ReplicaKey[] {
    return this.#replica.membership.at(index)
  }

  /**
   * Reports that a local snapshot is durable, and compacts the log except for the trailing entries.
   */
  snapshotTaken(snapshot: Snapshot): void {
    assert(
      snapshot.index <= this.#replica.log.applyingIndex,
      `Snapshot index ${snapshot.index} is not applied yet`,
    )
    if (snapshot.index > (this.snapshot?.index ?? 0n)) this.#replica.compact(snapshot)
  }

  /**
   * Reports that a chunk from `Ready.received` is stored. If `isValid` is false, the snapshot is
   * corrupt and the transfer restarts.
   */
  chunkStored(chunk: ReceivedChunk, isValid: boolean): void {
    this.#follower?.chunkStored(chunk, isValid)
  }

  /**
   * Reports that a received snapshot is durable, verified and applied. The role may have changed
   * since it was received.
   */
  snapshotInstalled(snapshot: Snapshot): void {
    const { index, term } = snapshot
    if (index > this.log.commitIndex) {
      const isInLog = this.#replica.log.matches(index, term)
      assert(
        isInLog || this.role !== 'leader',
        `The leader log does not contain snapshot index ${index}`,
      )
      this.#replica.restore(snapshot)
    }
    this.#follower?.snapshotInstalled(snapshot)
  }

  /** Sends a chunk requested in `Ready.chunks`. */
  sendChunk(
    to: ReplicaKey,
    chunk: { snapshot: Snapshot; offset: number; data: Buffer; isLast: boolean },
  ): void {
    if (this.#role instanceof Leader) this.#role.sendChunk(to, chunk)
  }

  chunkUnavailable(to: ReplicaKey): void {
    if (this.#role instanceof Leader) this.#role.chunkUnavailable(to)
  }

  takeReady(): Ready {
    this.#role.emit()
    const { log, options, isWriteOverdue } = this.#replica
    const persist = this.#replica.takePersist()
    return {
      persist,
      messages: this.#replica.takeOutbox(),
      committed: log.takeCommitted(options.limits.applyBytes, { includesUnsaved: isWriteOverdue }),
      chunks: this.#replica.chunks.splice(0),
      received: this.#replica.received.splice(0),
      reads: this.#replica.reads.splice(0),
      failedReads: this.#replica.failedReads.splice(0),
      events: this.#replica.events.splice(0),
    }
  }

  get #follower(): Follower | undefined {
    return this.#role instanceof Follower ? this.#role : undefined
  }

  #stepInTerm(message: Message): void {
    const isGrantedPreVote = message.type === 'preVoteReply' && message.granted
    if (message.term > this.term && !isGrantedPreVote) {
      this.#replica.enterTerm(message.term)
      this.#become({ to: 'follower', leader: undefined })
    }
    if (message.term < this.term) this.#rejectStale(message)
    else if (message.type === 'vote') this.#handleVote(message)
    else {
      // If this term already has a leader, a candidate has lost the election and follows it.
      if (isFromLeader(message) && this.#role.role !== 'follower') this.#yieldTo(message.from)
      this.#become(this.#role.step(message))
    }
  }

  #yieldTo(leader: ReplicaKey): void {
    assert(
      this.#role.role !== 'leader',
      `Two leaders in term ${this.term}: ${this.#replica.self} and ${leader}`,
    )
    this.#become({ to: 'follower', leader })
  }

  /** Responds to a stale leader or candidate with the current term. */
  #rejectStale(message: Message): void {
    if (isFromLeader(message))
      this.#replica.send(message.from, { type: 'heartbeatReply', round: 0 })
    if (message.type === 'vote') {
      this.#replica.send(message.from, { type: 'voteReply', granted: false })
    }
  }

  /**
   * A replica that campaigns against a live leader may have missed its removal, so it is also
   * treated as an observer and learns of it from the log (KIP-853).
   */
  #handlePreVote(message: Message & { type: 'preVote' }): void {
    const granted = handlePreVote(this.#replica, message, this.#role.hasLiveLeader)
    if (this.#role.hasLiveLeader) this.#handleObserve(message)
    if (granted) this.#maybeYieldToPreCandidate(message)
    else this.#follower?.onPreVoteRejected(message)
  }

  /**
   * Yields to a pre-candidate whose log is at least as up to date, to avoid a split vote. With
   * equal logs, the voter that sorts first continues.
   */
  #maybeYieldToPreCandidate({ from, lastIndex, lastTerm }: Message & { type: 'preVote' }): void {
    const { membership, log, self } = this.#replica
    const { voters } = membership
    if (!voters.includes(from)) return
    if (this.#role instanceof Candidate && this.#role.isPreCandidate) {
      const isEqual = lastIndex === log.lastIndex && lastTerm === log.lastTerm
      if (isEqual && voters.indexOf(self) < voters.indexOf(from)) return
      this.#become({ to: 'follower', leader: undefined })
    }
    this.#follower?.deferCampaign()
  }

  #observe(leader: ReplicaKey): void {
    // A stale redirect may still name this replica as the leader after its restart.
    if (this.#role.hasLiveLeader || leader === this.#replica.self) return
    this.#replica.sendImmediately(leader, { type: 'observe' }, this.term)
  }

  #handleVote(message: Message & { type: 'vote' }): void {
    const granted = handleVote(this.#replica, message, this.leader)
    if (granted) this.#follower?.onVoteGranted()
  }

  #handleObserve(message: Message): void {
    if (this.#role instanceof Leader) {
      this.#role.addObserver(message.from)
      return
    }
    this.#waitingObservers.add(message.from, this.#replica.nowMs)
    if (this.leader === undefined) return
    this.#replica.sendImmediately(
      message.from,
      { type: 'redirect', leader: this.leader },
      this.term,
    )
  }

  #become(transition: Transition): void {
    if (transition === undefined) return
    this.#role.end()
    if (transition.to === 'leader') {
      const leader = new Leader(this.#replica, transition.restoredElectors)
      for (const observer of this.#waitingObservers.take(this.#replica.nowMs))
        leader.addObserver(observer)
      this.#role = leader
    } else if (transition.to === 'follower') {
      this.#role = new Follower(this.#replica, { leader: transition.leader })
    } else {
      const candidate = new Candidate(this.#replica, transition)
      this.#role = candidate
      this.#emitRoleEvent()
      this.#become(candidate.begin())
      return
    }
    this.#emitRoleEvent()
  }

  #emitRoleEvent(): void {
    const { role, leader } = this.#role
    this.#replica.events.push({ type: 'role', role, term: this.term, leader })
  }
}
