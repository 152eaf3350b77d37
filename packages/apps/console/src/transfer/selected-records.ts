import { max, min, pluralize, sleep, TimeSlicer } from '@naru/base'
import type { BatchRecord, GapError, Position } from '@naru/client'
import { HttpError } from '@naru/service-kit'
import { toConsoleError } from '../http/errors.ts'
import { RecordMatcher } from '../records/matcher.ts'
import { type Reader, readOptions } from '../records/search.ts'
import { positionOf, type Selection } from '../records/search-request.ts'

export interface Chunk {
  readonly partition: number
  readonly records: readonly BatchRecord[]
}

interface Range {
  readonly partition: number
  readonly from: bigint
  until: bigint
  /** The offsets to keep, if not all. */
  readonly offsets?: Set<bigint>
}

const maxChunkRecords = 500
/** Chosen records that are further apart are fetched separately. */
const maxGap = 1000n
/** Enough for the transactions of a stream processor, which always has one open. */
const transactionWaitMs = 1000

/**
 * The records of a download or replay, partition by partition. The range is fixed before the first
 * record is read, so a replay to the same topic never reads its own output.
 */
export class SelectedRecords {
  scanned = 0
  readonly matcher: RecordMatcher
  readonly #topic: string
  readonly #selection: Selection
  readonly #reader: Reader
  #ranges: readonly Range[] = []
  /** The partitions whose range ends early, at an open transaction. */
  #unstable: readonly number[] = []
  /** Describes the first deleted offsets of each partition. */
  readonly #gaps = new Map<number, string>()
  #matches = 0
  /** Why reading ended early. */
  #interruption: string | undefined

  private constructor(topic: string, selection: Selection, reader: Reader) {
    this.matcher = new RecordMatcher(topic, selection, reader.decoder)
    this.#topic = topic
    this.#selection = selection
    this.#reader = reader
  }

  /** Rejects if the filter is invalid, or a partition is missing or unavailable. */
  static async open(topic: string, selection: Selection, reader: Reader): Promise<SelectedRecords> {
    const selected = new SelectedRecords(topic, selection, reader)
    const { records } = selection
    selected.#ranges =
      records === undefined ? await selected.#wholeRanges() : await selected.#chosenRanges(records)
    return selected
  }

  /** Yields regularly, with or without matches. A failure ends it, and appears in `problems`. */
  async *chunks(): AsyncGenerator<Chunk> {
    const { caller, budget, signal } = this.#reader
    const onGap = (gap: GapError) => {
      if (gap.kind !== 'deleted') throw gap
      this.#gaps.set(gap.partition, this.#gaps.get(gap.partition) ?? `${gap.message}.`)
    }
    const shared = { ...readOptions, budget, signal, onGap }
    this.#interruption = 'Reading was stopped.'
    try {
      for (const range of this.#ranges) {
        const { partition, from, until } = range
        if (from >= until) continue
        const options = { ...shared, partitions: [partition], from, until }
        for await (const { records } of caller.client.consumeBatches(this.#topic, options)) {
          if (!(yield* this.#select(range, records))) return
        }
        if (signal.aborted) return
      }
      this.#interruption = undefined
    } catch (cause) {
      const error = toConsoleError(cause)
      if (!(error instanceof HttpError)) throw error
      this.#interruption = `Reading failed: ${error.message}.`
    }
  }

  /** The partitions that may have selected records. */
  get partitions(): number[] {
    return this.#ranges.flatMap(({ partition, from, until }) => (from < until ? partition : []))
  }

  /** Whether `chunks` ended before the end of the selection. */
  get isInterrupted(): boolean {
    return this.#interruption !== undefined
  }

  /** Why the chunks lack records of the selection. */
  get problems(): string[] {
    const { undecoded } = this.matcher
    const chosen = this.#ranges.reduce((sum, { offsets }) => sum + (offsets?.size ?? 0), 0)
    const missing = this.#interruption === undefined ? chosen - this.scanned : 0
    return [
      this.#interruption,
      ...(chosen === 0 ? this.#gaps.values() : []),
      this.#unstable.length > 0 &&
        `An open transaction hides the newest messages of partition ${this.#unstable.join(', ')}.`,
      undecoded > 0 && `The filter could not decode ${pluralize(undecoded, 'message')}.`,
      missing > 0 && `${pluralize(missing, 'selected message')} could not be found.`,
    ].filter((problem) => typeof problem === 'string')
  }

  /** Returns false if a match is beyond the limit. */
  async *#select(
    { partition, offsets }: Range,
    batch: readonly BatchRecord[],
  ): AsyncGenerator<Chunk, boolean> {
    const { limit } = this.#selection
    const slicer = new TimeSlicer(this.#reader.clock)
    let records: BatchRecord[] = []
    for (const record of batch) {
      if (offsets?.has(record.offset) === false) continue
      if (slicer.shouldYield()) await slicer.yield()
      if (this.#reader.signal.aborted) return false
      this.scanned++
      if (!(await this.matcher.accepts(partition, record))) continue
      if (++this.#matches > limit) {
        yield { partition, records }
        this.#interruption = `More messages match than the limit of ${limit}.`
        return false
      }
      if (records.push(record) < maxChunkRecords) continue
      yield { partition, records }
      records = []
    }
    yield { partition, records }
    return true
  }

  async #chosenRanges(records: NonNullable<Selection['records']>): Promise<Range[]> {
    const ids = [...new Set(records.map(({ partition }) => partition))]
    const { client } = this.#reader.caller
    const ends = await client.offsets(this.#topic, 'latest', ids, 'read_committed')
    return rangesOf(records).map((range) => {
      return { ...range, until: min(range.until, ends.get(range.partition) ?? 0n) }
    })
  }

  async #wholeRanges(): Promise<Range[]> {
    const { caller, clock, signal } = this.#reader
    const { client } = caller
    const { from, partition: only } = this.#selection
    const { partitions } = await client.admin.describeTopic(this.#topic)
    const ids = partitions.map(({ partition }) => partition).filter((id) => id === (only ?? id))
    if (ids.length === 0) throw new HttpError(404, `Topic ${this.#topic} has no partition ${only}`)
    const resolve = (at: Position) => client.offsets(this.#topic, at, ids, 'read_committed')
    const ends = await client.offsets(this.#topic, 'latest', ids, 'read_uncommitted')
    let stable = await resolve('latest')
    const isUnstable = (id: number) => (stable.get(id) ?? 0n) < (ends.get(id) ?? 0n)
    if (ids.some(isUnstable)) {
      await sleep(clock, transactionWaitMs, signal)
      stable = await resolve('latest')
    }
    this.#unstable = ids.filter(isUnstable)
    const [starts, requested] = await Promise.all([resolve('earliest'), resolve(positionOf(from))])
    return ids.map((partition) => {
      const start = max(starts.get(partition) ?? 0n, requested.get(partition) ?? 0n)
      return { partition, from: start, until: stable.get(partition) ?? start }
    })
  }
}

function rangesOf(records: NonNullable<Selection['records']>): Range[] {
  const sorted = records
    .map(({ partition, offset }) => ({ partition, offset: BigInt(offset) }))
    .sort((a, b) => a.partition - b.partition || Number(a.offset - b.offset))
  const ranges: Range[] = []
  for (const { partition, offset } of sorted) {
    const last = ranges.at(-1)
    if (last?.partition === partition && offset - last.until < maxGap) {
      last.until = offset + 1n
      last.offsets?.add(offset)
    } else ranges.push({ partition, from: offset, until: offset + 1n, offsets: new Set([offset]) })
  }
  return ranges
}
