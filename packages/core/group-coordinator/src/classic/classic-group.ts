/**
 * The state of a group with the classic protocol, in which one of the members assigns the
 * partitions.
 */
import { assert } from '@naru/base'
import { kafkaErrors, type Result } from '@naru/model'
import { ClassicTotals } from '../classic-totals.ts'
import { EarliestDeadline } from '../earliest-deadline.ts'
import type { MemberProtocol } from '../member-protocol.ts'
import { Tally } from '../tally.ts'
import { type ClassicMember, type MemberSettings, memberDeadline } from './classic-member.ts'
import { RewriteBudget } from './rewrite-budget.ts'

/**
 * State transitions:
 * - Empty -> PreparingRebalance: a member joins.
 * - PreparingRebalance -> CompletingRebalance: all members have joined.
 * - PreparingRebalance -> Empty: no members remain.
 * - CompletingRebalance -> Stable: the leader sends the assignments.
 * - CompletingRebalance, Stable -> PreparingRebalance: membership or member metadata changes.
 */
export type ClassicState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable'

/** The phase of a rebalance in which members join. */
export interface JoinPhase {
  deadlineMs: number
  /**
   * Set for the initial rebalance of an empty group, which is extended while new members join
   * (KIP-134).
   */
  readonly initial?: { readonly remainingMs: number; hasNewMember: boolean }
}

export class ClassicGroup {
  readonly kind = 'classic'
  readonly groupId: string
  generationId = 0
  /** For example `consumer` or `connect`. Null for a group that only commits offsets. */
  protocolType: string | null = null
  protocolName: string | null = null
  leaderId: string | null = null
  joinPhase: JoinPhase | undefined
  /** Deadlines of member ids that were issued but not yet used to join (KIP-394). */
  readonly pendingMembers = new Map<string, number>()
  /** Members whose JoinGroup request awaits the next generation. */
  readonly joinedMembers = new Set<string>()
  /** Members of this generation that have not sent SyncGroup yet. */
  readonly pendingSync = new Set<string>()
  syncDeadlineMs = Number.POSITIVE_INFINITY
  /** The size of the assignments that a rebalance has cleared, which it may always replace. */
  reservedBytes = 0
  readonly totals = new ClassicTotals()
  readonly rewriteBudget = new RewriteBudget()
  /** Covers the members and the pending members. */
  readonly earliestDeadline = new EarliestDeadline(() => [
    ...this.pendingMembers.values(),
    ...this.#members.values().map(memberDeadline),
  ])
  /** In join order. */
  readonly #members = new Map<string, ClassicMember>()
  readonly #staticMembers = new Map<string, string>()
  #state: ClassicState = 'Empty'
  #stateTimestampMs: number

  constructor(groupId: string, timestampMs: number) {
    this.groupId = groupId
    this.#stateTimestampMs = timestampMs
  }

  get state(): ClassicState {
    return this.#state
  }

  /** Milliseconds since the epoch. */
  get stateTimestampMs(): number {
    return this.#stateTimestampMs
  }

  get members(): ReadonlyMap<string, ClassicMember> {
    return this.#members
  }

  transitionTo(state: ClassicState, timestampMs: number): void {
    if (state === 'Stable' || state === 'Empty') this.reservedBytes = 0
    // A transition completes pending requests, during which the sessions were suspended.
    this.earliestDeadline.reset()
    this.#state = state
    this.#stateTimestampMs = timestampMs
  }

  addPendingMember(memberId: string, deadlineMs: number): void {
    this.pendingMembers.set(memberId, deadlineMs)
    this.earliestDeadline.include(deadlineMs)
  }

  add(member: ClassicMember): void {
    const { memberId, groupInstanceId } = member
    if (groupInstanceId !== null) {
      assert(
        !this.#staticMembers.has(groupInstanceId),
        `Duplicate group instance id ${groupInstanceId}`,
      )
      this.#staticMembers.set(groupInstanceId, memberId)
    }
    this.pendingMembers.delete(memberId)
    this.#members.set(memberId, member)
    this.totals.add(member, 1)
    this.earliestDeadline.include(memberDeadline(member))
    this.leaderId ??= memberId
  }

  remove(member: ClassicMember): void {
    const { memberId, groupInstanceId } = member
    this.#members.delete(memberId)
    this.totals.add(member, -1)
    this.joinedMembers.delete(memberId)
    this.pendingSync.delete(memberId)
    if (groupInstanceId !== null) this.#staticMembers.delete(groupInstanceId)
    if (this.leaderId === memberId) this.leaderId = this.#members.keys().next().value ?? null
  }

  update(member: ClassicMember, settings: MemberSettings): void {
    this.totals.add(member, -1)
    member.clientId = settings.clientId
    member.clientHost = settings.clientHost
    member.rebalanceTimeoutMs = settings.rebalanceTimeoutMs
    member.sessionTimeoutMs = settings.sessionTimeoutMs
    member.protocols = settings.protocols
    this.totals.add(member, 1)
  }

  renewSession(member: ClassicMember, nowMs: number): void {
    member.sessionDeadlineMs = nowMs + member.sessionTimeoutMs
    this.earliestDeadline.include(memberDeadline(member))
  }

  staticMember(groupInstanceId: string): ClassicMember | undefined {
    return this.#members.get(this.#staticMembers.get(groupInstanceId) ?? '')
  }

  /** Returns the member, or UNKNOWN_MEMBER_ID or FENCED_INSTANCE_ID. */
  validateMember(memberId: string, groupInstanceId: string | null): Result<ClassicMember> {
    if (groupInstanceId !== null) {
      const existing = this.staticMember(groupInstanceId)
      if (existing !== undefined && existing.memberId !== memberId)
        return kafkaErrors.FENCED_INSTANCE_ID
      return existing ?? kafkaErrors.UNKNOWN_MEMBER_ID
    }
    return this.#members.get(memberId) ?? kafkaErrors.UNKNOWN_MEMBER_ID
  }

  /** The longest of the members' rebalance timeouts. */
  get rebalanceTimeoutMs(): number {
    let longestMs = 0
    for (const { rebalanceTimeoutMs } of this.#members.values()) {
      longestMs = Math.max(longestMs, rebalanceTimeoutMs)
    }
    return longestMs
  }

  /** An upper bound for the size of the members in the group's record. */
  get storedBytes(): number {
    const assignments = this.#members.values().map(({ assignment }) => assignment.length)
    return assignments.reduce((sum, bytes) => sum + bytes, this.totals.storedBytes)
  }

  /** Whether a member with these protocols has one in common with all others. */
  supportsProtocols(protocolType: string, protocols: readonly MemberProtocol[]): boolean {
    if (this.#members.size === 0) return protocolType !== '' && protocols.length > 0
    return (
      protocolType === this.protocolType && this.totals.findCommonProtocol(protocols) !== undefined
    )
  }

  /** The protocol with the most votes among those that all members support. */
  selectProtocol(): string {
    const votes = new Tally<string>()
    for (const { protocols } of this.#members.values()) {
      const vote = this.totals.findCommonProtocol(protocols)
      assert(vote !== undefined, `A member of ${this.groupId} shares no protocol with the others`)
      votes.add(vote.name, 1)
    }
    const selected = votes.mostFrequent()
    assert(selected !== undefined, `Cannot select a protocol for empty group ${this.groupId}`)
    return selected
  }
}
