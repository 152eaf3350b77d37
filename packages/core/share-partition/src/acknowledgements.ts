import { max } from '@naru/base'
import { type KafkaError, kafkaErrors, type Result } from '@naru/model'
import type { OffsetRange } from './snapshot.ts'

/** Indexed by their codes on the wire. `gap` says that an offset has no record. */
const acknowledgeTypes = ['gap', 'accept', 'release', 'reject', 'renew'] as const

export type AcknowledgeType = (typeof acknowledgeTypes)[number]

export interface Acknowledgement extends OffsetRange {
  readonly type: AcknowledgeType
}

/** As in ShareFetch and ShareAcknowledge: one type for all offsets, or one for each. */
export interface AcknowledgementBatch extends OffsetRange {
  readonly acknowledgeTypes: readonly number[]
}

/**
 * Converts the batches of one partition to sorted, disjoint ranges of one type each. Returns
 * INVALID_REQUEST if they are malformed.
 */
export function parseAcknowledgements(
  batches: readonly AcknowledgementBatch[],
): Result<Acknowledgement[]> {
  const parsed: { firstOffset: bigint; lastOffset: bigint; type: AcknowledgeType }[] = []
  for (const batch of batches) {
    const problem = validateBatch(batch, parsed.at(-1)?.lastOffset ?? -1n)
    if (problem !== undefined) return kafkaErrors.INVALID_REQUEST.withMessage(problem)
    const isUniform = batch.acknowledgeTypes.length === 1
    let firstOffset = batch.firstOffset
    for (const code of batch.acknowledgeTypes) {
      const type = acknowledgeTypes[code] as AcknowledgeType
      const lastOffset = isUniform ? batch.lastOffset : firstOffset
      const previous = parsed.at(-1)
      const isContinued = previous?.type === type && previous.lastOffset + 1n === firstOffset
      if (isContinued) previous.lastOffset = lastOffset
      else parsed.push({ firstOffset, lastOffset, type })
      firstOffset++
    }
  }
  return parsed
}

function validateBatch(batch: AcknowledgementBatch, previousOffset: bigint): string | undefined {
  const { firstOffset, lastOffset, acknowledgeTypes: codes } = batch
  if (firstOffset <= previousOffset)
    return `An acknowledgement's first offset must be > ${previousOffset}, got ${firstOffset}`
  if (lastOffset < firstOffset)
    return `An acknowledgement's last offset must be >= ${firstOffset}, got ${lastOffset}`
  const size = lastOffset - firstOffset + 1n
  if (codes.length !== 1 && BigInt(codes.length) !== size)
    return `An acknowledgement of ${size} offsets must have 1 or ${size} types, got ${codes.length}`
  const unknown = codes.find((code) => acknowledgeTypes[code] === undefined)
  return unknown === undefined ? undefined : `An acknowledge type must be 0 to 4, got ${unknown}`
}

/** How many acknowledged ranges of a share-partition can be repeated. */
export const maxRecentAcknowledgements = 64

/**
 * Recognizes a repeated acknowledgement, as after a timeout. Finished records have no state, so
 * nothing else tells it from that of a member which had lost its lock.
 */
export class RecentAcknowledgements {
  readonly #entries: { readonly memberId: string; readonly range: Acknowledgement }[] = []

  add(memberId: string, range: Acknowledgement): void {
    if (range.type === 'renew' || range.type === 'gap') return
    if (this.#entries.push({ memberId, range }) > maxRecentAcknowledgements) this.#entries.shift()
  }

  /** The first offset from `firstOffset` on that the member did not just acknowledge like this. */
  endOfRepeat(memberId: string, { firstOffset, type }: Acknowledgement): bigint {
    let endOffset = firstOffset
    if (type === 'gap') return endOffset
    const ranges = this.#entries
      .flatMap(({ memberId: id, range }) => (id === memberId && range.type === type ? range : []))
      .sort((a, b) => Number(a.firstOffset - b.firstOffset))
    for (const range of ranges)
      if (range.firstOffset <= endOffset) endOffset = max(endOffset, range.lastOffset + 1n)
    return endOffset
  }
}

export function notAcquired(offset: bigint): KafkaError {
  const message = `The record at offset ${offset} is not acquired by this member`
  return kafkaErrors.INVALID_RECORD_STATE.withMessage(message)
}
