/** Reads the dead letters of KIP-1191, and finds the records that they stand for. */
import type { BatchRecord, Client, FetchFrom, ProducerRecord } from '@naru/client'
import { formatPartition, NaruError } from '@naru/client'
import { nextRecords, type Waiting } from './next-records.ts'

const headerPrefix = '__dlq.errors.'

export interface DeadLetter {
  /** The position of the failed record. Undefined if the letter's headers are malformed. */
  readonly source: FetchFrom | undefined
  readonly record: BatchRecord
}

/** Returns undefined unless the record is a dead letter of this group. */
export function deadLetterOf(record: BatchRecord, groupId: string): DeadLetter | undefined {
  const header = (name: string) =>
    record.headers.findLast(({ key }) => key === headerPrefix + name)?.value?.toString() ?? ''
  if (header('group') !== groupId) return undefined
  const [topic, partition, offset] = [header('topic'), header('partition'), header('offset')]
  const isValid = topic !== '' && /^\d{1,9}$/.test(partition) && /^\d{1,18}$/.test(offset)
  const source = isValid
    ? { topic, partition: Number(partition), offset: BigInt(offset) }
    : undefined
  return { source, record }
}

export type Recovery =
  | { readonly from: 'original' | 'copy'; readonly record: ProducerRecord }
  | { readonly from: 'nowhere'; readonly reason: string }

/** Recovers the records of dead letters. Letters of nearby offsets share a fetch. */
export class SourceRecords {
  readonly #client: Client
  readonly #topics: ReadonlySet<string>
  readonly #waiting: Waiting
  /** Partition counts by topic; 0 for a deleted one. */
  readonly #partitionCounts = new Map<string, number>()
  #fetched: { from: FetchFrom; nextOffset: bigint; records: readonly BatchRecord[] } | undefined

  /** Anyone who may write to the dead-letter topic can forge a letter, so `topics` limits them. */
  constructor(client: Client, topics: ReadonlySet<string>, waiting: Waiting) {
    this.#client = client
    this.#topics = topics
    this.#waiting = waiting
  }

  /** Prefers the original, because Kafka's copy has only the key and the value. */
  async recover({ source, record: letter }: DeadLetter): Promise<Recovery> {
    if (source === undefined) return { from: 'nowhere', reason: 'its headers name no record' }
    const { topic, partition } = source
    if (!this.#topics.has(topic))
      return { from: 'nowhere', reason: `the queue does not read topic ${topic}` }
    if (partition >= (await this.#partitionCount(topic)))
      return { from: 'nowhere', reason: `partition ${formatPartition(source)} no longer exists` }
    const hasCopy = letter.key !== null || letter.value !== null
    const original = await this.#read(source)
    // A topic that was recreated has other records at the same offsets.
    if (original !== undefined && (!hasCopy || hasSameContent(original, letter))) {
      const { key, value, headers } = original
      return { from: 'original', record: { topic, partition, key, value, headers } }
    }
    if (!hasCopy) {
      const position = `offset ${source.offset} of ${formatPartition(source)}`
      return { from: 'nowhere', reason: `it has no copy, and ${position} has been deleted` }
    }
    const headers = letter.headers.filter(({ key }) => !key.startsWith(headerPrefix))
    return {
      from: 'copy',
      record: { topic, partition, key: letter.key, value: letter.value, headers },
    }
  }

  async #partitionCount(topic: string): Promise<number> {
    const count =
      this.#partitionCounts.get(topic) ??
      (await this.#client.admin.findTopic(topic))?.partitions.length ??
      0
    this.#partitionCounts.set(topic, count)
    return count
  }

  /** Returns a record with buffers of its own, so that it does not retain a whole response. */
  async #read(source: FetchFrom): Promise<BatchRecord | undefined> {
    const last = this.#fetched
    const isFetched =
      last !== undefined &&
      formatPartition(last.from) === formatPartition(source) &&
      source.offset >= last.from.offset &&
      source.offset < last.nextOffset
    try {
      if (!isFetched) this.#fetched = { from: source, ...(await this.#fetch(source)) }
    } catch (error) {
      if (NaruError.is(error) && error.kafka?.name === 'OFFSET_OUT_OF_RANGE') return undefined
      throw error
    }
    const record = this.#fetched?.records.find(({ offset }) => offset === source.offset)
    if (record === undefined) return undefined
    const headers = record.headers.map(({ key, value }) => ({ key, value: copyOf(value) }))
    return { ...record, key: copyOf(record.key), value: copyOf(record.value), headers }
  }

  /** A throttled fetch is empty, which does not show that the record is gone. */
  #fetch(source: FetchFrom) {
    return nextRecords(this.#client, source, {
      ...this.#waiting,
      limits: { maxBytes: 64 << 10, isolationLevel: 'read_uncommitted' },
      isFinal: ({ highWatermark }) => highWatermark >= 0n && source.offset >= highWatermark,
    })
  }
}

function copyOf(bytes: Uint8Array | null): Buffer | null {
  return bytes && Buffer.from(bytes)
}

function hasSameContent(a: BatchRecord, b: BatchRecord): boolean {
  const equals = (x: Buffer | null, y: Buffer | null) => (x && y ? x.equals(y) : x === y)
  return equals(a.key, b.key) && equals(a.value, b.value)
}
