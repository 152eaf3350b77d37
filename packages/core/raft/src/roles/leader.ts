/**
 * The leader role: appends, replicates and commits entries, and steps down if it loses contact with
 * a majority.
 *
 * See `../replica.ts` for recovering and restored replicas. If a majority of the voters was
 * restored, committed entries may be lost, which is called a *rollback*.
 *
 * Rule R15 is in docs/internals/REPLICATION.md.
 */
import { crc32c, max, min } from '@naru/base'
import { type Entry, entryBytes, type ReplicaKey, type Snapshot } from '../entry.ts'
import type { Message, MessageOf } from '../messages.ts'
import { Progress } from '../progress.ts'
import { majority, reachedByMajority } from '../quorum.ts'
import { ReadIndex } from '../read-index.ts'
import type { Replica } from '../replica.ts'
import type { RoleBehavior, Transition } from './role.ts'

/** Reasons for which a leader rejects a request. */
export type LeaderRejection =
  /** Too many uncommitted proposals or waiting reads: retry later. */
  | 'busy'
  /** A leadership transfer is in progress. */
  | 'transferInProgress'
  /** The leader has not committed an entry in its term yet. */
  | 'notReady'
  | 'changeInProgress'
  | 'alreadyVoter'
  | 'unknownVoter'
  | 'lastVoter'
  /** The remaining voters would not have a live majority. */
  | 'noMajority'
  /** The new voter or transfer target is not caught up. */
  | 'lagging'

/** An entry without its index and term. */
export type Proposal =
  | { readonly kind: 'data'; readonly payload: Buffer }
  | { readonly kind: 'noop' }
  | { readonly kind: 'voters'; readonly voters: readonly ReplicaKey[] }

export class Leader implements RoleBehavior {
  readonly role = 'leader'
  readonly hasLiveLeader = true
  readonly #replica: Replica
  readonly #progress = new Map<ReplicaKey, Progress>()
  readonly #reads: ReadIndex
  /** Index of the first entry of the current term. */
  readonly #termStart: bigint
  /** The restored voters that elected this leader unanimously, with their recovery epochs. */
  readonly #restoredElectors: ReadonlyMap<ReplicaKey, number>
  /**
   * Restored voters stay marked as such until this entry is committed. After a rollback it is the
   * first proposal, in which the caller records the rollback, and is undefined until then. If the
   * marks were cleared earlier and this leader failed, the next one could not detect the rollback.
   */
  #recoveryBarrier: bigint | undefined
  #nextHeartbeatMs: number
  #isHeartbeatDue = true
  #checkQuorumDeadlineMs: number
  /**
   * How long this process was paused since the last quorum check. The time extends that check
   * instead of the peers' contact times, on whose accuracy the leases of brokers rely.
   */
  #pausedMs = 0
  #uncommittedBytes = 0
  #leadershipTransfer:
    | { readonly target: ReplicaKey; readonly deadlineMs: number; isSent: boolean }
    | undefined

  constructor(replica: Replica, restoredElectors: ReadonlyMap<ReplicaKey, number>) {
    this.#replica = replica
    this.#restoredElectors = restoredElectors
    if (restoredElectors.size < majority(replica.membership.voters.length)) this.#allowRecovery(0n)
    replica.resetElectionBackoff()
    this.#reads = new ReadIndex(replica.options.limits.reads)
    this.#nextHeartbeatMs = replica.nowMs + replica.options.heartbeatMs
    this.#checkQuorumDeadlineMs = replica.nowMs + replica.options.electionBaseMs
    this.#termStart = replica.log.lastIndex + 1n
    this.#trackVoters(replica.log.lastIndex + 1n)
    this.#append([{ kind: 'noop' }])
  }

  get leader(): ReplicaKey {
    return this.#replica.self
  }

  get deadlineMs(): number {
    const transferDeadlineMs = this.#leadershipTransfer?.deadlineMs ?? Number.POSITIVE_INFINITY
    // A quorum of one needs no timer.
    if (this.#progress.size === 0) return transferDeadlineMs
    return Math.min(this.#nextHeartbeatMs, this.#checkQuorumDeadlineMs, transferDeadlineMs)
  }

  /** Replication progress by peer, for status reports. */
  get progress(): ReadonlyMap<ReplicaKey, Progress> {
    return this.#progress
  }

  /** Whether a majority of the electors was restored, and nothing has been proposed since (R15). */
  get isAfterRollback(): boolean {
    return this.#recoveryBarrier === undefined
  }

  step(message: Message): Transition {
    const progress = this.#progress.get(message.from)
    if (progress === undefined) return undefined
    switch (message.type) {
      case 'appendReply':
        progress.lastContactMs = this.#replica.nowMs
        this.#handleAppendReply(progress, message)
        this.#updateCaughtUp(progress)
        return this.#advanceCommit()
      case 'heartbeatReply':
        progress.onHeartbeatReply(this.#replica.nowMs)
        progress.round = Math.max(progress.round, message.round)
        this.#updateCaughtUp(progress)
        this.#confirmReads()
        this.#maybeResendChunk(progress)
        break
      case 'snapshotReply':
        progress.lastContactMs = this.#replica.nowMs
        this.#handleSnapshotReply(progress, message)
        break
      default:
    }
    return undefined
  }

  tick(): Transition {
    const { nowMs, options } = this.#replica
    if (nowMs >= this.#nextHeartbeatMs) {
      this.#nextHeartbeatMs = nowMs + options.heartbeatMs
      this.#isHeartbeatDue = true
      if (this.#leadershipTransfer !== undefined) this.#leadershipTransfer.isSent = false
      this.#evictInactiveObservers()
    }
    if (this.#leadershipTransfer !== undefined && nowMs >= this.#leadershipTransfer.deadlineMs) {
      this.#leadershipTransfer = undefined
    }
    return nowMs >= this.#checkQuorumDeadlineMs ? this.#checkQuorum() : undefined
  }

  persisted(): Transition {
    return this.#advanceCommit()
  }

  /** Sends due heartbeats, and batches the entries appended since the last call. */
  emit(): void {
    if (this.#hasCommittedInTerm && this.#reads.begin(this.#replica.log.commitIndex)) {
      this.#isHeartbeatDue = true
      this.#confirmReads()
    }
    for (const [replica, progress] of this.#progress) {
      if (this.#isHeartbeatDue) this.#sendHeartbeat(replica, progress)
      this.#replicate(replica, progress)
      this.#requestChunk(replica, progress)
    }
    this.#isHeartbeatDue = false
    this.#maybeSendTimeoutNow()
  }

  end(): void {
    this.#replica.failedReads.push(...this.#reads.abandon())
  }

  paused(durationMs: number): void {
    this.#pausedMs += durationMs
  }

  /** Starts replicating to an observer. */
  addObserver(replica: ReplicaKey): void {
    if (this.#progress.has(replica)) return
    const { membership, options } = this.#replica
    const observers = [...this.#progress.keys()].filter((key) => !membership.isVoter(key))
    if (observers.length >= options.limits.observers) return
    this.#track(replica, this.#replica.log.lastIndex + 1n)
  }

  propose(proposals: readonly Proposal[]): { index: bigint } | LeaderRejection {
    if (this.#leadershipTransfer !== undefined) return 'transferInProgress'
    const limit = this.#replica.options.limits.uncommittedBytes
    if (this.#uncommittedBytes >= limit) return 'busy'
    const index = this.#append(proposals)
    if (this.isAfterRollback) this.#allowRecovery(index)
    return { index }
  }

  read(id: number): LeaderRejection | undefined {
    return this.#reads.add(id) ? undefined : 'busy'
  }

  /** Adds or removes one voter (Raft thesis §4.1; conditions of KIP-853). */
  changeVoters(
    change: { add: ReplicaKey } | { remove: ReplicaKey },
  ): { index: bigint } | LeaderRejection {
    const { membership, log } = this.#replica
    if (this.#leadershipTransfer !== undefined) return 'transferInProgress'
    if (!this.#hasCommittedInTerm) return 'notReady'
    if (membership.index > log.commitIndex) return 'changeInProgress'
    const voters =
      'add' in change ? this.#votersWith(change.add) : this.#votersWithout(change.remove)
    if (typeof voters === 'string') return voters
    return { index: this.#append([{ kind: 'voters', voters }]) }
  }

  /** Transfers leadership to `target` once it has the entire log. */
  transferTo(target: ReplicaKey): LeaderRejection | undefined {
    const { membership, nowMs, options, self } = this.#replica
    if (target === self) return undefined
    const progress = this.#progress.get(target)
    if (!membership.isVoter(target) || progress === undefined) return 'unknownVoter'
    if (progress.isRecovering || progress.state === 'snapshot') return 'lagging'
    this.#leadershipTransfer = { target, deadlineMs: nowMs + options.electionBaseMs, isSent: false }
    return undefined
  }

  sendChunk(
    to: ReplicaKey,
    chunk: { snapshot: Snapshot; offset: number; data: Buffer; isLast: boolean },
  ): void {
    const { transfer } = this.#progress.get(to) ?? {}
    if (transfer?.snapshot.index !== chunk.snapshot.index || transfer.offset !== chunk.offset)
      return
    this.#replica.send(to, { type: 'snapshot', ...chunk, crc: crc32c(chunk.data) })
  }

  /** The snapshot was replaced by a newer one. */
  chunkUnavailable(to: ReplicaKey): void {
    const { snapshot } = this.#replica
    if (snapshot !== undefined) this.#progress.get(to)?.startSnapshot(snapshot)
  }

  /** The commit index is current only after an entry of this term commits (Raft §5.4.2). */
  get #hasCommittedInTerm(): boolean {
    return this.#replica.log.commitIndex >= this.#termStart
  }

  #append(proposals: readonly Proposal[]): bigint {
    const { log, term } = this.#replica
    const from = log.lastIndex + 1n
    const entries = proposals.map(
      (proposal, position): Entry => ({ ...proposal, index: from + BigInt(position), term }),
    )
    this.#replica.append(entries)
    for (const entry of entries) this.#uncommittedBytes += entryBytes(entry)
    return log.lastIndex
  }

  /** The voter set with `replica` added, or the rejection reason. */
  #votersWith(replica: ReplicaKey): ReplicaKey[] | LeaderRejection {
    const { membership, log, options } = this.#replica
    if (membership.isVoter(replica)) return 'alreadyVoter'
    const progress = this.#progress.get(replica)
    if (progress === undefined || progress.isRecovering) return 'lagging'
    const lag = log.lastIndex - progress.matchIndex
    if (progress.state !== 'replicate' || lag > BigInt(options.limits.inflightMessages)) {
      return 'lagging'
    }
    return [...membership.voters, replica]
  }

  #votersWithout(replica: ReplicaKey): ReplicaKey[] | LeaderRejection {
    const { membership } = this.#replica
    if (!membership.isVoter(replica)) return 'unknownVoter'
    if (membership.voters.length === 1) return 'lastVoter'
    const voters = membership.voters.filter((voter) => voter !== replica)
    const alive = voters.filter((voter) => this.#isAlive(voter))
    return alive.length >= majority(voters.length) ? voters : 'noMajority'
  }

  #isAlive(voter: ReplicaKey): boolean {
    const { nowMs, options, self } = this.#replica
    const lastContactMs = voter === self ? nowMs : this.#progress.get(voter)?.lastContactMs
    return lastContactMs !== undefined && nowMs - lastContactMs < options.electionBaseMs
  }

  #trackVoters(nextIndex: bigint): void {
    for (const voter of this.#replica.membership.voters) {
      if (voter !== this.#replica.self) this.#track(voter, nextIndex)
    }
  }

  #track(replica: ReplicaKey, nextIndex: bigint): void {
    const { inflightMessages: maxMessages, inflightBytes: maxBytes } = this.#replica.options.limits
    const window = { maxMessages, maxBytes }
    const { nowMs } = this.#replica
    this.#progress.set(replica, new Progress({ nextIndex, nowMs, window }))
  }

  #evictInactiveObservers(): void {
    const { membership, nowMs, options } = this.#replica
    for (const [replica, { lastContactMs }] of this.#progress) {
      const isInactive = nowMs - lastContactMs > 10 * options.electionBaseMs
      if (isInactive && !membership.isVoter(replica)) this.#progress.delete(replica)
    }
  }

  #allowRecovery(barrier: bigint): void {
    this.#recoveryBarrier = barrier
    // A restored leader has nothing to recover, because it has won the election (R15).
    if (this.#replica.isRestored) this.#replica.markRecovered()
  }

  #sendHeartbeat(replica: ReplicaKey, progress: Progress): void {
    const { log } = this.#replica
    const { matchIndex } = progress
    const commitIndex = min(matchIndex, log.commitIndex)
    const { round } = this.#reads
    const { isRecovering, recoveryEpoch } = progress
    const barrier = this.#recoveryBarrier
    const includesRecoveryIndex =
      isRecovering &&
      this.#hasCommittedInTerm &&
      barrier !== undefined &&
      log.commitIndex >= max(barrier, progress.recoveryBarrier)
    const recoveryTarget = includesRecoveryIndex
      ? { recoveryTarget: { recoveryEpoch, index: log.commitIndex } }
      : {}
    this.#replica.send(replica, { type: 'heartbeat', commitIndex, round, ...recoveryTarget })
  }

  #replicate(replica: ReplicaKey, progress: Progress): void {
    while (progress.canSend) {
      const { log, options } = this.#replica
      const prevIndex = progress.nextIndex - 1n
      const prevTerm = log.termAt(prevIndex)
      if (prevTerm === undefined) {
        this.#startSnapshot(progress)
        return
      }
      const { appendBytes } = options.limits
      const entries = progress.hasWindow ? log.slice(progress.nextIndex, appendBytes) : []
      const hasUpdate = entries.length > 0 || progress.sentCommitIndex < log.commitIndex
      if (!hasUpdate && !progress.needsLossCheck && progress.state !== 'probe') return
      const { commitIndex } = log
      this.#replica.send(replica, { type: 'append', prevIndex, prevTerm, entries, commitIndex })
      progress.sentCommitIndex = commitIndex
      progress.needsLossCheck = false
      if (entries.length === 0) {
        progress.isProbeInFlight = progress.state === 'probe'
        return
      }
      const bytes = entries.reduce((sum, entry) => sum + entryBytes(entry), 0)
      progress.onSent((entries.at(-1) as Entry).index, bytes)
    }
  }

  #handleAppendReply(progress: Progress, message: MessageOf<'appendReply'>): void {
    // Stale response from before the replica lost entries.
    if (message.recoveryEpoch < progress.recoveryEpoch) return
    const hasLostEntries = message.recoveryEpoch > progress.recoveryEpoch
    progress.recoveryEpoch = message.recoveryEpoch
    const isRestored = message.isRestored === true
    // A restored peer's acknowledgements count only if it took part in this leader's unanimous
    // election, which showed that no voter is in a later term.
    const isElector = this.#restoredElectors.get(message.from) === message.recoveryEpoch
    progress.isRecovering = message.isRecovering
    progress.isRestored = isRestored && !isElector
    progress.isCounted = !message.isRecovering || (isRestored && isElector)
    // The peer may have forgotten that it helped elect a later leader. It recovers only once a new
    // entry is committed, which proves that this leader has not been deposed (R15).
    if (hasLostEntries && isRestored) progress.recoveryBarrier = this.#append([{ kind: 'noop' }])
    const { rejected } = message
    const { log } = this.#replica
    if (hasLostEntries) progress.onEntriesLost((rejected?.prevIndex ?? log.lastIndex) + 1n)
    if (rejected === undefined) {
      if (!hasLostEntries) progress.onAccepted(message.matchIndex)
      return
    }
    const next = log.lastAtOrBelow(rejected.hintIndex, rejected.hintTerm) + 1n
    const nextIndex = min(next, rejected.prevIndex)
    progress.onRejected(rejected.prevIndex, nextIndex)
  }

  /**
   * Commits the highest index that is durable on a majority, if it is of this term (Raft §5.4.2,
   * figure 8).
   */
  #advanceCommit(): Transition {
    const { log, membership, term } = this.#replica
    const index = reachedByMajority(membership.voters, (voter) => this.#durableIndexOf(voter))
    if (index === undefined || log.termAt(index) !== term) return undefined
    const previousCommitIndex = log.commitIndex
    if (!log.commitTo(index)) return undefined
    this.#releaseUncommittedBytes(previousCommitIndex)
    if (membership.index > index || membership.isVoter(this.#replica.self)) return undefined
    this.#resign()
    return { to: 'follower', leader: undefined }
  }

  #updateCaughtUp(progress: Progress): void {
    const { log, nowMs } = this.#replica
    if (progress.matchIndex >= log.lastIndex) progress.caughtUpMs = nowMs
  }

  #durableIndexOf(voter: ReplicaKey): bigint {
    if (voter === this.#replica.self) return this.#replica.log.durableIndex
    const progress = this.#progress.get(voter)
    return progress?.isCounted === true ? progress.matchIndex : 0n
  }

  #releaseUncommittedBytes(previousCommitIndex: bigint): void {
    const { log } = this.#replica
    const from = max(previousCommitIndex + 1n, this.#termStart)
    for (let index = from; index <= log.commitIndex; index++) {
      const entry = log.entryAt(index)
      if (entry !== undefined) this.#uncommittedBytes -= entryBytes(entry)
    }
  }

  /** After its own removal commits, the leader sends timeoutNow to the most caught-up voter. */
  #resign(): void {
    const { membership } = this.#replica
    const byMatch = membership.voters
      .map((voter) => ({ voter, matchIndex: this.#durableIndexOf(voter) }))
      .sort((a, b) => (a.matchIndex > b.matchIndex ? -1 : 1))
    const successor = byMatch[0]?.voter
    for (const [replica, progress] of this.#progress) this.#replicate(replica, progress)
    if (successor !== undefined) this.#replica.send(successor, { type: 'timeoutNow' })
  }

  #confirmReads(): void {
    const round = reachedByMajority(this.#replica.membership.voters, (voter) =>
      voter === this.#replica.self ? this.#reads.round : (this.#progress.get(voter)?.round ?? 0),
    )
    if (round !== undefined) this.#replica.reads.push(...this.#reads.confirm(round))
  }

  /** Steps down if no majority has responded within the election timeout (Raft thesis §6.2). */
  #checkQuorum(): Transition {
    const { membership, nowMs, contactTimeoutMs, self } = this.#replica
    const lastContactMs = reachedByMajority(membership.voters, (voter) =>
      voter === self ? nowMs : (this.#progress.get(voter)?.lastConfirmedMs ?? 0),
    )
    // The current deadline includes earlier pauses.
    const timeoutAtMs = (lastContactMs ?? nowMs) + contactTimeoutMs
    const extendedMs = Math.max(timeoutAtMs, this.#checkQuorumDeadlineMs) + this.#pausedMs
    const aliveUntilMs = Math.min(extendedMs, nowMs + contactTimeoutMs)
    this.#pausedMs = 0
    if (aliveUntilMs <= nowMs) return { to: 'follower', leader: undefined }
    this.#checkQuorumDeadlineMs = aliveUntilMs
    return undefined
  }

  #maybeSendTimeoutNow(): void {
    const transfer = this.#leadershipTransfer
    if (transfer === undefined || transfer.isSent) return
    const progress = this.#progress.get(transfer.target)
    if (progress?.matchIndex !== this.#replica.log.lastIndex) return
    transfer.isSent = true
    this.#replica.send(transfer.target, { type: 'timeoutNow' })
  }

  #startSnapshot(progress: Progress): void {
    const { snapshot } = this.#replica
    if (snapshot !== undefined) progress.startSnapshot(snapshot)
  }

  #handleSnapshotReply(
    progress: Progress,
    { index, nextOffset }: MessageOf<'snapshotReply'>,
  ): void {
    const { transfer } = progress
    if (transfer?.snapshot.index !== index) return
    transfer.offset = nextOffset
    transfer.sentMs = undefined
  }

  /** Resends a chunk that has been unacknowledged for two heartbeat intervals. */
  #maybeResendChunk({ transfer }: Progress): void {
    const { nowMs, options } = this.#replica
    if (transfer?.sentMs === undefined) return
    if (nowMs - transfer.sentMs > 2 * options.heartbeatMs) transfer.sentMs = undefined
  }

  #requestChunk(to: ReplicaKey, { transfer }: Progress): void {
    if (transfer === undefined || transfer.sentMs !== undefined) return
    transfer.sentMs = this.#replica.nowMs
    this.#replica.chunks.push({ to, snapshot: transfer.snapshot, offset: transfer.offset })
  }
}
