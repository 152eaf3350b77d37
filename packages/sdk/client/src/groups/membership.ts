import type { Cursor, PartitionPosition } from '../consumer/assignment.ts'
import type { ConsumerGroupMetadata } from '../group-metadata.ts'
import type { TopicPartition } from '../partition-views.ts'

/** The defaults of Kafka's Java consumer, which refreshes topics less often. */
export const groupDefaults = {
  strategies: ['range', 'cooperative-sticky'],
  autoCommitIntervalMs: 5_000,
  heartbeatIntervalMs: 3_000,
  sessionTimeoutMs: 45_000,
  maxPollIntervalMs: 300_000,
  topicRefreshIntervalMs: 30_000,
} as const

/** A member of a group, of either protocol. */
export interface Membership {
  /** The identity used in offset commits. */
  readonly groupMetadata: ConsumerGroupMetadata
  /** Participates in the group until stopped, then leaves. Rejects on a fatal error. */
  run(): Promise<void>
  requestRejoin(): void
  stop(): void
}

/**
 * The broker that runs a member on behalf of a gRPC stream. Such a member joins only once, because
 * its join fences the holder of its instance id. If the member of a frozen broker rejoined after
 * the thaw, it would take the partitions from the stream that has replaced it.
 */
export interface MemberHost {
  /** Whether a static member that stops now keeps its assignment for a successor. */
  expectsSuccessor(): boolean
  /**
   * The cursor whose progress is committed in place of the current one, or undefined for none. The
   * member reads on after a gap, but must not commit past it until the client has seen it.
   */
  cursorToCommit(current: Cursor): Cursor | undefined
  /** Called after each successful commit of progress. */
  onCommitted?(offsets: readonly PartitionPosition[]): void
}

/** Applies assignment changes to the partitions that a member consumes. */
export interface AssignmentHandler {
  /** Includes the partitions whose start offsets are still being looked up. */
  readonly partitions: readonly TopicPartition[]
  /** Whether processing a record has exceeded `maxPollIntervalMs`. */
  readonly isStalled: boolean
  add(partitions: readonly TopicPartition[]): Promise<void>
  /**
   * Resolves when no record of these partitions is being processed, and their offsets are
   * committed.
   */
  revoke(partitions: readonly TopicPartition[]): Promise<void>
  /** Drops all partitions without committing; other members may already own them. */
  lose(): Promise<void>
  /** Resolves when no record is being processed. */
  idle(): Promise<void>
}

/** Returns the partitions of `a` that are not in `b`. */
export function difference(
  a: readonly TopicPartition[],
  b: readonly TopicPartition[],
): TopicPartition[] {
  return a.filter(
    ({ topic, partition }) =>
      !b.some((other) => other.topic === topic && other.partition === partition),
  )
}
