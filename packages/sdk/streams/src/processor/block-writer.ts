/** Collects the rows that one channel has for a repartition topic, and sends them as blocks. */
import { partitionForKey } from '@naru/client'
import { checkPartition } from '../errors.ts'
import type { OutputRecord, RecordCollector, TaskOptions } from './ports.ts'
import { encodeBlock, type Row, rowSizeOf } from './row-block.ts'

/** What a writer collects for all partitions together. It is little enough to be freed young. */
const maxCollectedBytes = 256 << 10
/**
 * The estimated heap cost of a row, besides its size. It also keeps a block below 1,296 rows, so
 * that a place in it takes two digits of the offset metadata (repartition-input.ts).
 */
const rowOverheadBytes = 128

/** The output of a step for a repartition topic. */
export interface OutputRow extends OutputRecord, Row {
  readonly writer: BlockWriter
}

export class BlockWriter {
  readonly topic: string
  readonly channel: number
  readonly #collector: RecordCollector
  /** Undefined in the test driver, whose topics have one partition and need no partitioner. */
  readonly #partitionCount: number | undefined
  readonly #limitBytes: number
  readonly #rows = new Map<number, Row[]>()
  #bytes = 0
  #keylessTurn: number

  constructor(topic: string, channel: number, options: TaskOptions) {
    this.topic = topic
    this.channel = channel
    this.#collector = options.collector
    this.#partitionCount = options.partitionCountOf?.(topic)
    // A limit that was inferred from a rejection can still be too high. Half of it converges soon.
    const acceptedBytes = (options.collector.maxBytesOf?.(topic) ?? Infinity) / 2
    this.#limitBytes = Math.min(maxCollectedBytes, acceptedBytes)
    this.#keylessTurn = options.partition
  }

  /** Why the topic would reject the row. A large one is checked as the block that it will be. */
  rejectionOf(row: OutputRow): string | undefined {
    const isAlone = rowOverheadBytes + rowSizeOf(row) > this.#limitBytes
    return this.#collector.rejectionOf?.(isAlone ? this.#blockOf(0, [row]) : row)
  }

  add(row: OutputRow): void {
    const partition = this.#partitionOf(row)
    const bytes = rowOverheadBytes + rowSizeOf(row)
    if (this.#bytes + bytes > this.#limitBytes) this.send()
    const rows = this.#rows.get(partition)
    if (rows === undefined) this.#rows.set(partition, [row])
    else rows.push(row)
    this.#bytes += bytes
    if (this.#bytes > this.#limitBytes) this.send()
  }

  /** Sends one block to each partition that has rows. */
  send(): void {
    if (this.#bytes === 0) return
    for (const [partition, rows] of this.#rows) this.#collector.send(this.#blockOf(partition, rows))
    this.#rows.clear()
    this.#bytes = 0
  }

  #blockOf(partition: number, rows: readonly Row[]): OutputRecord {
    return encodeBlock(this.topic, partition, this.channel, rows)
  }

  #partitionOf({ key, partition }: OutputRow): number {
    const count = this.#partitionCount
    if (count === undefined) return 0
    if (partition === undefined)
      return key === null ? this.#keylessTurn++ % count : partitionForKey(key, count)
    const chosen = typeof partition === 'number' ? partition : partition(count)
    return checkPartition(this.topic, chosen, count)
  }
}
