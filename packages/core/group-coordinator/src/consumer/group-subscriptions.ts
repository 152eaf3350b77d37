import { type ClassicMemberFields, ClassicTotals } from '../classic-totals.ts'
import { Tally } from '../tally.ts'
import type { ConsumerMember, MemberSubscription, VisibleMatches } from './consumer-member.ts'
import type { GroupTopics } from './group-topics.ts'
import { PatternUnion } from './pattern-union.ts'
import { noTopics, TopicLists } from './topic-lists.ts'

type Subscriber = Pick<ConsumerMember, 'memberId' | 'subscription' | 'visibleMatches'>

/**
 * Totals over the subscriptions of a group, so that a request need not visit the other members.
 *
 * A member subscribes by names or by a pattern. With ACLs, a pattern selects only the topics that
 * the member may describe. These *visible matches* are treated like a list of names. Patterns
 * without them are matched once for the whole group.
 */
export class GroupSubscriptions {
  /** The subscribed names and the visible matches of the members. */
  readonly lists: TopicLists
  readonly assignors = new Tally<string>()
  readonly classic = new ClassicTotals()
  /** The patterns of members without `visibleMatches`. */
  readonly #patterns = new Tally<string>()
  /** Undefined while there are no `#patterns`, as in most groups. */
  #union: PatternUnion | undefined
  readonly #onTopicsChanged: () => void

  /** `onTopicsChanged` is called when a change of a member may have changed `topicNames`. */
  constructor(onTopicsChanged: () => void) {
    this.lists = new TopicLists(onTopicsChanged)
    this.#onTopicsChanged = onTopicsChanged
  }

  /** The names of the topics that any member subscribes to; some may not exist. */
  topicNames(topics: GroupTopics): ReadonlySet<string> {
    return new Set([...this.lists.names(), ...this.resolvePatterns(topics)])
  }

  /** The union of `patternMatches`. It costs only as much as has changed since the last call. */
  resolvePatterns(topics: GroupTopics): Iterable<string> {
    if (this.#patterns.counts.size === 0) return noTopics
    this.#union ??= new PatternUnion()
    return this.#union.update(this.#patterns.counts, topics)
  }

  /** The matches of each distinct pattern, apart from those that are in `lists`. */
  patternMatches(topics: GroupTopics): Iterable<ReadonlySet<string>> {
    return this.#patterns.counts.keys().map((pattern) => topics.matching(pattern).names)
  }

  /** Gives the member a subscription, in which the topic lists are replaced by shared ones. */
  update(
    member: ConsumerMember,
    subscription: MemberSubscription,
    matches: VisibleMatches | undefined,
  ): void {
    const previous = { ...member }
    const topicNames = this.lists.acquire(subscription.topicNames)
    member.subscription = { ...subscription, topicNames }
    member.visibleMatches = matches && { ...matches, names: this.lists.acquire(matches.names) }
    this.#count(member, 1)
    // The old lists are released last, so that an unchanged one is not dropped and built again.
    this.remove(previous)
  }

  remove(member: Subscriber): void {
    this.lists.release(member.subscription.topicNames)
    this.lists.release(member.visibleMatches?.names ?? noTopics)
    this.#count(member, -1)
  }

  #count(member: Subscriber, delta: 1 | -1): void {
    const { assignor, topicPattern } = member.subscription
    const classic = classicFieldsOf(member)
    if (classic !== undefined) this.classic.add(classic, delta)
    if (assignor !== null) this.assignors.add(assignor, delta)
    if (topicPattern === '' || member.visibleMatches !== undefined) return
    if (this.#patterns.add(topicPattern, delta)) this.#onTopicsChanged()
    if (this.#patterns.counts.size === 0) this.#union = undefined
  }
}

/** Undefined for a member with the consumer protocol. */
export function classicFieldsOf(member: Subscriber): ClassicMemberFields | undefined {
  const { instanceId: groupInstanceId, clientId, classic } = member.subscription
  if (classic === null) return undefined
  return { memberId: member.memberId, groupInstanceId, clientId, protocols: classic.protocols }
}
