/**
 * Decides whether a task is *retrying*: whether it makes no progress, in all or part of its work,
 * because it repeats something that fails. There are three causes, and each ends in its own way:
 * - An operation of the connector or of a converter. Its owner reports the end.
 * - A request to the brokers. The client reports only failures, so silence is the end.
 * - A restart. It ends with progress or, since an idle task makes none, with a longer run.
 */
import type { Clock } from '@naru/base'
import { type ClientEvent, NaruError } from '@naru/client'
import { dateOf } from '@naru/platform'
import { messageOf } from './failures.ts'

/** A field of a task's status. */
export interface Retrying {
  readonly reason: string
  /** The time of the first failure, in ISO 8601. */
  readonly since: string
}

/** Consecutive failures of one cause. Times are monotonic. */
interface Episode {
  readonly since: string
  readonly firstMs: number
  readonly lastMs: number
  readonly reason: string
  readonly reasonMs: number
}

/** A failure after a longer run starts a new series of restarts. */
export const stableRunMs = 300_000
/** Shorter trouble, such as the election of a leader, is not shown. */
const blipMs = 2000
/** Messages may differ by a port or a request id, and each new reason is a write of the status. */
const reasonLifetimeMs = 30_000
/** Longer than the client's backoff, and than that plus its request timeout. */
const brokerSilenceMs = { afterError: 3000, afterTimeout: 13_000 }
/** How long a restarted task must run to count as recovered, if it makes no progress. */
const probationMs = { min: 5000, max: 120_000 }
/** A task cleans up between the end of its own retries and the restart that continues them. */
const cleanupMs = 10_000
const maxReasonLength = 1000

export class Retries {
  readonly #clock: Pick<Clock, 'now' | 'monotonic'>
  readonly #operations = new Map<object, Episode>()
  #ended: { readonly episode: Episode; readonly atMs: number } | undefined
  #brokers: { readonly episode: Episode; readonly untilMs: number } | undefined
  #restarts: { readonly episode: Episode; readonly probationMs: number } | undefined
  /** Undefined between two runs. */
  #runStartMs: number | undefined
  #redact: (text: string) => string = String

  constructor(clock: Pick<Clock, 'now' | 'monotonic'>) {
    this.#clock = clock
  }

  /** The latest reason and the earliest time among the causes. Undefined if there is none. */
  get current(): Retrying | undefined {
    const nowMs = this.#clock.monotonic()
    const shown = [...this.#operations.values()].filter(({ firstMs }) => nowMs - firstMs >= blipMs)
    if (this.#brokers !== undefined && nowMs < this.#brokers.untilMs) {
      const { episode } = this.#brokers
      if (episode.lastMs - episode.firstMs >= blipMs) shown.push(episode)
    }
    if (this.#restarts !== undefined && this.#runMs < this.#restarts.probationMs)
      shown.push(this.#restarts.episode)
    if (shown.length === 0) return undefined
    const { reason } = shown.reduce((a, b) => (b.firstMs > a.firstMs ? b : a))
    return { reason, since: earliestOf(shown).since }
  }

  /** @param redact Hides the secrets of the run's config. */
  onRun(redact: (text: string) => string): void {
    this.#redact = redact
    this.#runStartMs = this.#clock.monotonic()
    this.#operations.clear()
  }

  /** The run has failed, and another follows. */
  onRestart(error: unknown): void {
    const nowMs = this.#clock.monotonic()
    const series = this.#runMs <= stableRunMs ? this.#restarts?.episode : undefined
    const earlier = [series, ...this.#operations.values()]
    if (this.#ended && nowMs - this.#ended.atMs < cleanupMs) earlier.push(this.#ended.episode)
    if (this.#brokers && nowMs < this.#brokers.untilMs) earlier.push(this.#brokers.episode)
    const latest = this.#extend(undefined, error)
    const { since, firstMs } = earliestOf([latest, ...earlier.filter((it) => it !== undefined)])
    // Only a repeated failure tells how long an attempt takes. The first may follow hours of work.
    const attemptMs = series === undefined ? 0 : this.#runMs
    this.#restarts = {
      episode: { ...latest, since, firstMs },
      probationMs: Math.min(probationMs.min + 2 * attemptMs, probationMs.max),
    }
    this.#runStartMs = undefined
    this.#operations.clear()
  }

  /** The task has committed a position beyond the one at which its run began. */
  readonly onProgress = (): void => {
    this.#restarts = undefined
    this.#ended = undefined
  }

  /** Implements `TaskContext.reportRetry`. */
  readonly report = (operation: object, error: unknown): void => {
    const episode = this.#operations.get(operation)
    if (error !== undefined) this.#operations.set(operation, this.#extend(episode, error))
    else if (episode !== undefined) {
      this.#operations.delete(operation)
      this.#ended = { episode, atMs: this.#clock.monotonic() }
    }
  }

  /** Observes the task's client. */
  readonly onClientEvent = (event: ClientEvent): void => {
    if (event.type !== 'retry' || !NaruError.is(event.error)) return
    // A busy transactional producer meets this error in every transaction.
    if (event.error.kafka?.name === 'CONCURRENT_TRANSACTIONS') return
    const nowMs = this.#clock.monotonic()
    const { episode, untilMs = 0 } = this.#brokers ?? {}
    const isTimeout = event.error.code === 'NARU_TIMEOUT'
    this.#brokers = {
      episode: this.#extend(nowMs < untilMs ? episode : undefined, event.error),
      untilMs: Math.max(
        untilMs,
        nowMs + brokerSilenceMs[isTimeout ? 'afterTimeout' : 'afterError'],
      ),
    }
  }

  get #runMs(): number {
    return this.#runStartMs === undefined ? 0 : this.#clock.monotonic() - this.#runStartMs
  }

  #extend(episode: Episode | undefined, error: unknown): Episode {
    const nowMs = this.#clock.monotonic()
    if (episode !== undefined && nowMs - episode.reasonMs < reasonLifetimeMs)
      return { ...episode, lastMs: nowMs }
    return {
      since: episode?.since ?? dateOf(this.#clock.now()).toISOString(),
      firstMs: episode?.firstMs ?? nowMs,
      lastMs: nowMs,
      reason: this.#redact(messageOf(error)).slice(0, maxReasonLength),
      reasonMs: nowMs,
    }
  }
}

function earliestOf(episodes: readonly Episode[]): Episode {
  return episodes.reduce((a, b) => (b.firstMs < a.firstMs ? b : a))
}
