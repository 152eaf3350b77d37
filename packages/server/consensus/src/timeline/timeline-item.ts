import type { TimelineEvent } from '@naru/metadata'

/**
 * Why events are missing, in order: a snapshot replaced the entries, this node was an observer, the
 * write queue overflowed, the disk failed, the file is corrupt, or retention deleted them.
 */
export const gapReasons = [
  'snapshot',
  'observer',
  'overload',
  'disk',
  'unreadable',
  'retention',
] as const
export type GapReason = (typeof gapReasons)[number]

/** An inclusive range of entries whose events are missing on this node. */
export interface TimelineGap {
  readonly kind: 'gap'
  readonly fromIndex: bigint
  readonly index: bigint
  readonly reason: GapReason
}

/** Events of one entry, in order; the events of a large one come in several items. */
export interface EntryEvents {
  readonly kind: 'events'
  readonly index: bigint
  /** Whether this is the entry's last item. */
  readonly isLast: boolean
  readonly events: readonly TimelineEvent[]
}

export type TimelineItem = EntryEvents | TimelineGap

/**
 * A resume position: a metadata log index, valid on any voter, and an optional local file position.
 */
export interface TimelinePosition {
  readonly index: bigint
  readonly cursor?: { readonly path: string; readonly position: number }
}

export interface TimelinePage {
  readonly items: readonly TimelineItem[]
  readonly next: TimelinePosition
  /** Whether the read reached the end of the timeline. */
  readonly isEnd: boolean
}
