/**
 * Checks that a worker loses a lock only for a reason that it can see. A change of leader, a
 * controlled shutdown and the crash of a broker are no such reasons for a durable lock.
 */
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { Job } from './job-log.ts'

/** One side learns that the other has closed a connection this much later, at most. */
const closeLatencyMs = 100
/** Exceeds the request timeout, within which a worker notices that a session has ended. */
const verdictMs = 1_500

interface Loss {
  readonly invariant: string
  readonly detail: string
  readonly lockedMs: number
  readonly atMs: number
}

export class WorkerLocks {
  /** The periods in which a running broker may have ended a session, and released its records. */
  readonly #sessionEnds: { readonly fromMs: number; readonly toMs: number }[] = []
  #losses: Loss[] = []

  /** Whether a lost lock still awaits its explanation. */
  get isInDoubt(): boolean {
    return this.#losses.length > 0
  }

  onSessionEnded(fromMs: number, nowMs: number): void {
    this.#sessionEnds.push({ fromMs: fromMs - closeLatencyMs, toMs: nowMs + closeLatencyMs })
  }

  /** The worker should still have had the lock. */
  onLost({ job, lockedMs }: { job: Job; lockedMs: number }, invariant: string, atMs: number): void {
    const detail = `${job.name}, locked at ${lockedMs}, was lost by ${atMs}`
    this.#losses.push({ invariant, detail, lockedMs, atMs })
  }

  check(nowMs: number): void {
    if (!this.isInDoubt) return
    this.#losses = this.#losses.filter(
      ({ lockedMs, atMs }) =>
        !this.#sessionEnds.some((it) => it.fromMs <= atMs && it.toMs >= lockedMs),
    )
    for (const { invariant, detail, atMs } of this.#losses)
      checkInvariant(nowMs < atMs + verdictMs, invariant, () => detail)
  }
}
