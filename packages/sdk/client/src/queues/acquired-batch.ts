/**
 * Records that a share fetch has acquired (locked for this member), but that are not decoded yet. A
 * process with many consumers can thus decide when to spend the memory and time for each batch.
 */
import { kafkaErrors } from '@naru/model'
import { batchesOf, lastOffsetAt, leaderEpochAt, recordRunsOf } from '@naru/records'
import { retainedBytes } from '../consumer/read-budget.ts'
import { type RunWrapper, wrapRun } from '../consumer/wrapped-runs.ts'
import { brokerError } from '../errors.ts'
import { type AcquiredRange, decodeAcquisition, type OffsetRange } from './acquired-records.ts'
import type { RecordLock } from './record-lock.ts'
import type { RecordLocks } from './record-locks.ts'
import { AcquiredRecord } from './share-record.ts'

interface Session {
  readonly locks: RecordLocks
  onChange(): void
}

export interface DecodedBatch {
  readonly records: readonly AcquiredRecord[]
  /** The memory that the records keep alive, besides the fetch response. */
  readonly sizeBytes: number
}

/** The acquired offsets of one batch. Their locks are renewed like those of decoded records. */
export class AcquiredBatch {
  readonly #session: Session
  readonly #bytes: Buffer
  readonly #ranges: AcquiredRange[] = []
  readonly #locks = new Map<bigint, RecordLock>()

  private constructor(session: Session, bytes: Buffer) {
    this.#session = session
    this.#bytes = bytes
  }

  /** Locks each acquired offset, and assigns it to the first batch that does not end before it. */
  static split(
    session: Session,
    { bytes, acquired }: { bytes: Buffer; acquired: readonly AcquiredRange[] },
    lock: (range: OffsetRange) => RecordLock,
  ): AcquiredBatch[] {
    const result: AcquiredBatch[] = []
    const batches = batchesOf(bytes)
    let lastOffset = -1n
    for (const { deliveryCount, ...range } of acquired) {
      for (let offset = range.firstOffset; offset <= range.lastOffset; offset++) {
        if (offset > lastOffset) {
          const next = nextReaching(batches, offset)
          lastOffset = next === undefined ? range.lastOffset : lastOffsetAt(next, 0)
          result.push(new AcquiredBatch(session, next ?? Buffer.alloc(0)))
        }
        const batch = result.at(-1) as AcquiredBatch
        const bounds = { firstOffset: offset, lastOffset: offset }
        batch.#ranges.push({ ...bounds, deliveryCount })
        batch.#locks.set(offset, lock(bounds))
      }
    }
    return result
  }

  /** The number of acquired offsets. Some may turn out to have no record, as after compaction. */
  get count(): number {
    return this.#locks.size
  }

  /** The leader epoch in which the batch was written. Requires a batch that has records. */
  get leaderEpoch(): number {
    return leaderEpochAt(this.#bytes, 0)
  }

  /** Releases the records of a batch that cannot be decoded, which counts as a failed attempt. */
  release(error: string): void {
    const { locks, onChange } = this.#session
    for (const lock of this.#locks.values())
      locks.acknowledge(lock, { type: 'release', error }).catch(() => {})
    onChange()
  }

  /**
   * Returns the records that are still locked, each as the wrapper of a run. Call it once.
   *
   * @throws NaruError if the batch is corrupt, or decompresses to more than `maxBytes`.
   */
  decode(maxBytes?: number): DecodedBatch {
    const session = this.#session
    const lockOf = (offset: bigint) => this.#locks.get(offset) as RecordLock
    const { records, gaps, unreadable } = decodeAcquisition(
      this.#bytes,
      this.#ranges,
      maxBytes,
      wrapEach,
    )
    for (const { firstOffset, reason: message } of unreadable)
      throw brokerError(kafkaErrors.INVALID_RECORD, `read ${lockOf(firstOffset).name}`, { message })
    // If one of these acknowledgements fails, its offset is acquired again.
    for (const gap of gaps)
      session.locks.acknowledge(lockOf(gap.firstOffset), { type: 'gap' }).catch(() => {})
    if (gaps.length > 0) session.onChange()
    const held = records.flatMap(({ record, deliveryCount }) => {
      const lock = lockOf(record.offset)
      return lock.lostError ? [] : new AcquiredRecord(session, lock, record, deliveryCount)
    })
    const stored = held.map(({ record }) => record)
    return { records: held, sizeBytes: retainedBytes(stored, this.#bytes) }
  }
}

function* wrapEach(...args: Parameters<typeof recordRunsOf>): Generator<RunWrapper[]> {
  for (const run of recordRunsOf(...args))
    yield Array.from({ length: run.length }, (_, index) => wrapRun(run.slice(index, index + 1)))
}

/** `Iterator.find` would close the iterator. */
function nextReaching(batches: Iterator<Buffer>, offset: bigint): Buffer | undefined {
  for (let next = batches.next(); next.done !== true; next = batches.next()) {
    if (lastOffsetAt(next.value, 0) >= offset) return next.value
  }
  return undefined
}
