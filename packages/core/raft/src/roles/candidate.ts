/**
 * The candidate role: runs a pre-vote, then an election in a new term. The votes of voters that
 * were restored from an older copy of their disk count only if all voters agree.
 */
import { preVoteTimeoutMs } from '../election-timeout.ts'
import type { ReplicaKey } from '../entry.ts'
import type { Message, MessageOf } from '../messages.ts'
import { tally } from '../quorum.ts'
import type { Replica } from '../replica.ts'
import type { RoleBehavior, Transition } from './role.ts'

export class Candidate implements RoleBehavior {
  readonly role = 'candidate'
  readonly leader = undefined
  readonly hasLiveLeader = false
  readonly #replica: Replica
  readonly #votes = new Map<ReplicaKey, boolean>()
  /** The recovery epoch of each restored voter that has responded. */
  readonly #restored = new Map<ReplicaKey, number>()
  #isPreVote = true
  #deadlineMs = 0

  constructor(replica: Replica, { isTransfer }: { isTransfer: boolean }) {
    this.#replica = replica
    if (replica.isRestored) this.#restored.set(replica.self, replica.recoveryEpoch)
    if (isTransfer) this.#campaign()
    else this.#requestPreVotes()
  }

  get deadlineMs(): number {
    return this.#deadlineMs
  }

  /** Whether the candidate is still in the pre-vote phase. */
  get isPreCandidate(): boolean {
    return this.#isPreVote
  }

  step(message: Message): Transition {
    const expectedType = this.#isPreVote ? 'preVoteReply' : 'voteReply'
    if (message.type !== expectedType || this.#isStale(message)) return undefined
    this.#votes.set(message.from, message.granted)
    if (message.restoredEpoch === undefined) this.#restored.delete(message.from)
    else this.#restored.set(message.from, message.restoredEpoch)
    return this.#tallyVotes()
  }

  tick(): Transition {
    const { nowMs, isElectable } = this.#replica
    if (nowMs < this.#deadlineMs) return undefined
    this.#discoverLeader()
    return isElectable
      ? { to: 'candidate', isTransfer: false }
      : { to: 'follower', leader: undefined }
  }

  /** The candidate's own vote counts once it is durable. */
  persisted(): Transition {
    if (this.#isPreVote || !this.#replica.isHardStateDurable) return undefined
    this.#votes.set(this.#replica.self, true)
    return this.#tallyVotes()
  }

  emit(): void {}

  end(): void {}

  /** A single voter wins at once. */
  begin(): Transition {
    return this.#tallyVotes()
  }

  #requestPreVotes(): void {
    const { options, nowMs, term } = this.#replica
    this.#isPreVote = true
    this.#deadlineMs = nowMs + preVoteTimeoutMs(options.random, options.electionBaseMs)
    this.#votes.set(this.#replica.self, true)
    const body = { type: 'preVote', ...this.#lastEntry() } as const
    for (const voter of this.#others()) this.#replica.sendImmediately(voter, body, term + 1n)
  }

  /**
   * The known voters may all have been replaced, as in an old backup. None of them then responds,
   * so the other contacts are asked for the leader.
   */
  #discoverLeader(): void {
    const { membership, options, self, term } = this.#replica
    for (const contact of options.contacts) {
      if (contact === self || membership.isVoter(contact)) continue
      this.#replica.sendImmediately(contact, { type: 'observe' }, term)
    }
  }

  #campaign(): void {
    const { nowMs, term, self } = this.#replica
    this.#isPreVote = false
    this.#votes.clear()
    this.#replica.enterTerm(term + 1n, self)
    this.#deadlineMs = nowMs + this.#replica.nextElectionTimeoutMs()
    for (const voter of this.#others()) {
      this.#replica.send(voter, { type: 'vote', ...this.#lastEntry() })
    }
  }

  #tallyVotes(): Transition {
    const { voters } = this.#replica.membership
    const outcome = tally(voters, this.#votes, this.#restored)
    if (outcome === 'lost') return { to: 'follower', leader: undefined }
    if (outcome === 'open') return undefined
    if (this.#isPreVote) {
      this.#campaign()
      return undefined
    }
    const isUnanimous = voters.every((voter) => this.#votes.get(voter) === true)
    return { to: 'leader', restoredElectors: isUnanimous ? this.#restored : new Map() }
  }

  /** Whether the response belongs to an earlier election. */
  #isStale({ type, granted, term }: MessageOf<'preVoteReply' | 'voteReply'>): boolean {
    return type === 'preVoteReply' && granted && term !== this.#replica.term + 1n
  }

  #others(): ReplicaKey[] {
    return this.#replica.membership.voters.filter((voter) => voter !== this.#replica.self)
  }

  #lastEntry() {
    const { lastIndex, lastTerm } = this.#replica.log
    return { lastIndex, lastTerm }
  }
}
