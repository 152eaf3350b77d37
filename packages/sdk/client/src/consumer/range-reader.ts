/**
 * Reads a range of offsets of one partition, and accounts for every one of them (decision 0023).
 *
 * Safety checks conclude from a range that some record does not exist. The reader therefore never
 * ends early without saying why, and never joins the records of two different logs. For example, it
 * has read offsets 0 to 9 when an unclean election cuts the log at 5, and producers fill it up to
 * 20 again. The fetch at 10 succeeds, but the leader epochs show the truncation (KIP-320).
 */
import { min } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import { type BatchHeader, batchesOf, readBatchHeader } from '@naru/records'
import { brokerError } from '../errors.ts'
import type { TopicPartition } from '../partition-views.ts'
import { readOperation } from './decode.ts'
import { GapError, type OpenTransaction } from './gap.ts'
import type { LogSource } from './log-source.ts'
import { type Budgeted, type ReadBudget, unlimitedBudget } from './read-budget.ts'
import { pageDecoder, type RecordPage } from './record-pages.ts'
import {
  type BatchFetch,
  type BatchFetchOptions,
  defaultMaxBytes,
  type FetchFrom,
  type FetchPosition,
} from './single-fetch.ts'

/** The offsets from `from` up to, but excluding, `to`. A log that ends before `to` is truncated. */
export interface LogRange extends TopicPartition {
  readonly from: bigint
  readonly to: bigint
}

export interface RangeOptions extends Omit<BatchFetchOptions, 'maxWaitMs'> {
  readonly budget?: ReadBudget | undefined
  /** Waits until an open transaction ends, instead of finishing there. */
  readonly waitsForTransactions?: boolean
}

export interface StoredBatch {
  readonly bytes: Buffer
  readonly header: BatchHeader
}

interface FetchedPart {
  readonly type: 'fetched'
  /** The non-empty batches that overlap the range, including markers and aborted batches. */
  batches(): Iterable<StoredBatch>
  /** Decodes the records of the range that the isolation level exposes. */
  pages(): AsyncIterable<RecordPage>
}

type RangePart =
  | FetchedPart
  | { readonly type: 'gap'; readonly gap: GapError }
  | { readonly type: 'open-transaction'; readonly transaction: OpenTransaction }

const longPollMs = 500

/**
 * Yields the parts of a range in offset order. It continues after a `deleted` gap. Any other gap is
 * the last part, because `to` refers to a log that is gone, and so is an open transaction under
 * `read_committed`. Without either, the range has been read completely.
 */
export async function* readRange(
  source: LogSource,
  range: LogRange,
  options: RangeOptions = {},
): AsyncGenerator<RangePart, undefined> {
  const { topic, partition, to } = range
  const cursor = new RangeCursor(source, { topic, partition, offset: range.from })
  const { budget = unlimitedBudget } = options
  let maxWaitMs = 0
  while (cursor.position.offset < to) {
    options.signal?.throwIfAborted()
    const { position } = cursor
    if (maxWaitMs > 0) options.onWait?.(position, maxWaitMs)
    using held = disposedOnce(
      await budget.fetch(
        () => cursor.fetch({ ...options, maxWaitMs }),
        (result) => (result instanceof GapError ? 0 : result.batches.length),
      ),
    )
    const fetched = held.value
    cursor.advance(fetched)
    maxWaitMs = fetched.nextOffset > position.offset ? 0 : longPollMs
    if (fetched instanceof GapError) {
      yield { type: 'gap', gap: fetched }
      if (fetched.kind !== 'deleted') return
    } else if (fetched.nextOffset > position.offset) {
      const clipped = { ...fetched, nextOffset: min(fetched.nextOffset, to) }
      yield fetchedPart(position, clipped, held, options)
    } else if (position.offset >= fetched.highWatermark) {
      // The high watermark in a new leader's Fetch response may lag behind its predecessor's.
      const end = await source.highWatermark(position)
      if (end > position.offset) continue
      yield { type: 'gap', gap: new GapError({ ...position, kind: 'truncated', nextOffset: end }) }
      return
    } else if (!options.waitsForTransactions) {
      const { lastStableOffset, highWatermark } = fetched
      const transaction = { topic, partition, lastStableOffset, highWatermark }
      yield { type: 'open-transaction', transaction }
      return
    }
  }
}

/**
 * All non-empty batches that overlap a range, including markers and uncommitted batches.
 *
 * @throws GapError at any gap.
 */
export async function* readBatches(
  source: LogSource,
  range: LogRange,
  options: Pick<RangeOptions, 'maxBytes'> = {},
): AsyncGenerator<StoredBatch, undefined> {
  const isolationLevel = 'read_uncommitted'
  for await (const part of readRange(source, range, { ...options, isolationLevel }))
    yield* requireFetched(part).batches()
}

/**
 * All visible records of a range, in pages of at most `maxBytes` or one record.
 *
 * @throws GapError at a gap, except at a deletion if `skipsDeleted` is set.
 * @throws NaruError, which is retriable, at an open transaction for which it does not wait.
 */
export async function* readPages(
  source: LogSource,
  range: LogRange,
  options: RangeOptions & { readonly skipsDeleted?: boolean } = {},
): AsyncGenerator<RecordPage, undefined> {
  for await (const part of readRange(source, range, options)) {
    if (options.skipsDeleted && part.type === 'gap' && part.gap.kind === 'deleted') continue
    yield* requireFetched(part).pages()
  }
}

function requireFetched(part: RangePart): FetchedPart {
  if (part.type === 'fetched') return part
  if (part.type === 'gap') throw part.gap
  const operation = readOperation({
    ...part.transaction,
    offset: part.transaction.lastStableOffset,
  })
  const message = 'a transaction is open at that offset'
  throw brokerError(kafkaErrors.OFFSET_NOT_AVAILABLE, operation, { message })
}

function fetchedPart(
  from: FetchFrom,
  fetched: BatchFetch,
  memory: Disposable,
  { maxBytes = defaultMaxBytes, budget = unlimitedBudget }: RangeOptions,
): FetchedPart {
  return {
    type: 'fetched',
    batches: () =>
      batchesOf(fetched.batches)
        .map((bytes) => ({ bytes, header: readBatchHeader(bytes) }))
        .filter(({ header }) => header.recordCount > 0 && header.baseOffset < fetched.nextOffset),
    async *pages() {
      const nextPage = pageDecoder(from, fetched, { maxBytes, budget })
      for (let { offset } = from; offset < fetched.nextOffset;) {
        const page = await nextPage()
        // A page is charged for the batches too. A caller that starts another read on the same
        // budget must not wait for memory that it holds itself.
        memory[Symbol.dispose]()
        yield page
        offset = page.nextOffset
      }
    },
  }
}

function disposedOnce<T>(budgeted: Budgeted<T>): Budgeted<T> {
  let held: Disposable | undefined = budgeted
  return {
    value: budgeted.value,
    [Symbol.dispose]() {
      held?.[Symbol.dispose]()
      held = undefined
    },
  }
}

/** A position, and what identifies the log that was read up to it. */
class RangeCursor {
  position: FetchPosition
  readonly #source: LogSource
  /** Where each leader epoch starts among the batches that were read since the last gap. */
  #epochs: { readonly leaderEpoch: number; readonly startOffset: bigint }[] = []
  /** The offset after the last of those batches. */
  #readEnd = 0n
  #validatedEpoch = -1

  constructor(source: LogSource, position: FetchFrom) {
    this.#source = source
    this.position = position
  }

  /** Does not move the cursor, so a budget can repeat it. */
  async fetch(options: BatchFetchOptions): Promise<BatchFetch | GapError> {
    try {
      const fetched = await this.#source.fetchBatches(this.position, options)
      if (fetched.currentLeaderEpoch === this.#validatedEpoch) return fetched
      return (await this.#findTruncation()) ?? fetched
    } catch (error) {
      if (!(error instanceof GapError)) throw error
      return error.kind === 'recreated' ? error : ((await this.#findTruncation()) ?? error)
    }
  }

  advance(fetched: BatchFetch | GapError): void {
    const { nextOffset: offset } = fetched
    if (fetched instanceof GapError) {
      this.position = { ...this.position, offset }
      this.#epochs = []
      return
    }
    this.position = { ...this.position, offset, topicId: fetched.topicId }
    this.#validatedEpoch = fetched.currentLeaderEpoch
    for (const batch of batchesOf(fetched.batches)) {
      const { leaderEpoch, baseOffset: startOffset, lastOffset } = readBatchHeader(batch)
      const lastEpoch = this.#epochs.at(-1)?.leaderEpoch ?? -1
      if (leaderEpoch > lastEpoch) this.#epochs.push({ leaderEpoch, startOffset })
      if (leaderEpoch >= lastEpoch) this.#readEnd = lastOffset + 1n
    }
  }

  async #findTruncation(): Promise<GapError | undefined> {
    const last = this.#epochs.at(-1)
    if (last === undefined) return undefined
    const { leaderEpoch, endOffset } = await this.#source.epochEnd(this.position, last.leaderEpoch)
    if (endOffset < 0n) return undefined
    // The leader responds with an older epoch if it has nothing of the requested one. All that was
    // read in later epochs is then lost, however far the older one extends in the leader's log.
    const lost = this.#epochs.find((entry) => leaderEpoch >= 0 && entry.leaderEpoch > leaderEpoch)
    const nextOffset = min(endOffset, lost?.startOffset ?? endOffset)
    if (nextOffset >= this.#readEnd) return undefined
    return new GapError({ ...this.position, kind: 'truncated', nextOffset })
  }
}
