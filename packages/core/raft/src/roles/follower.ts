/**
 * The follower role: replicates the leader's log. Observers also use it, and poll their peers to
 * find the leader.
 *
 * See `../replica.ts` for recovering and restored replicas.
 *
 * The numbered rules are in docs/internals/REPLICATION.md.
 */
import { assert, crc32c, max, min } from '@naru/base'
import { preVoteTimeoutMs, rankDelayMs } from '../election-timeout.ts'
import type { ReplicaKey, Snapshot } from '../entry.ts'
import type { Message, MessageOf } from '../messages.ts'
import type { ReceivedChunk } from '../ready.ts'
import type { Replica } from '../replica.ts'
import { handlePreVote } from '../voting.ts'
import type { RoleBehavior, Transition } from './role.ts'

interface IncomingSnapshot {
  readonly snapshot: Snapshot
  nextOffset: number
  isStoring: boolean
}

export class Follower implements RoleBehavior {
  readonly role = 'follower'
  readonly #replica: Replica
  #leader: ReplicaKey | undefined
  #lastContactMs = Number.NEGATIVE_INFINITY
  #electionDeadlineMs: number
  #observeDeadlineMs: number
  #nextContact = 0
  /** The latest pre-vote that was rejected since the leader's last message. */
  #rejectedPreVote: MessageOf<'preVote'> | undefined
  /** The last index known to match the leader's log, durable or not. */
  #matchedIndex = 0n
  #acknowledgedIndex = -1n
  #isReplyPending = false
  #incoming: IncomingSnapshot | undefined
  /** The index that a recovering replica must reach. Undefined until a leader sends it. */
  #recoveryTarget: bigint | undefined

  constructor(
    replica: Replica,
    { leader, isStartup }: { leader: ReplicaKey | undefined; isStartup?: boolean },
  ) {
    this.#replica = replica
    this.#leader = leader
    this.#electionDeadlineMs =
      isStartup === true ? this.#firstElectionMs() : replica.nowMs + replica.nextElectionTimeoutMs()
    this.#observeDeadlineMs = replica.nowMs
  }

  get leader(): ReplicaKey | undefined {
    return this.#leader
  }

  get hasLiveLeader(): boolean {
    return (
      this.#leader !== undefined &&
      this.#replica.nowMs - this.#lastContactMs < this.#replica.contactTimeoutMs
    )
  }

  get deadlineMs(): number {
    return this.#replica.isElectable ? this.#electionDeadlineMs : this.#observeDeadlineMs
  }

  step(message: Message): Transition {
    switch (message.type) {
      case 'append':
        this.#recordLeaderContact(message.from)
        this.#handleAppend(message)
        break
      case 'heartbeat':
        this.#recordLeaderContact(message.from)
        this.#restoreMatchIndex(message.commitIndex)
        this.#commitTo(message.commitIndex)
        if (message.recoveryTarget?.recoveryEpoch === this.#replica.recoveryEpoch) {
          this.#recoveryTarget = message.recoveryTarget.index
        }
        this.#requestRecoveryIndex()
        this.#replyToHeartbeat(message)
        break
      case 'snapshot':
        this.#recordLeaderContact(message.from)
        this.#handleSnapshot(message)
        break
      case 'timeoutNow':
        if (this.#replica.isElectable && !this.#replica.isRestored)
          return { to: 'candidate', isTransfer: true }
        break
      default:
    }
    return undefined
  }

  tick(): Transition {
    const { nowMs } = this.#replica
    if (this.#replica.isElectable) {
      return nowMs >= this.#electionDeadlineMs ? { to: 'candidate', isTransfer: false } : undefined
    }
    if (nowMs >= this.#observeDeadlineMs) {
      this.#clearLeader()
      this.#discoverLeader()
    }
    return undefined
  }

  persisted(): Transition {
    return undefined
  }

  /** Acknowledges durable entries. */
  emit(): void {
    this.#endRecovery()
    if (!this.#isReplyPending || this.#leader === undefined) return
    const matchIndex = min(this.#matchedIndex, this.#replica.log.durableIndex)
    if (matchIndex < this.#matchedIndex && matchIndex <= this.#acknowledgedIndex) return
    this.#isReplyPending = matchIndex < this.#matchedIndex
    this.#acknowledgedIndex = matchIndex
    this.#reply({ matchIndex })
  }

  end(): void {}

  paused(durationMs: number): void {
    this.#lastContactMs += durationMs
    this.#electionDeadlineMs += durationMs
    this.#observeDeadlineMs += durationMs
  }

  /** Resets the election timeout after granting a vote. */
  onVoteGranted(): void {
    this.#electionDeadlineMs = this.#replica.nowMs + this.#replica.nextElectionTimeoutMs()
  }

  /** Defers campaigning for another pre-candidate, but only briefly in case that one fails. */
  deferCampaign(): void {
    const { options, nowMs } = this.#replica
    this.#electionDeadlineMs = nowMs + preVoteTimeoutMs(options.random, options.electionBaseMs)
  }

  onPreVoteRejected(message: MessageOf<'preVote'>): void {
    this.#rejectedPreVote = message
  }

  /**
   * Called after the leader's process has exited. A voter schedules a campaign, staggered by rank.
   * An observer asks all candidates for the leader, so that the winner replicates to it at once.
   */
  forgetLeader(): void {
    const { membership, options, nowMs, self, isElectable } = this.#replica
    const candidates = membership.voters.filter((voter) => voter !== this.#leader)
    // A voter that noticed the exit sooner has been rejected. Responding again is safe, because the
    // network may delay and duplicate a request.
    const rejected = this.#rejectedPreVote
    const isYielding = rejected !== undefined && handlePreVote(this.#replica, rejected, false)
    const rank = Math.max(0, candidates.indexOf(self)) + Number(isYielding)
    this.#electionDeadlineMs = nowMs + rankDelayMs(options.random, rank)
    this.#observeDeadlineMs = nowMs + options.heartbeatMs
    if (!isElectable) for (const voter of candidates) if (voter !== self) this.#observe(voter)
    this.#clearLeader()
  }

  /**
   * Only a non-electable replica emits a role event here; an electable one does so when it
   * campaigns.
   */
  #clearLeader(): void {
    if (this.#leader === undefined) return
    const { term, isElectable, events } = this.#replica
    this.#leader = undefined
    this.#lastContactMs = Number.NEGATIVE_INFINITY
    if (!isElectable) events.push({ type: 'role', role: 'follower', term, leader: undefined })
  }

  /** Acknowledges a stored chunk. If `isValid` is false, restarts the transfer. */
  chunkStored({ snapshot, offset, data }: ReceivedChunk, isValid: boolean): void {
    const incoming = this.#incoming
    if (incoming?.snapshot.index !== snapshot.index || incoming.nextOffset !== offset) return
    incoming.isStoring = false
    incoming.nextOffset = isValid ? offset + data.length : 0
    const { nextOffset } = incoming
    if (this.#leader === undefined) return
    this.#replica.send(this.#leader, { type: 'snapshotReply', index: snapshot.index, nextOffset })
  }

  /** A snapshot contains only committed entries, so it matches the leader's log. */
  snapshotInstalled(snapshot: Snapshot): void {
    this.#incoming = undefined
    this.#advanceMatchIndex(snapshot.index)
  }

  /** At startup, campaigns are staggered by voter rank. A single voter campaigns immediately. */
  #firstElectionMs(): number {
    const { membership, options, nowMs, self } = this.#replica
    if (membership.voters.length === 1) return nowMs
    const rank = Math.max(0, membership.voters.indexOf(self))
    return nowMs + options.heartbeatMs + rankDelayMs(options.random, rank)
  }

  #recordLeaderContact(leader: ReplicaKey): void {
    this.#leader = leader
    this.#lastContactMs = this.#replica.nowMs
    this.#rejectedPreVote = undefined
    this.#replica.resetElectionBackoff()
    this.#electionDeadlineMs = this.#replica.nowMs + this.#replica.nextElectionTimeoutMs()
    this.#observeDeadlineMs = this.#replica.nowMs + this.#replica.contactTimeoutMs
  }

  /** A restored replica may have forgotten a later term, so it confirms no reads (R15). */
  #replyToHeartbeat({ from, round }: MessageOf<'heartbeat'>): void {
    const { isRestored } = this.#replica
    this.#replica.send(from, { type: 'heartbeatReply', round: isRestored ? 0 : round })
  }

  #handleAppend(message: MessageOf<'append'>): void {
    const { log } = this.#replica
    const { prevIndex, prevTerm, entries } = message
    if (prevIndex < log.commitIndex) {
      // The append starts within the committed prefix, which may be compacted.
      this.#advanceMatchIndex(log.commitIndex)
      this.#mergeFrom(message, log.commitIndex)
      return
    }
    if (log.matches(prevIndex, prevTerm)) {
      this.#replica.merge(entries)
      this.#advanceMatchIndex(entries.at(-1)?.index ?? prevIndex)
      this.#commitTo(min(message.commitIndex, this.#matchedIndex))
      return
    }
    const hintIndex = log.lastAtOrBelow(prevIndex, prevTerm)
    const hintTerm = log.termAt(hintIndex) ?? 0n
    this.#reply({ matchIndex: 0n, rejected: { prevIndex, hintIndex, hintTerm } })
  }

  /** Merges the entries above the local commit index. */
  #mergeFrom({ entries, commitIndex }: MessageOf<'append'>, committed: bigint): void {
    const { log } = this.#replica
    for (const { index, term } of entries) {
      const localTerm = index > committed ? term : (log.termAt(index) ?? term)
      assert(
        localTerm === term,
        `Leader sent term ${term} for committed entry ${index}, expected ${localTerm}`,
      )
    }
    const newEntries = entries.filter(({ index }) => index > committed)
    if (newEntries.length === 0) return
    this.#replica.merge(newEntries)
    this.#advanceMatchIndex((newEntries.at(-1) as { index: bigint }).index)
    this.#commitTo(min(commitIndex, this.#matchedIndex))
  }

  /**
   * The leader caps a heartbeat's commit index at what this replica has acknowledged. The log
   * therefore matches up to there, even if a restart has reset `#matchedIndex`.
   */
  #restoreMatchIndex(acknowledged: bigint): void {
    const { isRecovering, log } = this.#replica
    if (isRecovering) return
    this.#matchedIndex = max(this.#matchedIndex, min(acknowledged, log.lastIndex))
  }

  #advanceMatchIndex(index: bigint): void {
    if (index > this.#matchedIndex) this.#matchedIndex = index
    this.#isReplyPending = true
    if (this.#acknowledgedIndex >= this.#matchedIndex) this.#acknowledgedIndex = -1n
  }

  /** Commits only up to the index known to match the leader's log. */
  #commitTo(index: bigint): void {
    this.#replica.log.commitTo(min(index, this.#matchedIndex))
  }

  #handleSnapshot(message: MessageOf<'snapshot'>): void {
    const { snapshot, offset, data, isLast } = message
    const { log } = this.#replica
    if (crc32c(data) !== message.crc) return
    if (snapshot.index <= log.commitIndex || log.matches(snapshot.index, snapshot.term)) {
      this.#advanceMatchIndex(max(log.commitIndex, snapshot.index))
      this.#commitTo(snapshot.index)
      return
    }
    const incoming = this.#incomingFor(snapshot)
    if (incoming.isStoring) return
    if (offset !== incoming.nextOffset) {
      const { index } = snapshot
      const { nextOffset } = incoming
      this.#replica.send(message.from, { type: 'snapshotReply', index, nextOffset })
      return
    }
    incoming.isStoring = true
    this.#replica.received.push({ snapshot, offset, data, isLast })
  }

  #incomingFor(snapshot: Snapshot): IncomingSnapshot {
    if (this.#incoming?.snapshot.index === snapshot.index) return this.#incoming
    this.#incoming = { snapshot, nextOffset: 0, isStoring: false }
    return this.#incoming
  }

  /** Ends recovery once all lost entries are committed and durable locally again (R12). */
  #endRecovery(): void {
    const { log, isRecovering } = this.#replica
    if (!isRecovering || this.#recoveryTarget === undefined) return
    if (min(log.commitIndex, log.durableIndex) < this.#recoveryTarget) return
    this.#replica.markRecovered()
    this.#isReplyPending = true
    this.#acknowledgedIndex = -1n
  }

  /** Sends an append response, which prompts the leader to send the recovery index. */
  #requestRecoveryIndex(): void {
    if (!this.#replica.isRecovering || this.#recoveryTarget !== undefined) return
    this.#isReplyPending = true
    this.#acknowledgedIndex = -1n
  }

  #reply(body: Pick<MessageOf<'appendReply'>, 'matchIndex' | 'rejected'>): void {
    if (this.#leader === undefined) return
    const { isRecovering, isRestored, recoveryEpoch } = this.#replica
    const recovery = { isRecovering, recoveryEpoch, ...(isRestored && { isRestored }) }
    this.#replica.send(this.#leader, { type: 'appendReply', ...body, ...recovery })
  }

  #discoverLeader(): void {
    const { membership, options } = this.#replica
    // The known voters may all have been replaced.
    const peers = new Set([...membership.voters, ...options.contacts])
    const others = [...peers].filter((replica) => replica !== this.#replica.self)
    const next = others[this.#nextContact++ % Math.max(1, others.length)]
    this.#observeDeadlineMs = this.#replica.nowMs + options.heartbeatMs
    if (next !== undefined) this.#observe(next)
  }

  #observe(peer: ReplicaKey): void {
    this.#replica.sendImmediately(peer, { type: 'observe' }, this.#replica.term)
  }
}
