/** The request and the responses of `POST /mirrors/NAME/promote`. */
import { type Static, Type } from '@naru/service-kit'
import { topicPatterns } from '../definition.ts'
import type { GroupReset } from '../sync/group-alignment.ts'

const flag = (description: string) => Type.Optional(Type.Boolean({ description }))

export const promotionRequest = Type.Object(
  {
    /** Empty for all topics that are not promoted yet. */
    topics: topicPatterns,
    force: flag('Promotes topics that have not caught up, or whose source is unreachable'),
    dryRun: flag('Only checks that the topics can be promoted'),
    keepGroups: Type.Optional(
      Type.Array(Type.String(), { description: 'Groups that keep their offsets on the target' }),
    ),
    fingerprint: Type.Optional(
      Type.String({ description: 'From a dry run. Fails the request if the plan has changed' }),
    ),
  },
  { additionalProperties: false },
)

export type PromotionRequest = Static<typeof promotionRequest>

export interface PromotedTopic {
  readonly topic: string
  readonly partitions: number
  /**
   * The offsets that groups had committed on the target, and that the promotion moves back or
   * deletes to match the source.
   */
  readonly resets: readonly GroupReset[]
}

export interface Promotion {
  readonly topics: readonly PromotedTopic[]
  /**
   * What the target will lack, such as topics that the mirror does not select or settings that it
   * cannot copy, and the failed checks that a forced promotion overrides.
   */
  readonly warnings: readonly string[]
  /**
   * A hash of the topics and, unless the promotion is forced, of their log end offsets on the
   * source. Passing it from a dry run to the real request detects changes in between.
   */
  readonly fingerprint: string
}

/**
 * The steps in their order. A promotion can be cancelled until `promoting` begins.
 * - `queued`: waits for an earlier request to end.
 * - `comparing`: checks that the source has stopped growing and the copies have caught up.
 * - `auditing`: looks for keys that a compacted copy keeps although the source has deleted them.
 * - `preparing`: stores where each copy ends, and sets the offsets of groups on the target.
 * - `promoting`: ends the copying, and makes the topics writable.
 */
export type PromotionStep = 'queued' | 'comparing' | 'auditing' | 'preparing' | 'promoting'

/** Connects a running promotion to its caller. */
export interface PromotionControl {
  readonly signal: AbortSignal
  onStep(step: PromotionStep): void
}

/**
 * A line of the response for `Accept: application/x-ndjson`. The current step is repeated twice a
 * second, and the last line has the result or the error. A status below 500 means that the request
 * has promoted no topic.
 */
export interface PromotionEvent {
  readonly step?: PromotionStep
  readonly result?: Promotion
  readonly error?: { readonly status: number; readonly message: string }
}
