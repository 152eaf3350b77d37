/**
 * Parses and validates the acknowledgements with which the members of a share group report the
 * outcome of their records (KIP-932). A member may acknowledge only records whose lock it holds,
 * with three exceptions: offsets without a record, a repeat of a recent acknowledgement, and an
 * expired lock that can be restored (`expired-locks.ts`).
 */
import { max, min } from '@naru/base'
import { type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { maxTimeMs } from './delays.ts'
import type { ExpiredLocks } from './expired-locks.ts'
import type { OffsetRange } from './snapshot.ts'
import type { UnfinishedRecords } from './unfinished-records.ts'

/** Indexed by their codes on the wire. `gap` says that an offset has no record. */
const acknowledgeTypes = ['gap', 'accept', 'release', 'reject', 'renew'] as const

/** `postpone` is a release with a time, which does not count as a failed attempt. */
export type AcknowledgeType = (typeof acknowledgeTypes)[number] | 'postpone'

/** A longer error is cut off. */
export const maxErrorLength = 1_024

export interface Acknowledgement extends OffsetRange {
  readonly type: AcknowledgeType
  /** For `postpone`: the wall-clock time of the next delivery. */
  readonly retryAtMs?: number | undefined
  /** For `release` and `reject`: why the attempt has failed. */
  readonly error?: string | undefined
}

/** As in ShareFetch and ShareAcknowledge: one type for all offsets, or one for each. */
export interface AcknowledgementBatch extends OffsetRange {
  readonly acknowledgeTypes: readonly number[]
  /** Naru's extension. A `retryAtMs` of 0 or more turns a release into `postpone`. */
  readonly details?:
    | {
        readonly retryAtMs: bigint
        readonly error: string | null
        /** Applied by the caller, before it parses the batch. */
        readonly handover?: { readonly isKept: boolean; readonly claimedEpoch: number } | undefined
      }
    | undefined
}

/**
 * Converts the batches of one partition to sorted, disjoint ranges of one type each. Returns
 * INVALID_REQUEST if they are malformed.
 */
export function parseAcknowledgements(
  batches: readonly AcknowledgementBatch[],
): Result<Acknowledgement[]> {
  const parsed: { -readonly [K in keyof Acknowledgement]: Acknowledgement[K] }[] = []
  for (const batch of batches) {
    const problem = validateBatch(batch, parsed.at(-1)?.lastOffset ?? -1n)
    if (problem !== undefined) return kafkaErrors.INVALID_REQUEST.withMessage(problem)
    const isUniform = batch.acknowledgeTypes.length === 1
    const { retryAtMs, error } = detailsOf(batch)
    let firstOffset = batch.firstOffset
    for (const code of batch.acknowledgeTypes) {
      const named = acknowledgeTypes[code] as AcknowledgeType
      const type = named === 'release' && retryAtMs !== undefined ? 'postpone' : named
      const lastOffset = isUniform ? batch.lastOffset : firstOffset
      const previous = parsed.at(-1)
      const isContinued =
        previous?.type === type &&
        previous.retryAtMs === retryAtMs &&
        previous.error === error &&
        previous.lastOffset + 1n === firstOffset
      if (isContinued) previous.lastOffset = lastOffset
      else parsed.push({ firstOffset, lastOffset, type, retryAtMs, error })
      firstOffset++
    }
  }
  return parsed
}

function detailsOf({ details }: AcknowledgementBatch) {
  if (!details) return { retryAtMs: undefined, error: undefined }
  const { retryAtMs, error } = details
  return {
    retryAtMs: retryAtMs < 0n ? undefined : Math.min(Number(retryAtMs), maxTimeMs),
    // The text is copied, because V8 keeps the whole string in memory for as long as a slice of it.
    error: error === null ? undefined : Buffer.from(error.slice(0, maxErrorLength)).toString(),
  }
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

/**
 * Limits the ranges in a request that refer only to finished offsets. Checking each may decode a
 * page of the state, and unlike other ranges they are not limited by the member's locks.
 */
export const maxFinishedRanges = 1_000
export const tooManyFinished = kafkaErrors.INVALID_REQUEST.withMessage(
  `A request may acknowledge at most ${maxFinishedRanges} ranges of finished offsets`,
)

/** How many acknowledged ranges of a share-partition can be repeated. */
export const maxRecentAcknowledgements = 64

/**
 * Recognizes an acknowledgement that a member sends again, as after a timeout. Finished records
 * have no state. Without this list, a retry, which must succeed, would look like the
 * acknowledgement of a member that has lost its lock to another, which must fail.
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

interface Window {
  readonly startOffset: bigint
  readonly endOffset: bigint
  readonly records: Pick<UnfinishedRecords, 'from'>
  readonly recent: RecentAcknowledgements
}

/** Returns whether the member holds any of the records. The others are gaps or repeats. */
export function validateAcknowledgement(
  acknowledgement: Acknowledgement,
  memberId: string,
  { startOffset, endOffset, records, recent }: Window,
  expired: ExpiredLocks,
): Result<boolean> {
  const { firstOffset, lastOffset, type } = acknowledgement
  if (lastOffset >= endOffset) {
    const message = `An acknowledged offset must be < ${endOffset}, got ${lastOffset}`
    return kafkaErrors.INVALID_REQUEST.withMessage(message)
  }
  let isHeld = false
  let nextOffset = firstOffset
  if (firstOffset < startOffset)
    nextOffset = min(startOffset, recent.endOfRepeat(memberId, acknowledgement))
  for (const range of records.from(firstOffset)) {
    if (range.firstOffset > lastOffset) break
    if (range.firstOffset > nextOffset && type !== 'gap') return notAcquired(nextOffset)
    const isOwn = range.lock?.memberId === memberId
    if (!isOwn && !expired.canRestore(memberId, range, acknowledgement))
      return notAcquired(max(range.firstOffset, nextOffset))
    isHeld = true
    nextOffset = range.lastOffset + 1n
    if (nextOffset > lastOffset) break
  }
  return nextOffset > lastOffset || type === 'gap' ? isHeld : notAcquired(nextOffset)
}

function notAcquired(offset: bigint): KafkaError {
  const message = `The record at offset ${offset} is not acquired by this member`
  return kafkaErrors.INVALID_RECORD_STATE.withMessage(message)
}
