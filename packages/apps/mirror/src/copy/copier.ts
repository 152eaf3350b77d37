/**
 * Copies one worker's share of a mirror's partitions from the source cluster to the target.
 *
 * All partitions share one consumer, but a failure must affect only its own partition. Each has a
 * *task*, which is waiting, resuming (finding out from the target where to continue), or running.
 * Two loops drive the tasks. `#pump` fetches batches and writes them. `#supervise` creates the
 * tasks for the links, and resumes those that are due. After most errors a task waits and resumes.
 * If the logs have diverged, it stops permanently.
 *
 * Invariant: a running task only moves forward in the source's log. It can go back only by
 * resuming, which takes the position from what the target has stored, and never from memory.
 *
 * For example, a task writes offsets 100 to 149, and the request times out. The task leaves the
 * consumer and backs off, while the other partitions continue. It resumes at 150 if the target has
 * stored the write, and otherwise at 100. If the target has 150 but the source now ends at 120, the
 * source has lost records that the copy has, and the task stops with a `DivergenceError`.
 */
import { assert, backoffMs, isAssertionFailure, sleep } from '@naru/base'
import { type Client, formatPartition, GapError, type TopicPartition } from '@naru/client'
import { type BatchConsumer, batchApi, type FetchedBatches } from '@naru/client/internal'
import { firstLeaderEpochOf, historyOf, kafkaErrors } from '@naru/model'
import { DivergenceError, hasKafkaError, messageOf, recreatedError } from '../errors.ts'
import { offsetOf } from '../logs.ts'
import { type Mirror, partitionsOf } from '../mirror.ts'
import { allShards, shardOf } from '../shards.ts'
import { type Link, type PartitionFailure, partitionKey } from '../store.ts'
import { GapAudit, hasGap } from './gap-audit.ts'
import type { CopyStrategy, MirroredPartition, PartitionCopy } from './strategy.ts'

const tickMs = 250
const maxBackoffMs = 10_000
/** A partition counts as healthy after running for this long. */
const recoveryMs = 3000
/** Bounds the requests and memory of a worker that takes over many partitions. */
const maxResuming = 64
const fetchMaxBytes = 4 << 20

interface Task extends MirroredPartition, TopicPartition {
  /** Undefined while the task waits or resumes. */
  copy: PartitionCopy | undefined
  /** When a running task started, or a waiting one is due. Infinite while it resumes. */
  sinceMs: number
  failures: number
  /** The source offset up to which `copy` has been given batches. */
  position: bigint
  /** The source offset up to which the target has stored them. Unknown until the task has run. */
  copiedOffset?: bigint
  /** The source's log start offset when the task last resumed. */
  sourceStart?: bigint
  /** The value of `sourceStart` when a read was last out of range. */
  outOfRangeStart?: bigint | undefined
  readonly audit: GapAudit
  /** The message of a failed assertion. This worker does not resume the task after one. */
  haltReason?: string
}

interface Write {
  readonly task: Task
  readonly copy: PartitionCopy
  readonly batches: readonly FetchedBatches[]
}

export class Copier {
  copiedBytes = 0
  skippedOffsets = 0
  readonly #mirror: Mirror
  readonly #strategy: CopyStrategy
  readonly #ownsShard: (shard: number) => boolean
  readonly #tasks = new Map<string, Task>()
  #consumer: BatchConsumer | undefined
  /** What the tasks were last derived from. */
  #reconciled: { readonly links: readonly Link[]; readonly shards: string } | undefined
  #resuming = 0
  #isAuditing = false
  /** The writes in flight. */
  #round: Promise<unknown> = Promise.resolve()

  constructor(mirror: Mirror, strategy: CopyStrategy, ownsShard: (shard: number) => boolean) {
    this.#mirror = mirror
    this.#strategy = strategy
    this.#ownsShard = ownsShard
  }

  /** The total lag of the running partitions, as of their last fetch. */
  get lag(): number {
    const running = this.#tasks.values().filter(({ copy }) => copy !== undefined)
    return running.reduce((sum, task) => sum + Number(this.#consumer?.lag(task) ?? 0n), 0)
  }

  get failedPartitions(): number {
    const { audits } = this.#mirror.context.store
    const hasFailed = (task: Task) =>
      this.#storedFailure(task) ?? audits.get(partitionKey(task.link, task.partition))?.deletedKeys
    return [...this.#tasks.values().filter(hasFailed)].length
  }

  /** Runs until the mirror is disposed of. */
  async run(): Promise<void> {
    const { signal, context } = this.#mirror
    await using _strategy = this.#strategy
    let source: Client | undefined
    while (source === undefined) {
      // The synchronizer reports an unreachable source.
      source = await this.#mirror.source().catch(() => undefined)
      if (source === undefined) await sleep(context.clock, 4 * tickMs, signal)
      if (signal.aborted) return
    }
    const { isolationLevel } = this.#strategy
    await using consumer = source[batchApi].batchConsumer({
      isolationLevel,
      fetchMaxBytes,
      onOpenTransaction: (transaction) =>
        context.logger.warn('mirror-open-transaction', { ...transaction }),
    })
    this.#consumer = consumer
    await Promise.all([this.#supervise(source), this.#pump(source, consumer)])
  }

  async #supervise(source: Client): Promise<void> {
    const { signal, context } = this.#mirror
    while (!signal.aborted) {
      this.#reconcile()
      for (const task of this.#tasks.values()) this.#clearRecovered(task)
      this.#resumeDue(source)
      this.#auditDue()
      await sleep(context.clock, tickMs, signal)
    }
  }

  async #pump(source: Client, consumer: BatchConsumer): Promise<void> {
    const { signal } = this.#mirror
    while (!signal.aborted) {
      const { fetched, failures } = await consumer.poll(signal)
      for (const { error, ...at } of failures) {
        const task = this.#tasks.get(formatPartition(at))
        if (task !== undefined) this.#fail(task, error)
      }
      this.#round = this.#writeAll(source, fetched)
      await this.#round
    }
  }

  async #writeAll(source: Client, fetched: readonly FetchedBatches[]): Promise<void> {
    const writes = [...Map.groupBy(fetched, formatPartition)].flatMap(([key, batches]) => {
      const task = this.#tasks.get(key)
      return task?.copy === undefined ? [] : { task, copy: task.copy, batches }
    })
    // Prepared first, so that all writes start in the same tick.
    const isReady = await Promise.all(writes.map((write) => this.#prepare(source, write)))
    await Promise.all(writes.filter((_, at) => isReady[at]).map((write) => this.#write(write)))
  }

  /** Returns false if the partition has failed. */
  async #prepare(source: Client, { task, batches }: Write): Promise<boolean> {
    try {
      if ((await cachedTopicId(source, task)) !== task.link.topicId)
        throw new Error(`The id of topic ${task.topic} has changed`)
      if (hasGap(task.position, batches)) await task.audit.onGap()
      return true
    } catch (error) {
      this.#fail(task, error)
      return false
    }
  }

  async #write({ task, copy, batches }: Write): Promise<void> {
    try {
      for (const { nextOffset } of batches) {
        assert(
          nextOffset > task.position,
          `A fetch of ${formatPartition(task)} must advance beyond offset ${task.position}, got ${nextOffset}`,
        )
        task.position = nextOffset
      }
      await copy.write(batches)
      task.copiedOffset = task.position
      for (const { bytes } of batches) this.copiedBytes += bytes.length
    } catch (error) {
      this.#fail(task, error)
    }
  }

  /** Creates and drops tasks, so that there is one for each partition that this worker owns. */
  #reconcile(): void {
    const links = this.#mirror.activeLinks
    const shards = allShards.filter((shard) => this.#ownsShard(shard)).join()
    if (links === this.#reconciled?.links && shards === this.#reconciled.shards) return
    this.#reconciled = { links, shards }
    const owned = new Set<Task>()
    for (const link of links) {
      for (const partition of partitionsOf(link)) {
        const { topic } = link
        if (!this.#ownsShard(shardOf(topic, partition))) continue
        const key = formatPartition({ topic, partition })
        const task = this.#tasks.get(key) ?? {
          link,
          topic,
          partition,
          copy: undefined,
          sinceMs: 0,
          failures: 0,
          position: 0n,
          audit: new GapAudit(this.#mirror, { link, partition }),
        }
        this.#tasks.set(key, task)
        if (task.link.targetTopicId === link.targetTopicId) owned.add(task)
      }
    }
    for (const [key, task] of this.#tasks) {
      if (owned.has(task)) continue
      // The task of a recreated copy is replaced in the next tick.
      this.#reconciled = undefined
      this.#tasks.delete(key)
      this.#consumer?.unassign(task)
    }
  }

  #resumeDue(source: Client): void {
    const nowMs = this.#mirror.context.clock.monotonic()
    for (const task of this.#tasks.values()) {
      if (this.#resuming === maxResuming || this.#mirror.signal.aborted) return
      if (task.copy !== undefined || task.sinceMs > nowMs) continue
      if (this.#storedFailure(task)?.isPermanent) continue
      if (task.haltReason !== undefined) {
        this.#reportHalt(task, task.haltReason)
        continue
      }
      this.#resuming++
      task.sinceMs = Infinity
      void this.#resume(task, source)
        .catch((error: unknown) => this.#fail(task, error))
        .then(() => {
          this.#resuming--
          this.#resumeDue(source)
        })
    }
  }

  /**
   * Starts the next audit, which looks for keys whose tombstones were compacted away before they
   * were copied. A partition must have caught up first, so that one audit covers all its gaps.
   */
  #auditDue(): void {
    if (this.#isAuditing) return
    const isCaughtUp = (task: Task) => task.copy !== undefined && this.#consumer?.lag(task) === 0n
    const task = this.#tasks.values().find((next) => next.audit.isDue && isCaughtUp(next))
    if (task === undefined) return
    this.#isAuditing = true
    void task.audit
      .run(() => this.#isCurrent(task))
      .then(() => {
        this.#isAuditing = false
        this.#auditDue()
      })
  }

  async #resume(task: Task, source: Client): Promise<void> {
    const { link, topic, partition } = task
    const { target, clock } = this.#mirror.context
    // A task that was dropped and created again may still have a write in flight.
    await this.#round
    const original = await source.admin.describeTopic(topic)
    if (original.topicId !== link.topicId) throw recreatedError(link, task.copiedOffset)
    if ((await target.admin.findTopic(link.targetTopic))?.topicId !== link.targetTopicId)
      throw new Error(`Target topic ${link.targetTopic} was deleted`)
    // The source's end is read after the copy's position. Otherwise another worker could copy
    // beyond that end in between, and the source would look truncated.
    const start = await offsetOf(source, task, 'earliest')
    task.sourceStart = start
    const copy = await this.#strategy.resume(task, source, start)
    // Reported before anything else can fail, since the copy may already have moved past the gap.
    if (copy.skippedOffsets > 0n) this.#reportSkipped(task, copy)
    const end = await offsetOf(source, task, 'latest')
    const { offset } = copy
    // The consumer detects a truncation by the leader epoch of the last record. If that is unknown,
    // the highest epoch of the current history still makes it check after a restore of the source.
    const history = historyOf(original.partitions[partition]?.leaderEpoch ?? -1)
    const leaderEpoch =
      copy.leaderEpoch >= 0 ? copy.leaderEpoch : firstLeaderEpochOf(history + 1) - 1
    if (offset > end)
      throw new DivergenceError(`The source was truncated from offset ${offset} to ${end}`)
    if (!this.#isCurrent(task)) return
    if (copy.isEmpty) task.audit.onEmptyCopy()
    task.copy = copy
    task.position = offset
    task.copiedOffset = offset
    task.sinceMs = clock.monotonic()
    this.#consumer?.assign({ topic, partition, offset, leaderEpoch })
  }

  /** Reports records that the source has deleted before they were copied. The task continues. */
  #reportSkipped(task: Task, { offset, skippedOffsets }: PartitionCopy): void {
    this.skippedOffsets += Number(skippedOffsets)
    this.#mirror.context.logger.warn('mirror-offsets-skipped', {
      mirror: task.link.mirror,
      partition: formatPartition(task),
      reason: `The source deleted offsets ${offset - skippedOffsets} to ${offset - 1n} before they were copied`,
    })
  }

  /**
   * Stops a task after a failed assertion. The copy is intact, so a restarted worker resumes it.
   */
  #halt(task: Task, err: unknown): void {
    const { mirror } = task.link
    const partition = formatPartition(task)
    this.#mirror.context.logger.error('mirror-partition-halted', { mirror, partition, err })
    if (!this.#isCurrent(task)) return
    this.#consumer?.unassign(task)
    task.copy = undefined
    task.sinceMs = 0
    task.haltReason = `Internal error, stopped until the worker restarts: ${messageOf(err)}`
  }

  #reportHalt(task: Task, message: string): void {
    task.sinceMs = this.#mirror.context.clock.monotonic() + maxBackoffMs
    if (this.#storedFailure(task)?.message !== message)
      this.#report(task, { message, isPermanent: false })
  }

  #fail(task: Task, cause: unknown): void {
    if (isAssertionFailure(cause)) this.#halt(task, cause)
    else this.#retryOrStop(task, cause)
  }

  #retryOrStop(task: Task, cause: unknown): void {
    if (!this.#isCurrent(task)) return
    const { clock, random, logger } = this.#mirror.context
    const error =
      cause instanceof GapError && cause.kind === 'truncated'
        ? new DivergenceError(
            `The source was truncated from offset ${cause.offset} to ${cause.nextOffset}`,
          )
        : cause
    const isPermanent = error instanceof DivergenceError
    this.#consumer?.unassign(task)
    task.copy = undefined
    // Kafka Streams deletes the records of a repartition topic soon after they are written, so the
    // log start can overtake a healthy copy again and again. That is no failure as long as each
    // attempt finds a new log start.
    const isOutOfRange = hasKafkaError(error, kafkaErrors.OFFSET_OUT_OF_RANGE)
    if (isOutOfRange && task.outOfRangeStart !== task.sourceStart) {
      task.outOfRangeStart = task.sourceStart
      task.sinceMs = clock.monotonic() + tickMs
      return
    }
    // Jitter separates a failing partition from those that share its transactions.
    const backoff = { initialMs: tickMs, maxMs: maxBackoffMs, random }
    task.sinceMs = clock.monotonic() + backoffMs(backoff, task.failures++)
    // A single failure is expected when a leader or an owner changes.
    if (task.failures === 1 && !isPermanent) return
    const message = messageOf(isPermanent ? new DivergenceError(error.reason, task.link) : error)
    const stored = this.#storedFailure(task)
    if (stored?.message === message || stored?.isPermanent) return
    const partition = formatPartition(task)
    logger.warn('mirror-partition-failed', { mirror: task.link.mirror, partition, reason: message })
    this.#report(task, { message, isPermanent })
  }

  #clearRecovered(task: Task): void {
    const { clock, store } = this.#mirror.context
    if (task.failures === 0 && store.failures.size === 0) return
    const runningMs = clock.monotonic() - task.sinceMs
    if (task.copy === undefined || runningMs < recoveryMs) return
    if (this.#consumer?.lag(task) === undefined) return
    task.failures = 0
    if (this.#storedFailure(task) === undefined) return
    task.sinceMs += runningMs
    this.#report(task, null)
  }

  /**
   * Stores or clears a partition's failure, for the mirror's status. A failed write is ignored,
   * because the callers report again as long as the stored value differs.
   */
  #report({ link, partition }: Task, failure: PartitionFailure | null): void {
    const { store } = this.#mirror.context
    store.report(store.failures.record(partitionKey(link, partition), failure)).catch(() => {})
  }

  #storedFailure({ link, partition }: Task): PartitionFailure | undefined {
    return this.#mirror.context.store.failures.get(partitionKey(link, partition))
  }

  #isCurrent(task: Task): boolean {
    return !this.#mirror.signal.aborted && this.#tasks.get(formatPartition(task)) === task
  }
}

/** The id of the topic from which the consumer fetches. */
function cachedTopicId(source: Client, { topic }: TopicPartition): Promise<string | undefined> {
  return source.topic(topic, { create: false }).then(
    ({ topicId }) => topicId,
    () => undefined,
  )
}
