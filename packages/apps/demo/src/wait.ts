/** The one way in which the demos wait: for as long as there is progress. */

import { type Clock, sleep } from '@naru/base'
import { exitCodes, Failure } from '@naru/cli-kit'
import { NaruError } from '@naru/client'
import { systemClock } from '@naru/platform'

/** The longest step without visible progress, a broker's start, normally takes a few seconds. */
export const stallTimeoutMs = 120_000
const pollIntervalsMs = { synchronous: 5, min: 100, max: 2_000 }

/** Thrown by a probe to say why the wait goes on. A timeout quotes the message. */
export class NotYet extends Error {}

/** Takes a number that grows as the work advances. Only a new maximum counts as progress. */
export type ReportProgress = (amount: number) => void

interface WaitOptions {
  /** Checked between probes, so that no request is still in flight when the wait ends. */
  readonly signal?: AbortSignal | undefined
  readonly clock?: Clock
}

type Outcome<T> = T | false | undefined

/**
 * Calls `probe` until it returns something other than `false` or `undefined`. `NotYet` and the
 * retriable errors of the client continue the wait, because elections happen at any time on a busy
 * machine. The wait does not keep the process alive.
 *
 * @param subject Completes "waiting for ...".
 * @throws Failure after `stallTimeoutMs` without progress.
 */
export async function waitFor<T>(
  subject: string,
  probe: (reportProgress: ReportProgress) => Outcome<T> | Promise<Outcome<T>>,
  { signal, clock = systemClock }: WaitOptions = {},
): Promise<T> {
  let progress = { amount: -Infinity, atMs: clock.monotonic() }
  const reportProgress = (amount: number) => {
    if (amount > progress.amount) progress = { amount, atMs: clock.monotonic() }
  }
  let lastError: Error | undefined
  for (;;) {
    signal?.throwIfAborted()
    const startMs = clock.monotonic()
    let pending: ReturnType<typeof probe>
    try {
      pending = probe(reportProgress)
      const result = await pending
      if (result !== undefined && result !== false) return result
    } catch (error) {
      if (!isTransient(error)) throw error
      lastError = error
    }
    const nowMs = clock.monotonic()
    if (nowMs - progress.atMs >= stallTimeoutMs) throw timeout(subject, lastError)
    // Slow requests mean a busy machine, from which polling must not take the remaining time.
    const { synchronous, min, max } = pollIntervalsMs
    const backoffMs = Math.min(max, min + 3 * (nowMs - startMs))
    await sleep(clock, pending instanceof Promise ? backoffMs : synchronous, signal)
  }
}

/** Repeats an idempotent request until it succeeds, under the rules of `waitFor`. */
export async function retry<T>(
  subject: string,
  request: () => Promise<T>,
  options?: WaitOptions,
): Promise<T> {
  const { result } = await waitFor(subject, async () => ({ result: await request() }), options)
  return result
}

function isTransient(error: unknown): error is Error {
  return error instanceof NotYet || (NaruError.is(error) && error.isRetriable)
}

function timeout(subject: string, cause: Error | undefined): Failure {
  const detail = cause === undefined ? '' : `; last seen: ${cause.message}`
  const message = `Timed out waiting for ${subject}: no progress in ${stallTimeoutMs / 1000} s${detail}`
  return new Failure('NO_RECOVERY', message, { exitCode: exitCodes.timedOut, cause })
}
