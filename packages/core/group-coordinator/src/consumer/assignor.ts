/** The contract of a server-side partition assignor. */
import type { TopicId } from '@naru/model'
import type { Partitions } from './partitions.ts'

export interface AssignorMember {
  readonly memberId: string
  readonly instanceId: string | null
  /**
   * Subscribed topics. All of them exist. Members with the same subscription should have the same
   * set, because an assignor visits each distinct set once.
   */
  readonly topics: ReadonlySet<TopicId>
  /** The member's previous target assignment. */
  readonly target: Partitions
}

/**
 * Assigns each partition of `counts` to one subscribed member, or in a share group to at least one.
 * Each member is in the result.
 */
export type Assignor = (
  members: readonly AssignorMember[],
  counts: ReadonlyMap<TopicId, number>,
) => ReadonlyMap<string, Partitions>
