/** The contract of a server-side partition assignor. */
import type { TopicId } from '@naru/model'
import type { Partitions } from './partitions.ts'

export interface AssignorMember {
  readonly memberId: string
  readonly instanceId: string | null
  /**
   * Subscribed topics, of which those without a count are ignored. Members with the same
   * subscription should have the same set, because an assignor visits each distinct set once.
   */
  readonly topics: ReadonlySet<TopicId>
  /** The member's previous target assignment. */
  readonly target: Partitions
}

/**
 * The work that an assignor may still do before it must yield, so that a large group does not block
 * the event loop. The unit is a *visit*: looking at one topic of one subscription.
 */
export class Budget {
  #visits = 0

  get isSpent(): boolean {
    return this.#visits <= 0
  }

  spend(visits: number): void {
    this.#visits -= visits
  }

  renew(visits: number): void {
    this.#visits = visits
  }
}

/** A computation that yields when it has used up its {@link Budget}. */
export type Steps<T = void> = Generator<void, T>

/**
 * Assigns each partition of `counts` to one subscribed member, or in a share group to at least one.
 * Each member is in the result.
 */
export type Assignor = (
  members: readonly AssignorMember[],
  counts: ReadonlyMap<TopicId, number>,
  budget: Budget,
) => Steps<ReadonlyMap<string, Partitions>>
