import { assert, max, min } from '@naru/base'
import { beginAttempt, type Lock, type Range } from './range.ts'
import type { OffsetRange } from './snapshot.ts'

/** A partition's default number of locks. Beyond that, the oldest are forgotten. */
const maxOffsets = 2_000

/**
 * The expired locks of Naru's workers on records that have not been delivered since.
 *
 * A worker whose event loop was blocked acknowledges late. Failing that would run a finished job
 * again, although no other member has seen it. So the worker gets its lock back, and the expiry no
 * longer counts as an attempt. Nothing is stored, so this ends with the leader.
 */
export class ExpiredLocks {
  readonly #byOffset = new Map<bigint, { readonly lock: Lock; readonly deliveryCount: number }>()

  /** Takes an acquired range whose lock is expiring. Kafka's clients keep Kafka's behavior. */
  add({ firstOffset, lastOffset, lock, deliveryCount }: Range): void {
    if (!lock?.isDurable) return
    const attempt = { lock, deliveryCount }
    for (let offset = firstOffset; offset <= lastOffset; offset++)
      this.#byOffset.set(offset, attempt)
    const excess = Math.max(0, this.#byOffset.size - maxOffsets)
    for (const offset of this.#byOffset.keys().take(excess)) this.#byOffset.delete(offset)
  }

  /** Must be called for records that are delivered again. */
  delete({ firstOffset, lastOffset }: OffsetRange): void {
    for (let offset = firstOffset; this.#byOffset.size > 0 && offset <= lastOffset; offset++)
      this.#byOffset.delete(offset)
  }

  deleteMember(memberId: string): void {
    for (const [offset, { lock }] of this.#byOffset)
      if (lock.memberId === memberId) this.#byOffset.delete(offset)
  }

  /** Whether the member can get back its locks on all records of `range` within `bounds`. */
  canRestore(memberId: string, range: Range, bounds: OffsetRange): boolean {
    if (range.state !== 'available') return false
    const lastOffset = min(range.lastOffset, bounds.lastOffset)
    for (let offset = max(range.firstOffset, bounds.firstOffset); offset <= lastOffset; offset++)
      if (this.#byOffset.get(offset)?.lock.memberId !== memberId) return false
    return true
  }

  /** Resumes the attempts within `bounds`, which `canRestore` has allowed. */
  restore(bounds: OffsetRange, records: { isolate(bounds: OffsetRange): Range[] }): void {
    if (this.#byOffset.size === 0) return
    for (const { state, firstOffset, lastOffset } of records.isolate(bounds)) {
      for (let offset = firstOffset; state === 'available' && offset <= lastOffset; offset++) {
        const attempt = this.#byOffset.get(offset)
        assert(attempt !== undefined, () => `Offset ${offset} must have an expired lock`)
        const [record] = records.isolate({ firstOffset: offset, lastOffset: offset }) as [Range]
        beginAttempt(record, attempt.lock)
        record.deliveryCount = attempt.deliveryCount
        this.#byOffset.delete(offset)
      }
    }
  }
}
