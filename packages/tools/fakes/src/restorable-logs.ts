/** Partitions that a test can restore to earlier points, behind the port of a `HistoryGuard`. */
import { firstLeaderEpochOf, historyOf } from '@naru/model'
import { assignOffset, encodeBatch, encodeMarker, fillerBatch } from '@naru/records'

interface Partition {
  readonly topic: string
  readonly partition: number
}

type Entry = { readonly producerId?: bigint | undefined } & (
  | { readonly type: 'record'; readonly key?: string | undefined }
  | { readonly type: 'commit' | 'abort' }
  /** An offset that compaction or a lost range has left out. */
  | { readonly type: 'gap' }
)

/** Each entry takes one offset. A record is transactional if it has a producer id. */
export class RestorableLog {
  entries: (Entry & { readonly leaderEpoch: number })[] = []
  leaderEpoch = 0
  startOffset = 0n

  get endOffset(): bigint {
    return BigInt(this.entries.length)
  }

  get lastStableOffset(): bigint {
    const open = new Map<bigint, number>()
    for (const [offset, { type, producerId }] of this.entries.entries()) {
      if (producerId === undefined || type === 'gap') continue
      if (type === 'record') open.set(producerId, open.get(producerId) ?? offset)
      else open.delete(producerId)
    }
    return BigInt(Math.min(this.entries.length, ...open.values()))
  }

  /** Returns the new end offset. */
  append(...entries: Entry[]): bigint {
    for (const entry of entries) this.entries.push({ ...entry, leaderEpoch: this.leaderEpoch })
    return this.endOffset
  }

  /** Appends a record and its commit marker. Returns the offset after the record. */
  commit(producerId: bigint, key?: string): bigint {
    return this.append({ type: 'record', producerId, key }, { type: 'commit', producerId }) - 1n
  }

  /** At most two batches. As in Naru, an empty one covers the last offset if that is a gap. */
  read(from: bigint, isCommitted: boolean) {
    const {
      entries,
      lastStableOffset,
      endOffset: highWatermark,
      startOffset: logStartOffset,
    } = this
    const end = Number(isCommitted ? lastStableOffset : highWatermark)
    const offsets = [...entries.keys()]
      .slice(Number(from), end)
      .filter((at) => entries[at]?.type !== 'gap' || at === end - 1)
      .slice(0, 2)
    const aborted = offsets
      .filter((at) => isCommitted && this.#isAborted(at))
      .map((at) => ({ producerId: entries[at]?.producerId as bigint, firstOffset: BigInt(at) }))
    const batches = Buffer.concat(offsets.map((at) => this.batchAt(at)))
    const nextOffset = BigInt(offsets.at(-1) ?? from - 1n) + 1n
    return { batches, aborted, nextOffset, highWatermark, lastStableOffset, logStartOffset }
  }

  #isAborted(offset: number): boolean {
    const [entry, ...later] = this.entries.slice(offset)
    if (entry?.type !== 'record' || entry.producerId === undefined) return false
    const own = later.filter(({ producerId }) => producerId === entry.producerId)
    return own.find(({ type }) => type !== 'record')?.type === 'abort'
  }

  batchAt(offset: number): Buffer {
    const { leaderEpoch, ...entry } = this.entries[offset] as RestorableLog['entries'][number]
    if (entry.type === 'gap')
      return fillerBatch({ baseOffset: BigInt(offset), leaderEpoch, lastOffsetDelta: 0 })
    const producer = { producerId: entry.producerId ?? -1n, producerEpoch: 0 }
    const key = entry.type === 'record' && entry.key ? Buffer.from(entry.key) : null
    const isTransactional = entry.producerId !== undefined
    const record = { key, value: null, headers: [], timestamp: 0n }
    const batch =
      entry.type === 'record'
        ? encodeBatch([record], { ...producer, isTransactional })
        : encodeMarker({ ...producer, isCommit: entry.type === 'commit', coordinatorEpoch: 0 }, 0n)
    assignOffset(batch, 0, { baseOffset: BigInt(offset), leaderEpoch })
    return batch
  }
}

export class RestorableLogs {
  /** The number of requests for records or leader epochs. */
  reads = 0
  readonly #topics = new Map<string, { topicId: string; logs: RestorableLog[] }>()
  #createdTopics = 0

  constructor(partitionCounts: Readonly<Record<string, number>>) {
    for (const [name, count] of Object.entries(partitionCounts)) this.createTopic(name, count)
  }

  /** Replaces a topic of the same name. */
  createTopic(name: string, partitions: number): void {
    const logs = Array.from({ length: partitions }, () => new RestorableLog())
    this.#topics.set(name, { topicId: `id${this.#createdTopics++}`, logs })
  }

  log(topic: string, partition = 0): RestorableLog {
    return this.#topics.get(topic)?.logs[partition] as RestorableLog
  }

  /** Starts a new history. `ends` cuts partitions, as in `{ 'orders:0': 3 }`. */
  restore(ends: Readonly<Record<string, number>> = {}): void {
    for (const [name, { logs }] of this.#topics) {
      for (const [partition, log] of logs.entries()) {
        log.entries = log.entries.slice(0, ends[`${name}:${partition}`])
        log.leaderEpoch = firstLeaderEpochOf(historyOf(log.leaderEpoch) + 1)
      }
    }
  }

  cachedTopic(name: string) {
    const topic = this.#topics.get(name)
    if (topic === undefined) return undefined
    const partitions = topic.logs.map(({ leaderEpoch }, partition) => {
      return { partition, leaderEpoch, leader: 1, replicas: [1], isr: [1] }
    })
    return { name, topicId: topic.topicId, partitions }
  }

  async findTopic(name: string) {
    return this.cachedTopic(name)
  }

  async offsets(
    target: { topic: string; partitions: readonly number[]; isolationLevel?: string | undefined },
    position: 'earliest' | 'latest',
  ): Promise<Map<number, bigint>> {
    const end = target.isolationLevel === 'read_committed' ? 'lastStableOffset' : 'endOffset'
    const field = position === 'earliest' ? 'startOffset' : end
    return new Map(target.partitions.map((index) => [index, this.log(target.topic, index)[field]]))
  }

  async highWatermark({ topic, partition }: Partition): Promise<bigint> {
    return this.log(topic, partition).endOffset
  }

  async epochEnd({ topic, partition }: Partition, leaderEpoch: number) {
    this.reads++
    const { entries, endOffset } = this.log(topic, partition)
    const index = entries.findIndex((entry) => entry.leaderEpoch > leaderEpoch)
    const last = entries.findLast((entry) => entry.leaderEpoch <= leaderEpoch)
    return {
      leaderEpoch: last?.leaderEpoch ?? leaderEpoch,
      endOffset: index < 0 ? endOffset : BigInt(index),
    }
  }

  async fetchBatches({ topic, partition, offset }: Partition & { offset: bigint }) {
    this.reads++
    const log = this.log(topic, partition)
    if (offset < log.startOffset || offset > log.endOffset)
      throw new RangeError(`Offset ${offset} of ${topic}:${partition} is out of range`)
    const topicId = this.#topics.get(topic)?.topicId as string
    return { ...log.read(offset, false), topicId, currentLeaderEpoch: log.leaderEpoch }
  }
}
