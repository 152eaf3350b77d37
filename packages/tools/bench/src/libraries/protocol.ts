/**
 * What the programs of the `libraries` benchmark have in common. Each takes the arguments
 * `CLIENT LOAD ADDRESSES TOPIC COUNT WARM_UP VALUE_BYTES COMPRESSION`, and prints one `Measurement`
 * as JSON. Records take turns among 1,000 keys, each with a value of random hexadecimal digits.
 *
 * A writer first sends `WARM_UP` records one at a time, so that connecting is not measured. A
 * reader starts its clock at its first records, so that joining the group is not measured. franz-go
 * starts it at its first fetch instead, which may bring 50 MB from each broker before any record.
 */
import { randomBytes } from 'node:crypto'

/** The default number of records of each load. */
export const loadSizes = {
  /** Writes without waiting, then a flush. */
  'batched-writes': 200_000,
  /** Each write waits for its acknowledgement. */
  'single-writes': 500,
  /** A group member that takes up to 500 records at a time. */
  'consume-batches': 1_000_000,
  /** A group member with the library's simplest loop. */
  'consume-loop': 1_000_000,
  /** A queue worker with default options and an empty handler. */
  jobs: 5000,
  /** 100 writes per second, each without waiting for the previous ones. */
  'distant-writes': 300,
} as const

export type Load = keyof typeof loadSizes

export interface Measurement {
  /** The records that the two times cover. */
  readonly records: number
  readonly seconds: number
  /** The CPU time of all threads of the client's process. */
  readonly cpuSeconds: number
  /** The sum of the offset and the value's length of every record that a reader saw. */
  readonly checksum?: number
  /** The median time from a write to its acknowledgement, in `distant-writes`. */
  readonly medianMs?: number
}

export const compressions = ['none', 'zstd'] as const

/** What a load writes or reads. */
export interface Shape {
  readonly valueBytes: number
  readonly partitions: number
  readonly compression: (typeof compressions)[number]
}

/** A load has at most this many bytes per record of `loadSizes`, so larger values are fewer. */
const nominalValueBytes = 500

export function recordCountOf(load: Load, { valueBytes }: Shape): number {
  const count = loadSizes[load]
  return count < 10_000 ? count : Math.ceil(count * Math.min(1, nominalValueBytes / valueBytes))
}

/** Returns the record for each index. */
export function recordsFor(topic: string, valueBytes: number) {
  const records = Array.from({ length: 1000 }, (_, index) => {
    const value = randomBytes(valueBytes).toString('hex').slice(valueBytes)
    return { topic, key: `key-${index}`, value }
  })
  return (index: number) => records[index % records.length] as (typeof records)[number]
}
