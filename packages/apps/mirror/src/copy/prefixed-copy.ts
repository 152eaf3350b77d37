/** Copies committed records exactly once: a transaction holds them and their checkpoint. */
import { assert, isAssertionFailure, max } from '@naru/base'
import {
  type Client,
  formatPartition,
  type Producer,
  type TopicConfigEntry,
  type Transaction,
} from '@naru/client'
import type { FetchedBatches } from '@naru/client/internal'
import {
  type CompressionType,
  maxDecompressedBytes,
  type RecordHeader,
  type StoredRecord,
} from '@naru/records'
import { deletedError } from '../errors.ts'
import type { WorkerContext } from '../mirror.ts'
import { shardOf } from '../shards.ts'
import { type Checkpoint, partitionKey, stateTopic } from '../store.ts'
import { changesToAccept, hasPolicy } from '../sync/topic-configs.ts'
import { checkCopy, stableEndOf } from './checkpoint-check.ts'
import { addRecord, targetEndOf } from './offset-runs.ts'
import type { CopyStrategy, MirroredPartition, PartitionCopy } from './strategy.ts'

/** Until it expires or is fenced, the transaction of a dead worker blocks the state topic. */
const transactionTimeoutMs = 30_000
const maxBatchBytes = 128 << 10
/** Uncompressed, a larger record might exceed the request size limit of the target's brokers. */
const maxUncompressedBytes = 32 << 20

/** The state of one partition, until its first failure. */
interface Progress {
  readonly at: MirroredPartition
  readonly checkpoint: Checkpoint
  /** The configs of the target topic, when they were last read. */
  configs: readonly TopicConfigEntry[]
}

type Write = (transaction: Transaction) => Promise<void>

/**
 * The transactional producer of one shard. After a failure, another worker may have advanced any of
 * the shard's checkpoints, so all its partitions must resume with a new writer.
 */
class ShardWriter {
  readonly producer: Producer
  readonly compression: CompressionType
  readonly ready: Promise<void>
  readonly #transactionalId: string
  failure: { readonly error: unknown } | undefined
  #isCommitting = false
  #next: { readonly writes: Write[]; readonly done: Promise<void> } | undefined

  constructor(target: Client, transactionalId: string, compression: CompressionType) {
    const producer = target.producer({
      // A copy keeps the headers of its original.
      tracing: false,
      transactionalId,
      transactionTimeoutMs,
      compression,
      allowAutoTopicCreation: false,
      // Admits any record. Each partition has only one batch in the buffer at a time.
      bufferMemory: 2 * maxDecompressedBytes,
    })
    this.#transactionalId = transactionalId
    this.producer = producer
    this.compression = compression
    this.ready = this.#guard(() => producer.initTransactions())
  }

  /** The writes of one tick share a transaction. */
  write(write: Write): Promise<void> {
    if (this.#next === undefined) {
      const writes: Write[] = []
      this.#next = { writes, done: Promise.resolve().then(() => this.#commit(writes)) }
    }
    this.#next.writes.push(write)
    return this.#next.done
  }

  #commit(writes: readonly Write[]): Promise<void> {
    this.#next = undefined
    return this.#guard(async () => {
      // The second transaction would build on checkpoints that the first may yet abort.
      assert(!this.#isCommitting, `${this.#transactionalId} must have one transaction at a time`)
      this.#isCommitting = true
      await this.producer.transaction((transaction) =>
        Promise.all(writes.map((write) => write(transaction).catch(this.#onWriteFailed))),
      )
      this.#isCommitting = false
    })
  }

  /** The transaction may reject with another of its errors, which must not hide an assertion. */
  readonly #onWriteFailed = (error: unknown): never => {
    if (isAssertionFailure(error)) this.failure = { error }
    throw error
  }

  async #guard(step: () => Promise<void>): Promise<void> {
    if (this.failure !== undefined) throw this.failure.error
    try {
      await step()
    } catch (error) {
      this.failure ??= { error }
      this.producer.close().catch(() => {})
      throw this.failure.error
    }
  }
}

export class PrefixedCopy implements CopyStrategy {
  readonly isolationLevel = 'read_committed'
  readonly #context: WorkerContext
  readonly #writers = new Map<number, ShardWriter>()
  #compression: CompressionType

  constructor(context: WorkerContext) {
    this.#context = context
    this.#compression = context.compression
  }

  async resume(at: MirroredPartition, _: Client, sourceStart: bigint): Promise<PartitionCopy> {
    const { store, target } = this.#context
    const writer = this.#writerOf(at)
    // The checkpoint is final once the previous owner is fenced and its transaction has ended.
    await writer.ready
    const copy = { topic: at.link.targetTopic, partition: at.partition }
    // In this order, the checkpoint covers `stableEnd` even if another worker is writing.
    const stableEnd = await stableEndOf(target, copy)
    await store.state.awaitTransactions()
    const initial = { offset: Number(sourceStart), leaderEpoch: -1, runs: [] }
    const checkpoint = structuredClone(
      store.checkpoints.get(partitionKey(at.link, at.partition)) ?? initial,
    )
    const configs = await target.admin.describeTopicConfigs(at.link.targetTopic)
    const copiedEnd = BigInt(targetEndOf(checkpoint.runs))
    const isCompacted = hasPolicy(configs, 'compact')
    await checkCopy(target, copy, { copiedEnd, stableEnd, isCompacted })
    const progress = { at, checkpoint, configs }
    const skippedOffsets = max(0n, sourceStart - BigInt(checkpoint.offset))
    return {
      offset: BigInt(checkpoint.offset) + skippedOffsets,
      leaderEpoch: skippedOffsets > 0n ? -1 : checkpoint.leaderEpoch,
      skippedOffsets,
      isEmpty: copiedEnd === 0n,
      write: (fetched) =>
        writer.write((transaction) => this.#copy({ writer, transaction }, progress, fetched)),
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(this.#writers.values().map(({ producer }) => producer.close()))
  }

  #writerOf({ link, partition }: MirroredPartition): ShardWriter {
    const shard = shardOf(link.topic, partition)
    const current = this.#writers.get(shard)
    if (current !== undefined && current.failure === undefined) return current
    const transactionalId = `naru-mirror-${link.mirror}-${shard}`
    const writer = new ShardWriter(this.#context.target, transactionalId, this.#compression)
    this.#writers.set(shard, writer)
    return writer
  }

  async #copy(
    { writer, transaction }: { writer: ShardWriter; transaction: Transaction },
    progress: Progress,
    fetched: readonly FetchedBatches[],
  ): Promise<void> {
    const { at, checkpoint } = progress
    const { link, partition } = at
    const target = { topic: link.targetTopic, partition }
    for (const batches of fetched) {
      // One batch at a time, because decoded records take many times the memory of a fetch.
      for (const batch of batchesOfRecords(batches.records())) {
        const { records, bytes } = batch
        const { offset: first } = records[0] as StoredRecord
        assert(
          first >= checkpoint.offset,
          `${link.topic}-${partition} must be copied from its checkpoint ${checkpoint.offset} on, got offset ${first}`,
        )
        if (bytes > maxUncompressedBytes && writer.compression === 'none') {
          // A producer has one codec. The partition resumes with a new writer.
          this.#compression = 'zstd'
          throw new Error(`A record of ${bytes} bytes must be compressed`)
        }
        await this.#makeRoom(progress, batch)
        let targetOffset = Number(await transaction.sendBatch(target, records))
        const copiedEnd = targetEndOf(checkpoint.runs)
        // Retriable, because the whole shard fails with this error. `resume` stops the partition.
        if (targetOffset < copiedEnd) {
          throw new Error(
            `Target partition ${formatPartition(target)} must continue at offset >= ${copiedEnd}, got ${targetOffset}`,
          )
        }
        for (const { offset } of records) addRecord(checkpoint.runs, Number(offset), targetOffset++)
      }
      checkpoint.offset = Number(batches.nextOffset)
      checkpoint.leaderEpoch = batches.leaderEpoch
    }
    // The producer writes by name, and a recreated topic must be copied from the start.
    const { topicId } = await this.#context.target.topic(link.targetTopic, { create: false })
    if (topicId !== link.targetTopicId) throw deletedError(link.targetTopic)
    const record = this.#context.store.checkpoints.record(partitionKey(link, partition), checkpoint)
    await transaction.send({ ...record, topic: stateTopic, partition: 0 })
  }

  /** Reconfigures the target topic if it would reject the batch. */
  async #makeRoom(progress: Progress, { records, bytes }: Batch): Promise<void> {
    const { admin } = this.#context.target
    const { targetTopic } = progress.at.link
    // The margin covers the batch header, and a codec that expands its input.
    const needs = {
      bytes: bytes + (bytes >> 5) + 1024,
      hasAllKeys: records.every(({ key }) => key !== null),
    }
    if (Object.keys(changesToAccept(progress.configs, needs)).length === 0) return
    progress.configs = await admin.describeTopicConfigs(targetTopic)
    const changes = changesToAccept(progress.configs, needs)
    if (Object.keys(changes).length > 0) await admin.alterTopicConfigs(targetTopic, changes)
  }
}

interface Batch {
  readonly records: readonly StoredRecord[]
  /** An upper bound for the encoded records. */
  readonly bytes: number
}

/** Regroups records by size, since a compressed source batch may exceed the target's limit. */
function* batchesOfRecords(chunks: Iterable<readonly StoredRecord[]>): Generator<Batch> {
  let batch: StoredRecord[] = []
  let batchBytes = 0
  for (const records of chunks) {
    for (const record of records) {
      const bytes = record.headers.reduce((sum, header) => sum + sizeOf(header), sizeOf(record))
      if (batch.length > 0 && batchBytes + bytes > maxBatchBytes) {
        yield { records: batch, bytes: batchBytes }
        batch = []
        batchBytes = 0
      }
      batch.push(record)
      batchBytes += bytes
    }
  }
  if (batch.length > 0) yield { records: batch, bytes: batchBytes }
}

/** The estimated size of a record without its headers, or of a header. */
function sizeOf({ key, value }: StoredRecord | RecordHeader): number {
  return 32 + (key?.length ?? 0) + (value?.length ?? 0)
}
