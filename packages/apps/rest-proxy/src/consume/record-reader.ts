import { type MemoryHolder, type MemoryKind, sleep } from '@naru/base'
import {
  type ConsumedBatch,
  formatPartition,
  type GapError,
  NaruError,
  type PartitionConsumer,
  type TopicPartition,
} from '@naru/client'
import { type CallerContext, stages } from '../context.ts'
import { type Format, schemaTypes } from '../formats.ts'
import { NoticeHeader, renderGap, renderOpenTransaction } from './notices.ts'
import { renderRecord } from './render.ts'
import { SheddingBudget } from './shedding-budget.ts'

export interface ReadPosition extends TopicPartition {
  /** The offset of the next record to return. */
  readonly offset: bigint
  readonly leaderEpoch?: number
  /** The topic to which the offset refers, once it was fetched. */
  readonly sourceTopicId?: string | undefined
}

export interface ReaderOptions {
  readonly format: Format
  readonly groupId: string
  /** Where a new group starts. With `none`, it fails, and so does a read at a gap. */
  readonly autoOffsetReset: 'earliest' | 'latest' | 'none'
  readonly fetchMinBytes?: number
}

export interface ReadLimits {
  readonly timeoutMs: number
  /** Limits the JSON text, except for the first record. */
  readonly maxBytes: number
  readonly signal: AbortSignal
}

/** Everything that was fetched beyond the positions. */
interface ReadAhead {
  readonly consumer: PartitionConsumer
  readonly budget: SheddingBudget
  /** The gaps that the consumer has passed. They may lie behind the records of `batch`. */
  readonly gaps: GapError[]
  batch?: ConsumedBatch | undefined
  batchTopicId?: string | undefined
  /** The number of records of `batch` that were taken. */
  taken: number
}

export const fetchMaxBytes = 1 << 20
export const memoryBackoffMs = 250

/**
 * Reads records as JSON. Its positions advance only past the records that `read` has returned. What
 * it has fetched beyond them, the *read-ahead*, can therefore be dropped at any time: on a seek,
 * after an error, or when the memory pool evicts the reader to free memory.
 */
export class RecordReader implements MemoryHolder<MemoryKind>, Disposable {
  transferredBytes = 0
  /** By the name of their response header. */
  readonly notices = {
    'naru-gaps': new NoticeHeader(),
    'naru-open-transactions': new NoticeHeader(),
  }
  readonly #context: CallerContext
  readonly #options: ReaderOptions
  readonly #positions = new Map<string, ReadPosition>()
  /** By partition, the number of its latest seek. */
  readonly #seeks = new Map<string, number>()
  readonly #unwatch: () => void
  #ahead: ReadAhead | undefined
  #isReading = false
  #seekCount = 0
  #beforeRead = { positions: [] as ReadPosition[], seekCount: 0 }

  constructor(context: CallerContext, options: ReaderOptions) {
    if (schemaTypes[options.format] !== undefined) context.schemas.requireRegistry()
    this.#context = context
    this.#options = options
    this.#unwatch = context.memory.watch(this)
  }

  get positions(): ReadPosition[] {
    return [...this.#positions.values()]
  }

  has(partition: TopicPartition): boolean {
    return this.#positions.has(formatPartition(partition))
  }

  /** Adds partitions, or moves their positions. May be called during a `read`. */
  seek(positions: readonly ReadPosition[]): void {
    this.#advance(positions)
    for (const position of positions) this.#seeks.set(formatPartition(position), ++this.#seekCount)
    this.#dropReadAhead()
  }

  /** Returns a function that undoes the latest read, except in partitions that were moved since. */
  undoOfRead(): () => void {
    const { positions, seekCount } = this.#beforeRead
    return () => {
      const earlier = positions.filter((position) => {
        const name = formatPartition(position)
        const { offset } = this.#positions.get(name) ?? position
        return position.offset < offset && (this.#seeks.get(name) ?? 0) <= seekCount
      })
      this.#advance(earlier)
      this.#dropReadAhead()
    }
  }

  /** Returns the last positions in the partitions. */
  remove(partitions: readonly TopicPartition[] = this.positions): ReadPosition[] {
    const removed = partitions.flatMap((entry) => this.#positions.get(formatPartition(entry)) ?? [])
    for (const name of removed.map(formatPartition)) {
      this.#positions.delete(name)
      this.#seeks.delete(name)
    }
    this.#dropReadAhead()
    return removed
  }

  report(gap: GapError): void {
    this.#context.logger.warn('consumer-gap', { groupId: this.#options.groupId, err: gap })
    this.notices['naru-gaps'].add(renderGap(gap))
  }

  /** Waits for records; there are none after a timeout or an abort. One call at a time. */
  async read(limits: ReadLimits): Promise<string[]> {
    const { clock } = this.#context
    const deadlineMs = clock.monotonic() + limits.timeoutMs
    const remainingMs = () => Math.max(0, deadlineMs - clock.monotonic())
    do {
      this.#isReading = true
      try {
        const records = await this.#readOnce({ ...limits, timeoutMs: remainingMs() })
        if (records.length > 0) return records
      } catch (error) {
        if (!NaruError.is(error, 'NARU_OVERLOADED')) throw error
        await sleep(clock, Math.min(memoryBackoffMs, remainingMs()), limits.signal)
      } finally {
        this.#isReading = false
      }
    } while (remainingMs() > 0 && !limits.signal.aborted)
    return []
  }

  heldBytes(kind: MemoryKind): number {
    return this.#isReading ? 0 : (this.#ahead?.budget.heldBytes(kind) ?? 0)
  }

  /** The pool stops watching what it evicts. The reader stays usable, so it registers again. */
  evict(): void {
    this.#dropReadAhead()
    this.#context.memory.watch(this)
  }

  [Symbol.dispose](): void {
    this.#unwatch()
    this.remove()
  }

  async #readOnce({ timeoutMs, maxBytes, signal }: ReadLimits): Promise<string[]> {
    const { memory, schemas, slicer } = this.#context
    const ahead = this.#ahead ?? (await this.#startReadAhead())
    const records: string[] = []
    const passed: ReadPosition[] = []
    const gaps: GapError[] = []
    using rendered = memory.charge(stages.sending, 0)
    let failure: unknown
    try {
      for (;;) {
        const { batch } = ahead
        const record = batch?.records[ahead.taken]
        if (batch === undefined || record === undefined) {
          const hasBatch = await refill(ahead, records.length > 0 ? 0 : timeoutMs, signal)
          for (const gap of ahead.gaps.splice(0)) {
            gaps.push(gap)
            passed.push(
              withTopicId(ahead, {
                topic: gap.topic,
                partition: gap.partition,
                offset: gap.nextOffset,
              }),
            )
          }
          if (hasBatch) continue
          // The consumer's positions also pass transaction markers.
          passed.push(...ahead.consumer.positions().map((position) => withTopicId(ahead, position)))
          break
        }
        if (slicer.shouldYield()) await slicer.yield()
        const json = await renderRecord(batch, record, this.#options.format, schemas)
        const bytes = rendered.bytes + Buffer.byteLength(json)
        if (bytes > maxBytes && records.length > 0) break
        rendered.resize(bytes)
        records.push(json)
        ahead.taken++
        const { topic, partition, leaderEpoch } = batch
        passed.push({
          topic,
          partition,
          offset: record.offset + 1n,
          leaderEpoch,
          sourceTopicId: ahead.batchTopicId,
        })
      }
    } catch (error) {
      failure = error
    }
    if (signal.aborted) this.#dropReadAhead()
    if (ahead !== this.#ahead) return []
    if (failure !== undefined) this.#dropReadAhead()
    // The records before a failure are returned first. The next call encounters it again.
    if (failure !== undefined && records.length === 0) throw failure
    this.#beforeRead = { positions: this.positions, seekCount: this.#seekCount }
    this.#advance(passed)
    for (const gap of gaps) this.report(gap)
    this.transferredBytes += rendered.bytes
    return records
  }

  #advance(positions: readonly ReadPosition[]): void {
    for (const position of positions) this.#positions.set(formatPartition(position), position)
  }

  async #startReadAhead(): Promise<ReadAhead> {
    const { client, config, memory } = this.#context
    const { autoOffsetReset, fetchMinBytes } = this.#options
    const budget = new SheddingBudget(memory)
    const isolationLevel = config['consumer.isolation.level']
    const gaps: GapError[] = []
    const consumer = client.partitionConsumer({
      onGap: (gap) => {
        if (autoOffsetReset === 'none') throw gap
        gaps.push(gap)
      },
      onOpenTransaction: (open) =>
        this.notices['naru-open-transactions'].add(renderOpenTransaction(open)),
      isolationLevel,
      fetchMinBytes,
      fetchMaxBytes,
      budget,
    })
    const ahead = { consumer, budget, gaps, taken: 0 }
    this.#ahead = ahead
    await consumer.assign(this.positions)
    return ahead
  }

  #dropReadAhead(): void {
    void this.#ahead?.consumer.close()
    this.#ahead?.budget[Symbol.dispose]()
    this.#ahead = undefined
  }
}

function withTopicId({ consumer }: ReadAhead, position: ReadPosition): ReadPosition {
  return { ...position, sourceTopicId: consumer.topicIdOf(position) }
}

/** Returns whether another batch has arrived. */
async function refill(ahead: ReadAhead, timeoutMs: number, signal: AbortSignal): Promise<boolean> {
  ahead.batch = undefined
  ahead.taken = 0
  // With a budget, a poll returns at most one batch.
  ahead.batch = (await ahead.consumer.poll({ timeoutMs, signal }))[0]
  ahead.batchTopicId = ahead.batch && ahead.consumer.topicIdOf(ahead.batch)
  return ahead.batch !== undefined
}
