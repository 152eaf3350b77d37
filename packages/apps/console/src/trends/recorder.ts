/**
 * Records the console's trend charts. At every step of 10 seconds, it samples the cluster and
 * stores the result as a frame (frame.ts). It then synchronizes with the *archive*, the topic that
 * keeps the frames. Each console does so on its own, so replicas need no leader, and fill each
 * other's gaps.
 */
import { type Clock, type Logger, sleep } from '@naru/base'
import { NaruError, type TopicPartition, type TopicView } from '@naru/client'
import type { ClusterSample } from '@naru/monitoring'
import { HealthTracker } from '../cluster/health.ts'
import { decodeFrame, encodeFrame, fine, outageFrame, type Row, stepStart } from './frame.ts'
import { firstWritten, sampleFrame, type TimedSample } from './sample-frame.ts'
import { type Omissions, TrendStore } from './trend-store.ts'

export interface LagReading {
  readonly groupId: string
  readonly rows: readonly Row[] | 'denied' | 'omitted'
}

/** Calls stop retrying when their signal aborts. */
export interface Source {
  sample(signal: AbortSignal): Promise<ClusterSample | 'denied'>
  lags(topics: readonly TopicView[], signal: AbortSignal): AsyncIterable<LagReading>
  startOffsets(
    topics: readonly TopicView[],
    signal: AbortSignal,
  ): Promise<(TopicPartition & { readonly start: bigint })[]>
}

export interface Archive {
  readonly name: string
  /** `new`: the next read starts at the beginning of a topic that was not open before. */
  open(mayCreate: boolean): Promise<'missing' | 'new' | 'known'>
  /** Yields the values since the last read. */
  read(): AsyncIterable<Buffer | null>
  write(record: { key: string; value: string }): Promise<void>
}

/** The trends of one cluster, as the routes see them. */
export interface Trends {
  readonly store: TrendStore
  /** Why the trends are absent, or will not survive a restart. */
  readonly notes: readonly string[]
  /** As of the latest sample. */
  readonly omitted: Omissions
  readonly deniedGroups: ReadonlySet<string>
}

/** From the start of a sample: when it stops retrying, and when it stops waiting for lags. */
const retryMs = 4000
const deadlineMs = 8000
/** Keeps a timer that is slightly early from sampling a step twice. */
const phaseMs = 100
const minIntervalMs = 1000

const deniedNote =
  "No trends are recorded, because the console's own user may not describe the cluster and all topics. `naru security services` grants that."

export class Recorder implements Trends {
  readonly store = new TrendStore()
  omitted: Omissions = { topics: new Set(), groups: new Set() }
  deniedGroups: ReadonlySet<string> = new Set()
  readonly #source: Source
  readonly #archive: Archive | undefined
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #health: HealthTracker
  readonly #problems = new Map<'sampling' | 'saving', string>()
  #last: TimedSample | undefined
  /** Before the first response, a failure may be a wrong address, so it counts as no outage. */
  #hasResponded = false
  /** Monotonic. A request cannot be cancelled, so each kind of work waits for its predecessor. */
  #samplingSinceMs: number | undefined
  #isReadingLags = false
  #isSaving = false
  #isLoading = false

  constructor(source: Source, archive: Archive | undefined, env: { clock: Clock; logger: Logger }) {
    this.#source = source
    this.#archive = archive
    this.#clock = env.clock
    this.#logger = env.logger
    this.#health = new HealthTracker(env.clock)
  }

  get notes(): string[] {
    return [...this.#problems.values(), ...(this.#isLoading ? ['Loading earlier samples.'] : [])]
  }

  /** Resolves when `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const clock = this.#clock
    let dueMs = clock.monotonic()
    while (!signal.aborted) {
      // A late timer means that this process was suspended. The response may then be waiting
      // unread, so a pending sample proves no outage.
      const wasRunning = clock.monotonic() - dueMs < retryMs
      if (this.#samplingSinceMs === undefined) void this.#step(signal)
      else if (wasRunning && clock.monotonic() - this.#samplingSinceMs > deadlineMs) {
        const atMs = stepStart(fine, clock.now())
        this.#recordOutage(atMs - fine.stepMs)
        this.#recordOutage(atMs)
      }
      const delayMs = Math.max(minIntervalMs, fine.stepMs - (clock.now() % fine.stepMs) + phaseMs)
      dueMs = clock.monotonic() + delayMs
      await sleep(clock, delayMs, signal)
    }
  }

  async #step(shutdown: AbortSignal): Promise<void> {
    const clock = this.#clock
    const [atMs, takenMs] = [stepStart(fine, clock.now()), clock.monotonic()]
    using timers = new DisposableStack()
    const after = (delayMs: number) => {
      const expiry = new AbortController()
      const timer = clock.setTimer(delayMs, () => expiry.abort())
      timers.defer(() => timer.cancel())
      return expiry.signal
    }
    const [retries, deadline] = [after(retryMs), after(deadlineMs)]
    this.#samplingSinceMs = takenMs
    try {
      const sample = await this.#source.sample(retries).finally(() => {
        this.#samplingSinceMs = undefined
      })
      if (shutdown.aborted) return
      this.#hasResponded = sample !== 'denied'
      this.#report('sampling', sample === 'denied' ? deniedNote : undefined)
      if (sample === 'denied') return
      const durationMs = clock.monotonic() - takenMs
      await this.#record(atMs, { sample, takenMs, durationMs }, deadline)
      void this.#save(sample, shutdown)
    } catch (error) {
      if (!shutdown.aborted) this.#onFailure(atMs, error)
    }
  }

  async #record(startMs: number, now: TimedSample, deadline: AbortSignal): Promise<void> {
    const clock = this.#clock
    const atMs = now.durationMs > fine.stepMs ? stepStart(fine, clock.now()) : startMs
    // A slow sample yields no rates, because it is unknown when its offsets were read.
    const isPrompt = now.durationMs < retryMs
    const last = isPrompt ? this.#last : undefined
    this.#last = isPrompt ? now : undefined
    const [baseline, readings] = await Promise.all([
      last && this.#withUnusedLogs(last, now.sample, deadline),
      this.#readLags(now.sample.topics, deadline),
    ])
    const frame = sampleFrame(atMs, baseline, now, this.#health)
    const idsWith = (state: LagReading['rows']) =>
      new Set(readings.filter(({ rows }) => rows === state).map(({ groupId }) => groupId))
    const lags = readings.flatMap(({ rows }) => (typeof rows === 'string' ? [] : rows))
    const { topics, groups } = this.store.record({ ...frame, lags }, clock.now()) ?? this.omitted
    this.omitted = { topics, groups: groups.union(idsWith('omitted')) }
    this.deniedGroups = idsWith('denied')
  }

  /**
   * Completes the previous sample, so that the first writes to a partition count in its rate. A
   * broker reports no offsets for an unused log. That log was empty, so it ended at its current
   * start offset.
   */
  async #withUnusedLogs(
    last: TimedSample,
    now: ClusterSample,
    deadline: AbortSignal,
  ): Promise<TimedSample> {
    const topics = firstWritten(last.sample, now)
    if (topics.length === 0) return last
    const reading = this.#source.startOffsets(topics, deadline).catch((error: unknown) => {
      if (!NaruError.is(error)) this.#logger.error('trends-failed', { err: error })
      return []
    })
    const starts = (await Promise.race([reading, expiryOf(deadline)])) ?? []
    const ends = starts.map(({ start, ...partition }) => ({ ...partition, end: start }))
    return { ...last, sample: { ...last.sample, endOffsets: [...last.sample.endOffsets, ...ends] } }
  }

  /** The groups that have not been read by the deadline have a gap. */
  async #readLags(topics: readonly TopicView[], deadline: AbortSignal): Promise<LagReading[]> {
    if (this.#isReadingLags || deadline.aborted) return []
    const readings: LagReading[] = []
    const read = async () => {
      this.#isReadingLags = true
      try {
        for await (const reading of this.#source.lags(topics, deadline)) readings.push(reading)
      } catch (error) {
        if (!NaruError.is(error)) this.#logger.error('trends-failed', { err: error })
      }
      this.#isReadingLags = false
    }
    await Promise.race([read(), expiryOf(deadline)])
    return [...readings]
  }

  #onFailure(atMs: number, error: unknown): void {
    const isOutage = NaruError.is(error) && error.isRetriable
    if (isOutage && this.#hasResponded) this.#recordOutage(atMs)
    else this.#report('sampling', `No trends are recorded: ${(error as Error).message}`)
  }

  #recordOutage(atMs: number): void {
    if (this.#hasResponded) this.store.record(outageFrame(atMs), this.#clock.now())
  }

  async #save({ cluster, topics }: ClusterSample, shutdown: AbortSignal): Promise<void> {
    const archive = this.#archive
    if (archive === undefined || this.#isSaving || shutdown.aborted) return
    this.#isSaving = true
    try {
      // Does not create the topic in an empty or held cluster, which may be about to be restored.
      // `naru cluster restore` needs a cluster without topics.
      const state = await archive.open(topics.length > 0 && !cluster.isHeld)
      if (state === 'new') this.store.markAllUnsaved()
      this.#isLoading = state === 'new'
      if (state !== 'missing') await this.#exchange(archive, shutdown)
      this.#report('saving', undefined)
    } catch (error) {
      const problem = `A restart of the console would lose the trends that ${archive.name} lacks`
      if (!shutdown.aborted) this.#report('saving', `${problem}: ${(error as Error).message}`)
    }
    this.#isLoading = false
    this.#isSaving = false
  }

  /** Reads first, so that it writes only what no other console has. */
  async #exchange(archive: Archive, shutdown: AbortSignal): Promise<void> {
    const clock = this.#clock
    let skipped = 0
    for await (const value of archive.read()) {
      if (shutdown.aborted) return
      const frame = decodeFrame(value)
      if (frame === undefined) skipped++
      else this.store.load(frame, clock.now())
      await new Promise<void>((resolve) => clock.setImmediate(resolve))
    }
    this.#isLoading = false
    if (skipped > 0) this.#logger.warn('trend-records-skipped', { topic: archive.name, skipped })
    for (const header of this.store.unsaved(clock.now())) {
      const frame = this.store.frame(header)
      if (frame === undefined || shutdown.aborted) continue
      await archive.write(encodeFrame(frame))
      this.store.markSaved(header)
    }
  }

  #report(kind: 'sampling' | 'saving', reason: string | undefined): void {
    if (reason === undefined) return void this.#problems.delete(kind)
    if (!this.#problems.has(kind)) this.#logger.warn('trends-unavailable', { reason })
    this.#problems.set(kind, reason)
  }
}

function expiryOf(deadline: AbortSignal): Promise<undefined> {
  return new Promise((resolve) => deadline.addEventListener('abort', () => resolve(undefined)))
}
