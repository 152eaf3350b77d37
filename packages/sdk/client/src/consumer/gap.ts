/**
 * What a reader learns about records that it does not get (decision 0023).
 *
 * Offsets that compaction has removed, transaction markers and aborted records are not gaps.
 */
import { kafkaErrors } from '@naru/model'
import { NaruError } from '../errors.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'

/**
 * Why a reader cannot continue at its position:
 * - `deleted`: retention or `deleteRecords` has removed the offsets from `offset` up to
 *   `nextOffset`, which the reader has missed.
 * - `truncated`: the log has lost its end, as in an unclean election (KIP-320) or a restore. The
 *   offsets from `nextOffset` on may now hold other records than the reader has seen there.
 * - `recreated`: the topic was deleted, with any records from `offset` on, and created again.
 */
export type GapKind = 'deleted' | 'truncated' | 'recreated'

/** A break between what a reader has read and what the log holds now. */
export interface Gap extends TopicPartition {
  readonly kind: GapKind
  /** The reader's position. */
  readonly offset: bigint
  /** Where reading can continue without skipping a record that still exists. */
  readonly nextOffset: bigint
}

/** The notice of a gap. It is an error so that `onGap` can throw it to stop the reader. */
export class GapError extends NaruError implements Gap {
  /** The topic that has the gap. */
  readonly topic: string
  /** The partition that has the gap. */
  readonly partition: number
  /** What has happened to the log. */
  readonly kind: GapKind
  /** The reader's position. */
  readonly offset: bigint
  /** Where reading can continue without skipping a record that still exists. */
  readonly nextOffset: bigint

  constructor(gap: Gap) {
    super('NARU_BROKER', describeGap(gap), { kafka: kafkaErrors.OFFSET_OUT_OF_RANGE })
    this.topic = gap.topic
    this.partition = gap.partition
    this.kind = gap.kind
    this.offset = gap.offset
    this.nextOffset = gap.nextOffset
  }
}

function describeGap(gap: Gap): string {
  const { offset, nextOffset } = gap
  const name = formatPartition(gap)
  switch (gap.kind) {
    case 'deleted':
      return `Offsets ${offset} to ${nextOffset - 1n} of ${name} were deleted before they were read`
    case 'truncated':
      return `Offset ${offset} of ${name} is not in the log, which may have other records from offset ${nextOffset} on`
    case 'recreated':
      return `Topic ${gap.topic} was deleted and recreated; any records of ${name} from offset ${offset} on were not read`
  }
}

/** The `onGap` of a reader that must not continue. */
export function stopAtGap(gap: GapError): never {
  throw gap
}

/** An open transaction, which hides the rest of a partition from a `read_committed` reader. */
export interface OpenTransaction extends TopicPartition {
  /** The first offset of the transaction, at which the reader waits. */
  readonly lastStableOffset: bigint
  /** The end of the log, including the hidden records. */
  readonly highWatermark: bigint
}

/** The notice of a read to the end that has no `onOpenTransaction`, and might pass for complete. */
export function hiddenRecordsError(open: OpenTransaction): NaruError {
  const message = `The read of ${formatPartition(open)} ends early, because an open transaction hides offsets ${open.lastStableOffset} to ${open.highWatermark - 1n}`
  return new NaruError('NARU_BROKER', message, { kafka: kafkaErrors.OFFSET_NOT_AVAILABLE })
}
