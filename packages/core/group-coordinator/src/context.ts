import type { GroupTopics } from './consumer/group-topics.ts'
import type { Outbox } from './outbox.ts'
import type { GroupSettings } from './settings.ts'

/** The inputs and output buffer of one coordinator operation. */
export interface GroupContext {
  /** Monotonic time, used for all deadlines. */
  readonly nowMs: number
  /** Wall-clock time, used in records. */
  readonly timestampMs: number
  readonly settings: GroupSettings
  readonly topics: GroupTopics
  readonly outbox: Outbox
}

export type ClockReading = Pick<GroupContext, 'nowMs' | 'timestampMs'>
