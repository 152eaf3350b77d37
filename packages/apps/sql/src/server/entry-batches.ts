/**
 * Bounds the rate of the processing log without losing the position of a row. A replay can make
 * every row late, and a wrong format makes every row fail. Beyond a query's allowance for the
 * second, one entry stands for many rows of a partition, and lists their offsets.
 */
import type { ProcessingLogEntry } from '../topology/runtime.ts'
import { maxMessageLength } from './query-report.ts'

const maxSingleEntries = 100
const maxRanges = 500

type Write = (queryId: string, entry: ProcessingLogEntry) => void

interface Batch {
  readonly queryId: string
  readonly first: ProcessingLogEntry
  readonly ranges: { readonly from: bigint; to: bigint }[]
  count: number
}

export class EntryBatches {
  readonly #write: Write
  /** By query and stage, so that late rows do not crowd out the reasons of failures. */
  readonly #singles = new Map<string, number>()
  readonly #batches = new Map<string, Batch>()

  constructor(write: Write) {
    this.#write = write
  }

  add(queryId: string, entry: ProcessingLogEntry): void {
    const { stage, message, position } = entry
    const source = `${queryId} ${stage}`
    const singles = (this.#singles.get(source) ?? 0) + 1
    this.#singles.set(source, singles)
    if (singles <= maxSingleEntries) {
      this.#write(queryId, { ...entry, message: message.slice(0, maxMessageLength) })
      return
    }
    const id = `${source} ${position?.topic} ${position?.partition}`
    const batch = this.#batches.get(id) ?? { queryId, first: entry, ranges: [], count: 0 }
    this.#batches.set(id, batch)
    batch.count++
    if (position === undefined) return
    const { offset } = position
    const last = batch.ranges.at(-1)
    if (last !== undefined && (offset === last.to || offset === last.to + 1n)) last.to = offset
    else batch.ranges.push({ from: offset, to: offset })
    if (batch.ranges.length < maxRanges) return
    this.#batches.delete(id)
    this.#writeBatch(batch)
  }

  /** Writes the pending entries, and renews the allowances. */
  flush(): void {
    for (const batch of this.#batches.values()) this.#writeBatch(batch)
    this.#batches.clear()
    this.#singles.clear()
  }

  #writeBatch({ queryId, first, ranges, count }: Batch): void {
    const offsets = ranges.map(({ from, to }) => (from === to ? `${from}` : `${from}-${to}`))
    const place = offsets.length > 0 ? `, for the offsets ${offsets.join(', ')}` : ''
    const rest = count > 1 ? `. This is the first of ${count} such entries${place}` : ''
    this.#write(queryId, { ...first, message: first.message.slice(0, maxMessageLength) + rest })
  }
}
