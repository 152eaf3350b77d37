/**
 * Copies committed records with an ordinary producer, so they get new offsets. This serves mirrors
 * in the mode `prefixed`, and rollbacks from their fork on (rollback/fork.ts).
 *
 * Each record is copied exactly once, because one transaction writes both the records and the
 * partition's checkpoint. The partitions of a shard (shards.ts) share one transactional producer.
 */
import { assert, type Clock, isAssertionFailure, max, min } from '@naru/base'
import {
  type Client,
  formatPartition,
  type Producer,
  type TopicConfigEntry,
  type Transaction,
} from '@naru/client'
import type { FetchedBatches, WriteOptions } from '@naru/client/internal'
import { maxDecompressedBytes, type StoredRecord } from '@naru/records'
import { deletedError } from '../errors.ts'
import { offsetOf } from '../logs.ts'
import { partitionsOf, type WorkerContext } from '../mirror.ts'
import { countGaps, noForeignRecords, withGap } from '../rollback/foreign-records.ts'
import { writePages } from '../rollback/offset-map.ts'
import { pageWriter } from '../rollback/offset-pages.ts'
import { shardOf } from '../shards.ts'
import {
  type Checkpoint,
  checkpointOf,
  type Fork,
  forkOf,
  type Link,
  linkKey,
  partitionKey,
  stateTopic,
} from '../store.ts'
import { changesToAccept, configValue, hasPolicy } from '../sync/topic-configs.ts'
import { checkCopy, stableEndOf } from './checkpoint-check.ts'
import { addRecord, maxRuns, targetEndOf } from './offset-runs.ts'
import { type Batch, regroup } from './regroup.ts'
import {
  type CopyStrategy,
  initialOffsetOf,
  type MirroredPartition,
  type PartitionCopy,
} from './strategy.ts'

/** Until it expires or is fenced, the transaction of a dead worker blocks the state topic. */
const minTimeoutMs = 30_000
/** The default of `transaction.max.timeout.ms`. */
const maxTimeoutMs = 900_000

/** The state of one partition, until its first failure. */
interface Progress {
  readonly at: MirroredPartition
  readonly checkpoint: Checkpoint
  /** Set in a rollback. */
  readonly fork: Fork | undefined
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
  readonly ready: Promise<void>
  readonly #transactionalId: string
  readonly #clock: Clock
  #lastDurationMs = 0
  failure: { readonly error: unknown } | undefined
  #isCommitting = false
  #next: { readonly writes: Write[]; readonly done: Promise<void> } | undefined

  constructor({ target, clock }: WorkerContext, transactionalId: string, previous?: ShardWriter) {
    const producer = target.producer({
      // Tracing would change the headers, which must stay those of the original.
      tracing: false,
      transactionalId,
      transactionTimeoutMs: previous?.nextTimeoutMs ?? minTimeoutMs,
      allowAutoTopicCreation: false,
      // Admits any record. Each partition has only one batch in the buffer at a time.
      bufferMemory: 2 * maxDecompressedBytes,
    })
    this.#transactionalId = transactionalId
    this.#clock = clock
    this.producer = producer
    this.ready = this.#guard(() => producer.initTransactions())
  }

  /**
   * The transaction timeout for the writer that replaces this one. Under a quota of 100 KB/s, a
   * fetch of 4 MB takes 40 s to write. With a fixed timeout of 30 s, every attempt would expire,
   * and the target would fill up with aborted records.
   */
  get nextTimeoutMs(): number {
    return Math.min(Math.max(Math.ceil(2 * this.#lastDurationMs), minTimeoutMs), maxTimeoutMs)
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
      const startMs = this.#clock.monotonic()
      try {
        await this.producer.transaction((transaction) =>
          Promise.all(writes.map((write) => write(transaction).catch(this.#onWriteFailed))),
        )
      } finally {
        this.#lastDurationMs = this.#clock.monotonic() - startMs
      }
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

export class TransactionalCopy implements CopyStrategy {
  readonly isolationLevel = 'read_committed'
  readonly #context: WorkerContext
  readonly #writers = new Map<number, ShardWriter>()

  constructor(context: WorkerContext) {
    this.#context = context
  }

  async resume(at: MirroredPartition, _: Client, sourceStart: bigint): Promise<PartitionCopy> {
    const { store, target } = this.#context
    const writer = this.#writerOf(at)
    // The checkpoint is final once the previous owner is fenced and its transaction has ended.
    await writer.ready
    const { link, partition } = at
    const copy = { topic: link.targetTopic, partition }
    const fork = forkOf(link, partition)
    if (fork !== undefined) await this.#requireUnpromoted(link)
    // Read the log's end before the checkpoint. In the other order, a commit by another worker in
    // between would look like records that the checkpoint does not cover.
    let stableEnd = await (fork === undefined
      ? stableEndOf(target, copy)
      : offsetOf(target, copy, 'latest', this.isolationLevel))
    await store.state.awaitTransactions()
    const initialOffset = min(initialOffsetOf(at), sourceStart)
    const initial = { offset: Number(initialOffset), leaderEpoch: -1, runs: [] }
    const checkpoint: Checkpoint = structuredClone(checkpointOf(store, link, partition) ?? initial)
    const configs = await target.admin.describeTopicConfigs(link.targetTopic)
    const copiedEnd = BigInt(targetEndOf(checkpoint.runs, fork?.target))
    // A rollback shares its topics with other producers, so it checks only its own records.
    if (fork !== undefined) stableEnd = min(stableEnd, BigInt(targetEndOf(checkpoint.runs)))
    const isCompacted = hasPolicy(configs, 'compact')
    await checkCopy(target, copy, { copiedEnd, stableEnd, isCompacted })
    const progress = { at, checkpoint, configs, fork }
    const skippedOffsets = max(0n, sourceStart - BigInt(checkpoint.offset))
    if (skippedOffsets > 0n) checkpoint.skipped = skippedBelow(checkpoint, Number(sourceStart))
    return {
      offset: BigInt(checkpoint.offset) + skippedOffsets,
      leaderEpoch: skippedOffsets > 0n ? -1 : checkpoint.leaderEpoch,
      skippedOffsets,
      isEmpty: copiedEnd === 0n,
      write: (fetched) => writer.write((transaction) => this.#copy(transaction, progress, fetched)),
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(this.#writers.values().map(({ producer }) => producer.close()))
  }

  /** Must follow the initialization of the writer; see {@link fenceCopies}. */
  async #requireUnpromoted(link: Link): Promise<void> {
    const { configs, links } = this.#context.store
    await configs.awaitTransactions()
    if (links.get(linkKey(link))?.isPromoted !== false)
      throw new Error(`Topic ${link.topic} has been promoted`)
  }

  #writerOf({ link, partition }: MirroredPartition): ShardWriter {
    const shard = shardOf(link.topic, partition)
    const current = this.#writers.get(shard)
    if (current !== undefined && current.failure === undefined) return current
    const transactionalId = transactionalIdOf(link, partition)
    const writer = new ShardWriter(this.#context, transactionalId, current)
    this.#writers.set(shard, writer)
    return writer
  }

  async #copy(
    transaction: Transaction,
    progress: Progress,
    fetched: readonly FetchedBatches[],
  ): Promise<void> {
    const { at, checkpoint } = progress
    const { link, partition } = at
    const target = { topic: link.targetTopic, partition }
    const key = partitionKey(link, partition)
    if (checkpoint.foreign !== undefined)
      checkpoint.foreign = await countGaps(this.#context.target, target, checkpoint.foreign)
    // The commit marker of the previous transaction precedes the first batch.
    let markers = checkpoint.runs.length > 0 ? 1 : 0
    // Half of the limit leaves room for the margin of `makeRoom`.
    const limit = Number(configValue(progress.configs, 'max.message.bytes')) / 2
    // One batch at a time, because decoded records take many times the memory of a fetch.
    const decoded = fetched.values().flatMap((batches) => batches.records())
    for (const batch of regroup(decoded, limit)) {
      const { records, compression } = batch
      const { offset: first } = records[0] as StoredRecord
      assert(
        first >= checkpoint.offset,
        `${link.topic}-${partition} must be copied from its checkpoint ${checkpoint.offset} on, got offset ${first}`,
      )
      await this.#makeRoom(progress, batch)
      const options: WriteOptions = { acks: 'all', compression }
      const destination = { ...target, options }
      const targetOffset = Number(await transaction.sendBatch(destination, records))
      addBatch(progress, records, { targetOffset, markers })
      markers = 0
      checkpoint.offset = Number((records.at(-1) as StoredRecord).offset) + 1
      await writePages(checkpoint, pageWriter(transaction, key))
    }
    const { nextOffset, leaderEpoch } = fetched.at(-1) as FetchedBatches
    checkpoint.offset = Number(nextOffset)
    checkpoint.leaderEpoch = leaderEpoch
    // The producer writes by name, and a recreated topic must be copied from the start.
    const { topicId } = await this.#context.target.topic(link.targetTopic, { create: false })
    if (topicId !== link.targetTopicId) throw deletedError(link.targetTopic)
    const record = this.#context.store.checkpoints.record(key, checkpoint)
    await transaction.send({ ...record, topic: stateTopic, partition: 0 })
  }

  /** Reconfigures the target topic if it would reject the batch. */
  async #makeRoom(progress: Progress, { records, bytes }: Batch): Promise<void> {
    const { admin } = this.#context.target
    const { targetTopic } = progress.at.link
    // The margin covers the batch header, and a codec that expands its input.
    const needs = {
      bytes: bytes + (bytes >> 5) + 1024,
      // A rollback fails instead of changing a cleanup policy, which could delete Kafka's records.
      hasAllKeys: progress.fork !== undefined || records.every(({ key }) => key !== null),
    }
    if (Object.keys(changesToAccept(progress.configs, needs)).length === 0) return
    progress.configs = await admin.describeTopicConfigs(targetTopic)
    const changes = changesToAccept(progress.configs, needs)
    if (Object.keys(changes).length > 0) await admin.alterTopicConfigs(targetTopic, changes)
  }
}

/**
 * Ends the copying of links that have been stored as promoted, even by a worker that is paused. Its
 * open transaction is aborted, and it reads the links again before it begins another.
 */
export async function fenceCopies(target: Client, links: readonly Link[]): Promise<void> {
  const ids = links.flatMap((link) => partitionsOf(link).map((p) => transactionalIdOf(link, p)))
  await Promise.all(
    Array.from(new Set(ids), async (transactionalId) => {
      await using producer = target.producer({
        transactionalId,
        transactionTimeoutMs: minTimeoutMs,
      })
      await producer.initTransactions()
    }),
  )
}

function transactionalIdOf({ mirror, topic }: Link, partition: number): string {
  return `naru-mirror-${mirror}-${shardOf(topic, partition)}`
}

/** All offsets that the source has deleted before they were copied, given its log start offset. */
export function skippedBelow(
  { offset, skipped = { count: 0, end: 0 } }: Checkpoint,
  start: number,
) {
  return start > offset ? { count: skipped.count + start - offset, end: start } : skipped
}

/**
 * Adds a written batch to the checkpoint. `markers` is the number of the mirror's own transaction
 * markers since its previous batch. Any further offsets in between may be another producer's.
 */
function addBatch(
  { at: { link, partition }, checkpoint, fork }: Progress,
  records: readonly StoredRecord[],
  { targetOffset, markers }: { readonly targetOffset: number; readonly markers: number },
): void {
  const copiedEnd = targetEndOf(checkpoint.runs, fork?.target)
  // The target has lost records. This is no `DivergenceError`, which would stop every partition of
  // the shard for good. On the retry, `resume` stops only this one.
  if (targetOffset < copiedEnd) {
    throw new Error(
      `Target partition ${formatPartition({ topic: link.targetTopic, partition })} must continue at offset >= ${copiedEnd}, got ${targetOffset}`,
    )
  }
  if (fork !== undefined && targetOffset > copiedEnd + markers)
    checkpoint.foreign = withGap(checkpoint.foreign ?? noForeignRecords, copiedEnd, targetOffset)
  // A rollback keeps every run, and moves them to pages (rollback/offset-map.ts). A prefixed copy
  // keeps too few runs to ever fill a page.
  const limit = fork === undefined ? maxRuns : Infinity
  let next = targetOffset
  for (const { offset } of records) addRecord(checkpoint.runs, Number(offset), next++, limit)
}
