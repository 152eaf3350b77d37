import type { Clock } from '@naru/base'
import { formatPartition, NaruError, type PartitionLag } from '@naru/client'
import { batchApi, type ReadBudget, readPages } from '@naru/client/internal'
import { type Measure, measured } from '@naru/monitoring'
import { type Caller, HttpError } from '@naru/service-kit'
import type { RecordMemory } from '../records/record-memory.ts'

/** The limits of one request. The partitions beyond them are left to later requests. */
const maxLookups = 100
const maxDurationMs = 1000
/** A fetch may return only a transaction marker, so finding a record can take several. */
const maxFetches = 5
const limits = { maxBytes: 1024, isolationLevel: 'read_uncommitted', isBestEffort: true } as const
const maxCached = 10_000
/** Limits how long a timestamp outlives its topic, or the caller's permission to read it. */
const cacheMs = 60_000
/** A record whose timestamp is further in the future has no known age. */
const maxClockSkewMs = 1000

/** `none` if only transaction markers are left to consume. */
type NextRecord = number | 'none' | 'unknown'

export interface Backlog extends PartitionLag {
  /** The first offset that the group has not finished. */
  readonly next: bigint | undefined
}

/** Measures lag in time, by reading the next record of each partition as the caller. */
export class RecordTimes {
  readonly #caller: Caller
  readonly #memory: RecordMemory
  readonly #clock: Clock
  /** Timestamps by partition and offset, oldest entry first. */
  readonly #cache = new Map<string, { timestampMs: number; expiresAtMs: number }>()

  constructor(caller: Caller, memory: RecordMemory, clock: Clock) {
    this.#caller = caller
    this.#memory = memory
    this.#clock = clock
  }

  /** The age of the next record to consume, in milliseconds. The largest lags are read first. */
  async agesOf(lags: readonly Backlog[]): Promise<Map<PartitionLag, Measure>> {
    this.#expire()
    const ages = new Map<PartitionLag, Measure>()
    const deadlineMs = this.#clock.monotonic() + maxDurationMs
    // Eviction needs no handler: no records are kept between reads, and later reads just fail.
    using budget = this.#memory.budget(this.#caller.principal, () => {})
    const topics = [...new Set(lags.flatMap(({ topic, lag }) => (lag ? topic : [])))]
    const readable = await this.#caller.allowedTopics('READ', topics)
    let lookups = 0
    for (const entry of lags.toSorted((a, b) => Number((b.lag ?? 0n) - (a.lag ?? 0n)))) {
      const { end, lag, next: offset } = entry
      ages.set(entry, lag === 0n ? measured(0) : null)
      if (!lag || end === undefined || offset === undefined || !readable.has(entry.topic)) continue
      const key = `${formatPartition(entry)}@${offset}`
      let next: NextRecord | undefined = this.#cache.get(key)?.timestampMs
      if (next === undefined && lookups++ < maxLookups && this.#clock.monotonic() < deadlineMs) {
        next = await this.#read(entry, offset, end, budget).catch(unknownOnFailure)
        const expiresAtMs = this.#clock.monotonic() + cacheMs
        if (typeof next === 'number') this.#cache.set(key, { timestampMs: next, expiresAtMs })
      }
      ages.set(entry, this.#ageOf(next ?? 'unknown'))
    }
    return ages
  }

  async #read(
    { topic, partition }: PartitionLag,
    start: bigint,
    end: bigint,
    budget: ReadBudget,
  ): Promise<NextRecord> {
    const { logs } = this.#caller.client[batchApi]
    const range = { topic, partition, from: start, to: end }
    let fetches = 0
    for await (const { records, nextOffset } of readPages(logs, range, { ...limits, budget })) {
      if (records[0] !== undefined) return Number(records[0].timestamp)
      if (++fetches === maxFetches && nextOffset < end) return 'unknown'
    }
    return 'none'
  }

  #ageOf(next: NextRecord): Measure {
    if (next === 'none') return measured(0)
    if (next === 'unknown' || next < 0) return null
    const ageMs = this.#clock.now() - next
    return ageMs < -maxClockSkewMs ? null : measured(Math.max(0, ageMs))
  }

  #expire(): void {
    for (const [key, { expiresAtMs }] of this.#cache) {
      if (this.#cache.size <= maxCached && expiresAtMs > this.#clock.monotonic()) return
      this.#cache.delete(key)
    }
  }
}

function unknownOnFailure(error: unknown): 'unknown' {
  if (NaruError.is(error) || error instanceof HttpError) return 'unknown'
  throw error
}
