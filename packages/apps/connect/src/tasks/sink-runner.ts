/**
 * Runs one sink task: consumes its topics, converts the records, passes them to the connector's
 * `put`, and commits only the offsets that the connector has made durable. Three helpers take part:
 * - table-tracker.ts sets aside a failing or locked table: it pauses its partitions while the
 *   others continue. That needs `host.origins`, the tables of the cluster's source connectors.
 * - sink-marks.ts adds a mark to each committed offset, because the same offset can refer to
 *   another record after a restore.
 * - backlog-waits.ts runs a connector's action once all tasks have caught up (`afterBacklog`).
 */
import { isDeepStrictEqual } from 'node:util'
import { SerialQueue } from '@naru/async'
import { assert, max, min, sleep } from '@naru/base'
import {
  type AssignedPartition,
  type ConsumedRecord,
  formatPartition,
  type GapError,
  type GroupBatch,
  type GroupConsumer,
  type TopicPartition,
} from '@naru/client'
import { batchApi, clientTracing, type HistoryGuard, type Tracing } from '@naru/client/internal'
import type {
  DataError,
  PartitionOffset,
  SinkRecord,
  SinkTask,
  TableFailure,
} from '@naru/connect-api'
import { compileNamePattern } from '@naru/patterns'
import type { SinkPlan } from '../config/planner.ts'
import { BacklogWaits } from './backlog-waits.ts'
import { describeRecord, ErrorHandler } from './error-handler.ts'
import { isTransient, messageOf } from './failures.ts'
import { lastPassedRows } from './passed-records.ts'
import { receivesTopic } from './received-topics.ts'
import { type Decoded, RecordPipeline } from './record-pipeline.ts'
import { openReporter, type Report } from './reporter.ts'
import { gapError, isLoss, requiresAllRecords, startPositionOf } from './sink-gaps.ts'
import { checkPositions, checkStoredOffset, commitMarked, withMarks } from './sink-marks.ts'
import { SinkSpans } from './sink-spans.ts'
import { TableTracker } from './table-tracker.ts'
import { sessionOptions, sinkGroupOf, type TaskRun } from './task.ts'

type SinkRun = TaskRun<SinkPlan>

const idleIntervalMs = 1000

/** Resolves when the task has stopped. Rejects if it fails. */
export async function runSink(run: SinkRun): Promise<void> {
  const { host, clock, signal } = run
  // A stopping task gets some time to finish its writes, which then need not be repeated.
  const interruption = new AbortController()
  const graceMs = host.config['task.shutdown.graceful.timeout.ms'] / 2
  const interrupt = () => clock.setTimer(graceMs, () => interruption.abort())
  signal.addEventListener('abort', interrupt, { once: true })
  try {
    await new SinkRunner(run).run(interruption.signal)
  } finally {
    signal.removeEventListener('abort', interrupt)
    interruption.abort()
  }
}

class SinkRunner {
  readonly #run: SinkRun
  readonly #errors: ErrorHandler
  readonly #pipeline: RecordPipeline
  readonly #consumer: GroupConsumer
  readonly #tables: TableTracker
  readonly #guard: HistoryGuard
  readonly #waits: BacklogWaits
  readonly #tracing: Tracing | undefined
  /** The spans of the current `put`. */
  #spans: SinkSpans | undefined
  /** Every call of the task goes through this queue. */
  readonly #calls = new SerialQueue()
  readonly #failure = new AbortController()
  /** For each open partition, the position after the last successful `put`. */
  readonly #consumed = new Map<string, PartitionOffset>()
  /** For each open partition, the offset up to which earlier runs have read it. */
  readonly #starts = new Map<string, bigint>()
  /** For each partition, the last position whose leader epoch is known. */
  readonly #epochs = new Map<string, { offset: bigint; leaderEpoch: number }>()
  /** The batches that were fetched during a `put`. The next `put` delivers them together. */
  #pending: GroupBatch[] = []
  /** The undecoded records of the current `put`. */
  #delivering: readonly ConsumedRecord[] = []
  /** The last commit since an assignment. As in Kafka, an idle task does not repeat it. */
  #lastCommit: readonly PartitionOffset[] | undefined
  #task: SinkTask | undefined
  #isPutting = false
  #lastPutMs = 0

  constructor(run: SinkRun) {
    const { settings } = run.plan
    this.#run = run
    this.#errors = new ErrorHandler(run)
    this.#pipeline = new RecordPipeline(run, this.#errors)
    const groupId = sinkGroupOf(run.plan.resolved)
    this.#waits = new BacklogWaits(run.client, groupId, run.signal)
    this.#guard = run.client[batchApi].historyGuard()
    this.#tracing = run.client[clientTracing]?.forConsumer({ groupId })
    this.#consumer = run.client.consumer({
      ...sessionOptions(run.host.config),
      groupId,
      tracing: false,
      commit: 'manual',
      strategies: ['cooperative-sticky'],
      isolationLevel: settings['consumer.override.isolation.level'],
      maxPollIntervalMs: settings['consumer.override.max.poll.interval.ms'],
      fetchMaxBytes: settings['consumer.override.fetch.max.bytes'],
      maxPartitionFetchBytes: settings['consumer.override.max.partition.fetch.bytes'],
      topicRefreshIntervalMs: settings['consumer.override.metadata.max.age.ms'],
      onOpenTransaction: (transaction) =>
        run.logger.warn('sink-open-transaction', { ...transaction }),
      onAssigned: (partitions) => this.#call((task) => this.#open(task, partitions)),
      onRevoked: async (partitions) => {
        await this.#call((task) => this.#commit(task))
        await this.#close(partitions)
      },
      onLost: (partitions) => this.#close(partitions),
    })
    this.#tables = new TableTracker(run, {
      consumer: this.#consumer,
      call: (operation) => this.#call(operation),
      discardFetched: (partition) => this.#discardPending([partition]),
      pendingTopics: () => this.#waits.pending,
      consumed: () => [...this.#consumed.values()],
      setConsumed: (position) => this.#consumed.set(formatPartition(position), position),
    })
  }

  async run(interruption: AbortSignal): Promise<void> {
    const { host, plan, client, context } = this.#run
    const { settings } = plan
    const { origins } = host
    const reporter = await openReporter(client, host.config['bootstrap.servers'], plan.reporter)
    this.#task = await plan.connector.start({
      ...context,
      signal: interruption,
      reportResult: reporter.result,
      reportError: (record, error) => this.#reportError(record, error, reporter.error),
      setAside: host.origins && ((failure) => this.#setAside(failure)),
      checkNewCopy: (record, isNeeded) => this.#tables.checkNewCopy(record, isNeeded),
      droppedTables: origins && (async () => (await origins.list()).filter((it) => it.isDropped)),
      reportDropped: (record, reason) =>
        this.#errors.drop(describeRecord(positionOf(record)), reason),
      topicId: async (topic) => (await this.#run.client.admin.findTopic(topic))?.topicId,
      partitionCount: async (topic) =>
        (await client.admin.findTopic(topic))?.partitions.length ?? 0,
      receivesTopic: (topic) => receivesTopic(this.#run, topic),
      afterBacklog: (record, id, action) => this.#waits.add(record, id, action),
      checkOffset: (stored) => checkStoredOffset(this.#guard, context.connectorName, stored),
    })
    const ended = new AbortController()
    const signal = AbortSignal.any([this.#run.signal, this.#failure.signal, ended.signal])
    const topics =
      settings.topics.length > 0 ? settings.topics : compileNamePattern(settings['topics.regex'])
    const options = { signal, autoOffsetReset: startPositionOf(plan), onGap: this.#onGap }
    const ticking = this.#tick(signal)
    void this.#tables.watch(this.#task, signal).catch((error) => this.#failure.abort(error))
    try {
      let pendingRecords = 0
      for await (const batch of this.#consumer.batches(topics, options)) {
        if (this.#tables.isStopped(batch)) {
          batch.processed()
          continue
        }
        pendingRecords = (this.#pending.length === 0 ? 0 : pendingRecords) + batch.records.length
        this.#pending.push(batch)
        const delivered = this.#call((task) => this.#deliver(task))
        if (pendingRecords >= settings['consumer.override.max.poll.records']) await delivered
      }
    } finally {
      ended.abort()
      await ticking
      await this.#close([...this.#consumed.values()].map(partitionOf))
    }
    this.#failure.signal.throwIfAborted()
  }

  readonly #onGap = async (gap: GapError): Promise<void> => {
    const { topic, partition, kind, offset, nextOffset } = gap
    this.#run.logger.warn('sink-gap', { topic, partition, kind, offset, nextOffset })
    const name = formatPartition(gap)
    const isLost = await isLoss(this.#run, gap, this.#starts.get(name) ?? 0n)
    if (this.#tables.stopAtLoss(gap, isLost && requiresAllRecords(this.#run.plan))) return
    if (isLost) throw gapError(gap, nextOffset, { isCopy: false })
    if (kind !== 'deleted') this.#starts.set(name, nextOffset)
    // Follows the puts of the earlier records. A commit of the old position would repeat the notice
    // after a restart, or skip the first records of a recreated topic.
    await this.#call(async () => {
      this.#epochs.delete(name)
      if ((this.#consumed.get(name)?.offset ?? -1n) >= min(offset, nextOffset))
        this.#consumed.set(name, { topic, partition, offset: nextOffset })
    })
  }

  /** Never rejects: the first failure ends the run, and later calls are skipped. */
  #call(operation: (task: SinkTask) => Promise<void>): Promise<void> {
    return this.#calls.run(async () => {
      if (this.#failure.signal.aborted) return
      await operation(this.#task as SinkTask).catch((error) => this.#failure.abort(error))
    })
  }

  /** Commits periodically, and calls an idle task's `put` so that it can flush by the clock. */
  async #tick(signal: AbortSignal): Promise<void> {
    const { host, clock } = this.#run
    const commitIntervalMs = host.config['offset.flush.interval.ms']
    for (let lastCommitMs = clock.monotonic(); ;) {
      await sleep(clock, Math.min(commitIntervalMs, idleIntervalMs), signal)
      if (signal.aborted) return
      await this.#call(async (task) => {
        if (clock.monotonic() - this.#lastPutMs >= idleIntervalMs / 2) {
          await task.put([])
          if (this.#pending.length === 0) host.onProgress?.(this.#run.spec, clock.now())
        }
        if (!this.#waits.isEmpty)
          await this.#waits.poll(await this.#stored(task), host.origins && clock)
        if (clock.monotonic() - lastCommitMs < commitIntervalMs) return
        lastCommitMs = clock.monotonic()
        await this.#commit(task)
      })
    }
  }

  async #open(task: SinkTask, partitions: readonly AssignedPartition[]): Promise<void> {
    this.#lastCommit = undefined
    for (const partition of partitions) {
      this.#consumed.set(formatPartition(partition), partition)
      this.#starts.set(formatPartition(partition), partition.offset)
    }
    const supplied = (await task.open?.(partitions.map(partitionOf))) ?? []
    for (const start of supplied) {
      const name = formatPartition(start)
      await this.#consumer.seek(start, start.offset)
      this.#consumed.set(name, start)
      this.#starts.set(name, max(start.offset, this.#starts.get(name) ?? 0n))
    }
    const { client, plan, spec } = this.#run
    const groupId = sinkGroupOf(plan.resolved)
    const committed = await client.admin.groups.offsets(groupId, { requireStable: false })
    const added = new Set(partitions.map(formatPartition))
    for (const entry of committed)
      if (added.has(formatPartition(entry))) this.#epochs.set(formatPartition(entry), entry)
    const opened = partitions.flatMap((it) => this.#consumed.get(formatPartition(it)) ?? [])
    this.#tables.open(opened)
    const positions = { assigned: partitions, supplied, committed }
    await this.#commitOffsets(await checkPositions(this.#guard, spec.connector, positions))
    if (!this.#pipeline.hidesFields && task.recall === undefined) return
    const rows = await lastPassedRows(this.#run, opened)
    for (const row of rows) await this.#pipeline.recall(row, task)
  }

  /** Unlike other calls, this one also reaches a task that has failed. */
  #close(partitions: readonly TopicPartition[]): Promise<void> {
    this.#discardPending(partitions)
    this.#tables.close(partitions)
    return this.#calls.run(async () => {
      // Again, because a queued `open` may have added them since.
      this.#tables.close(partitions)
      this.#waits.close(partitions)
      for (const name of partitions.map(formatPartition)) {
        this.#epochs.delete(name)
        this.#starts.delete(name)
      }
      const open = partitions.filter((partition) =>
        this.#consumed.delete(formatPartition(partition)),
      )
      try {
        if (open.length > 0) await this.#task?.close?.(open)
      } catch (error) {
        this.#failure.abort(error)
      }
    })
  }

  #discardPending(partitions: readonly TopicPartition[]): void {
    const names = new Set(partitions.map(formatPartition))
    this.#pending = this.#pending.filter((batch) => !names.has(formatPartition(batch)))
  }

  async #deliver(task: SinkTask): Promise<void> {
    const { host, spec, plan, signal } = this.#run
    const batches = this.#pending.splice(0)
    // Restart if the cluster was restored while the task ran. A sink that stores offsets in its
    // target would otherwise label those of the new records with the history before the restore.
    this.#guard.requireSameHistory(batches.map(({ topic }) => topic))
    for (const { nextOffset: offset, leaderEpoch, ...batch } of batches)
      this.#epochs.set(formatPartition(batch), { offset, leaderEpoch })
    const all = batches.flatMap(({ topic, partition, records }) =>
      records.map(({ offset, timestamp, key, value, headers }) => ({
        topic,
        partition,
        offset,
        timestamp,
        key,
        value,
        headers,
      })),
    )
    await this.#tables.stopAtOrphans(all)
    const maxRecords = plan.settings['consumer.override.max.poll.records']
    for (let start = 0; start < all.length && !signal.aborted; start += maxRecords) {
      this.#delivering = this.#tables.deliverable(all.slice(start, start + maxRecords))
      const timestampMs = Number(this.#delivering[0]?.timestamp)
      if (timestampMs >= 0) host.onProgress?.(spec, timestampMs)
      const tracer = this.#tracing?.tracer
      this.#spans =
        tracer &&
        new SinkSpans(tracer, this.#delivering, { connector: spec.connector, redact: plan.redact })
      const { consumed, error } = await (this.#spans?.run(() => this.#put(task)) ?? this.#put(task))
      this.#spans = undefined
      for (const run of partitionRuns(this.#tables.accepted(consumed))) {
        this.#consumed.set(formatPartition(run.next), run.next)
        if (task.preCommit === undefined) this.#tables.onStored([run.next])
        host.onRecords(spec, run.next.topic, run.count)
      }
      if (error === undefined) continue
      // Commit up to the invalid record before failing, so that an operator can skip just that one.
      await this.#commit(task)
      throw error
    }
    this.#delivering = []
    for (const batch of batches) batch.processed()
  }

  /**
   * Decodes the records up to the first invalid one. If that record's table can be set aside, only
   * its partition stops, and the records of the other partitions are decoded too.
   */
  async #decode(task: SinkTask, inputs: readonly ConsumedRecord[]): Promise<Decoded> {
    const decoded = await this.#pipeline.decode(inputs, (record, error) =>
      this.#spans?.fail(record, error),
    )
    const { records, consumed, error } = decoded
    assert(
      consumed.length === inputs.length || error !== undefined,
      `A sink must account for all ${inputs.length} records of a put, got ${consumed.length}`,
    )
    const invalid = inputs[consumed.length]
    if (!invalid || !(await this.#tables.setAsideInvalid(task, invalid, error))) return decoded
    const others = inputs
      .slice(consumed.length)
      .filter(({ topic, partition }) => topic !== invalid.topic || partition !== invalid.partition)
    const rest = await this.#decode(task, others)
    return {
      records: [...records, ...rest.records],
      consumed: [...consumed, ...rest.consumed],
      error: rest.error,
    }
  }

  async #put(task: SinkTask): Promise<Decoded> {
    const decoded = await this.#decode(task, this.#delivering)
    this.#isPutting = true
    try {
      await task.put(decoded.records)
    } catch (error) {
      // Without a buffer, the earlier puts are durable, and the restart need not repeat them.
      if (task.preCommit !== undefined || !isTransient(error)) throw error
      this.#isPutting = false
      await this.#commit(task)
      throw error
    }
    this.#isPutting = false
    this.#lastPutMs = this.#run.clock.monotonic()
    return decoded
  }

  async #commit(task: SinkTask): Promise<void> {
    const stored = await this.#stored(task)
    this.#tables.onStored(stored)
    if (stored.some((it) => it.offset > (this.#starts.get(formatPartition(it)) ?? 0n)))
      this.#run.onAdvance?.()
    if (this.#consumed.size > 0) await this.#commitOffsets(stored.map(this.#pastMarkers))
  }

  /** An offset before a final transaction marker would look like a gap once that has expired. */
  readonly #pastMarkers = (position: PartitionOffset): PartitionOffset => {
    const past = this.#consumer.pastMarkers(position)
    if (past === undefined) return position
    this.#epochs.set(formatPartition(position), past)
    return { ...position, offset: past.offset }
  }

  /** The positions before which the task has made all records durable. */
  async #stored(task: SinkTask): Promise<PartitionOffset[]> {
    const consumed = [...this.#consumed.values()]
    // A task in the middle of a put, or with a buffer that failed, cannot say what it has stored.
    assert(
      !this.#isPutting,
      `A sink must not commit ${consumed.length} offsets during an unfinished put`,
    )
    if (consumed.length === 0) return []
    this.#guard.requireSameHistory()
    const allowed = (await task.preCommit?.(consumed)) ?? consumed
    return allowed.filter(
      (entry) =>
        entry.offset >= 0n &&
        entry.offset <= (this.#consumed.get(formatPartition(entry))?.offset ?? -1n),
    )
  }

  async #commitOffsets(offsets: readonly PartitionOffset[]): Promise<void> {
    const { logger } = this.#run
    const marked = await withMarks(this.#guard, this.#waits.hold(offsets))
    if (isDeepStrictEqual(marked, this.#lastCommit)) return
    this.#lastCommit = marked
    await commitMarked(this.#consumer, marked.map(this.#withEpoch)).catch((err) => {
      this.#lastCommit = undefined
      // After a transient failure, the next commit or the partition's next owner stores the
      // offsets.
      if (!isTransient(err)) throw err
      logger.warn('commit-failed', { err })
    })
  }

  /**
   * The leader epoch lets the next owner detect a truncation (KIP-320). That of a later record will
   * do, whereas that of an earlier one could cause a false notice.
   */
  readonly #withEpoch = <T extends PartitionOffset>(entry: T) => {
    const known = this.#epochs.get(formatPartition(entry))
    return { ...entry, leaderEpoch: known && entry.offset <= known.offset ? known.leaderEpoch : -1 }
  }

  /**
   * Stops a partition at the first record that the task has not stored. If the task buffers, that
   * can be a record of an earlier `put`, so the position may move back.
   */
  #setAside(failure: TableFailure): void {
    const position = { ...positionOf(failure.record), offset: failure.offset }
    const name = formatPartition(position)
    if (position.offset < (this.#consumed.get(name)?.offset ?? 0n))
      this.#consumed.set(name, position)
    this.#spans?.fail(positionOf(failure.record), failure.error)
    this.#tables.setAside(failure)
  }

  async #reportError(
    record: SinkRecord,
    error: DataError,
    report: Report | undefined,
  ): Promise<void> {
    const stage = { name: 'TASK_PUT', className: this.#run.plan.connector.name } as const
    const position = positionOf(record)
    this.#spans?.fail(position, error)
    if (report !== undefined) await report(record, this.#run.plan.redact(messageOf(error)))
    this.#errors.tolerate(error, stage, describeRecord(position))
    await this.#errors.sendDeadLetter(error, stage, () => this.#original(position))
  }

  /** A task that buffers may report a record of an earlier `put`, which is then fetched again. */
  async #original({ topic, partition, offset }: PartitionOffset): Promise<ConsumedRecord> {
    const recent = this.#delivering.find(
      (record) =>
        record.offset === offset && record.partition === partition && record.topic === topic,
    )
    if (recent !== undefined) return recent
    const isolationLevel = this.#run.plan.settings['consumer.override.isolation.level']
    const range = { partitions: [partition], from: offset, until: offset + 1n }
    const options = { ...range, isolationLevel, tracing: false }
    for await (const record of this.#run.client.consume(topic, options)) return record
    return { topic, partition, offset, timestamp: -1n, key: null, value: null, headers: [] }
  }
}

function positionOf({ originalTopic, partition, offset }: SinkRecord): PartitionOffset {
  return { topic: originalTopic, partition, offset }
}

function partitionOf({ topic, partition }: TopicPartition): TopicPartition {
  return { topic, partition }
}

/** For each run of consecutive records of one partition, its length and the position after it. */
function* partitionRuns(records: readonly ConsumedRecord[]) {
  let start = 0
  for (const [index, { topic, partition, offset }] of records.entries()) {
    const following = records[index + 1]
    if (following?.partition === partition && following.topic === topic) continue
    yield { next: { topic, partition, offset: offset + 1n }, count: index + 1 - start }
    start = index + 1
  }
}
