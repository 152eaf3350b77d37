/**
 * Keeps one failing table from stopping a sink that copies a database's tables.
 *
 * The table is *set aside*: its partition is paused at the first record that the sink lacks (a
 * *stop*), and no later offset is committed. A background loop delivers that record again with a
 * backoff (a *trial*). It also reads ahead for a *reload*, in which the source sends the whole
 * table again, and may request one from the table's *origin*, its source connector.
 * stopped-partition.ts makes those decisions. See docs/internals/TABLE-STATES.md.
 */
import { backoffMs, sleep } from '@naru/base'
import {
  type ConsumedRecord,
  formatPartition,
  type GapError,
  type GroupConsumer,
  NaruError,
  type TopicPartition,
} from '@naru/client'
import {
  type ConnectError,
  DataError,
  type PartitionOffset,
  type SinkRecord,
  type SinkTask,
  type TableFailure,
  type TableStatus,
} from '@naru/connect-api'
import { formatRowKey } from '@naru/connect-api/internal'
import { nullData } from '@naru/data'
import { SchemaRegistryError } from '@naru/serdes'
import type { SinkPlan } from '../config/planner.ts'
import { awaitsDescription, isSubscribed } from '../verify/routing.ts'
import { messageOf, trialBackoff } from './failures.ts'
import { findPassedRecords } from './passed-records.ts'
import { RecordPipeline, skippingInvalid } from './record-pipeline.ts'
import { gapError, isLoss, PartialCopyError, requiresAllRecords } from './sink-gaps.ts'
import { type Recovery, StoppedPartition } from './stopped-partition.ts'
import { tableStates } from './table-statuses.ts'
import { descriptionOnly, type Origin, type Origins, type TaskRun } from './task.ts'

/** What the sink's runner provides. */
export interface SinkControl {
  readonly consumer: Pick<GroupConsumer, 'pause' | 'resume' | 'seek' | 'lag'>
  /** Runs between the other calls of the task. A rejection fails the task. */
  call(operation: () => Promise<void>): Promise<void>
  /** Forgets the batches of a partition that wait for a `put`. */
  discardFetched(partition: TopicPartition): void
  /** The topics whose reload the task has failed to complete. */
  failedTopics(): ReadonlyMap<string, ConnectError>
  /** The positions after the last successful `put`. */
  consumed(): readonly PartitionOffset[]
  /** Sets the offset that the next commit may store. */
  setConsumed(position: PartitionOffset): void
}

interface Stop {
  readonly partition: TopicPartition
  readonly state: StoppedPartition
  readonly error: ConnectError
  readonly sinceMs: number
  /** Set while the sink tries again. The stop ends when the record at this offset is stored. */
  trialOffset?: bigint | undefined
  /** The records before this offset were read ahead before retention could delete them. */
  checkedOffset: bigint
  trials: number
  trialDueMs: number
  checkDueMs: number
  action?: Recovery['action']
}

/** A converter or a transform has rejected a record, which the task has therefore not seen. */
class ConversionError extends DataError {}

const roundMs = 1000
const idleRoundMs = 5000
/** A long backlog of one partition must not delay the others. */
const maxReadAheadMs = 5000
/** How long the status of a source may take to list a new table. */
const listingDelayMs = 5000
/** A partition that waits longer for the start of its reload counts as set aside. */
const reloadGraceMs = 60_000

export class TableRecovery {
  readonly #run: TaskRun<SinkPlan>
  readonly #control: SinkControl
  /** By name, like the next three. */
  readonly #assigned = new Map<string, TopicPartition>()
  readonly #stops = new Map<string, Stop>()
  /** The partitions that have not reached their end since a snapshot or a reload began. */
  readonly #loading = new Set<string>()
  /** The offset of the reload at which a partition has last continued. */
  readonly #resumed = new Map<string, bigint>()
  #reported = new Map<string, TableStatus>()
  #pipeline: RecordPipeline | undefined

  constructor(run: TaskRun<SinkPlan>, control: SinkControl) {
    this.#run = run
    this.#control = control
  }

  /** Whether the records of the partition must be discarded instead of delivered. */
  isStopped(partition: TopicPartition): boolean {
    const stop = this.#stops.get(formatPartition(partition))
    return stop !== undefined && stop.trialOffset === undefined
  }

  /** Omits the records that were fetched before their partition was stopped. */
  deliverable(records: readonly ConsumedRecord[]): readonly ConsumedRecord[] {
    return this.#stops.size === 0 ? records : records.filter((it) => !this.isStopped(it))
  }

  /** Omits the records of a `put` that the task has not stored because it set their table aside. */
  accepted(records: readonly ConsumedRecord[]): readonly ConsumedRecord[] {
    const isAccepted = (record: ConsumedRecord) => {
      const { failure } = this.#stops.get(formatPartition(record))?.state ?? {}
      return !this.isStopped(record) || record.offset < (failure?.offset ?? 0n)
    }
    return this.#stops.size === 0 ? records : records.filter(isAccepted)
  }

  /** @param known The positions that the group or the sink has stored. */
  open(partitions: readonly TopicPartition[], known: readonly TopicPartition[]): void {
    const names = new Set(known.map(formatPartition))
    for (const { topic, partition } of partitions) {
      const name = formatPartition({ topic, partition })
      this.#assigned.set(name, { topic, partition })
      if (!names.has(name)) this.#loading.add(name)
    }
  }

  close(partitions: readonly TopicPartition[]): void {
    for (const name of partitions.map(formatPartition)) {
      for (const each of [this.#assigned, this.#stops, this.#loading, this.#resumed])
        each.delete(name)
    }
  }

  /**
   * Stops the partition if the sink needs the records in a gap. Resolves with whether it did.
   * @throws ConnectError if records are lost, and the worker has no sources to ask.
   */
  async stopAtLoss(gap: GapError): Promise<boolean> {
    const isNeeded =
      (await isLoss(this.#run, gap)) ||
      (gap.kind === 'deleted' && this.#stops.has(formatPartition(gap)))
    if (isNeeded) this.#stopAtGap(gap, gap.nextOffset)
    return isNeeded
  }

  /** Implements `SinkTaskContext.setAside`, except for the offsets. */
  setAside(failure: TableFailure): void {
    const { record, offset, error } = failure
    const partition = { topic: record.originalTopic, partition: record.partition }
    const old = this.#stops.get(formatPartition(partition))
    if (this.isStopped(partition) && old !== undefined && old.state.offset <= offset) return
    const isSame =
      old?.state.offset === offset &&
      old.state.failure?.record.offset === record.offset &&
      old.error.message === error.message
    this.#stop(partition, isSame ? old.state : new StoppedPartition(offset, failure), error)
  }

  /**
   * Sets aside the table of a record that a converter or a transform has rejected. Resolves with
   * false if the task must fail instead, because the record is not that of a copied table.
   */
  async setAsideInvalid(task: SinkTask, input: ConsumedRecord, cause: unknown): Promise<boolean> {
    const { host, plan } = this.#run
    if (!host.origins || !plan.connector.requiresAllRecords?.(plan.config)) return false
    const record = await this.#decoder.salvage(input)
    const { table } =
      task.revisionOf?.(record) ??
      (await host.origins.list()).find(({ topic }) => topic === input.topic) ??
      {}
    if (table === undefined) return false
    const hint = "Correct the sink's converters or transforms, or the row in the source."
    const error = new ConversionError(messageOf(cause), { cause, hint })
    this.setAside({ table, error, record, offset: input.offset })
    return true
  }

  /** Implements `SinkTaskContext.checkNewCopy`. */
  async checkNewCopy(record: SinkRecord, isNeeded: (earlier: SinkRecord) => boolean) {
    const { host, plan } = this.#run
    if (!requiresAllRecords(plan)) return
    const topic = record.originalTopic
    const own = this.#control.consumed().filter((it) => it.topic === topic)
    const passed = await findPassedRecords(this.#run, topic, own, isNeeded)
    if (passed === 'none') return
    if (passed === 'unknown') {
      // Earlier records may have been deleted. That is harmless if a reload is about to follow.
      const isAtReload = (it: PartitionOffset) =>
        it.partition === record.partition &&
        it.offset <= (this.#resumed.get(formatPartition(it)) ?? -Infinity)
      // In a topic of several tables, deleted records may all have been those of other tables.
      const tables = (await host.origins?.list())?.filter((it) => it.topic === topic) ?? []
      if (own.some(isAtReload) || tables.length > 1) return
    }
    throw new PartialCopyError(topic)
  }

  /** The sink has made the records before these positions durable. */
  onStored(positions: readonly PartitionOffset[]): void {
    for (const position of this.#stops.size > 0 ? positions : []) {
      const name = formatPartition(position)
      if (position.offset > (this.#stops.get(name)?.trialOffset ?? Infinity))
        this.#stops.delete(name)
    }
  }

  /** Resolves when `signal` aborts. Rejects if the task must fail. */
  async watch(task: SinkTask, signal: AbortSignal): Promise<void> {
    const { host, plan, clock } = this.#run
    const keepsCopies = plan.connector.requiresAllRecords?.(plan.config)
    for (let dueMs = 0; host.origins !== undefined && !signal.aborted; ) {
      const now = clock.monotonic()
      const isDue = this.#stops.values().some((it) => this.#isCurrent(it) && it.checkDueMs <= now)
      if (
        isDue ||
        (now >= dueMs &&
          (keepsCopies || this.#reported.size + this.#control.failedTopics().size > 0))
      ) {
        dueMs = now + idleRoundMs
        await this.#round(task, host.origins, signal).catch(
          (error) => signal.aborted || this.#tolerate(error),
        )
      }
      await sleep(clock, roundMs, signal)
    }
  }

  /** A partition that is unavailable for the moment must not stop the others. */
  readonly #tolerate = (err: unknown): false => {
    if (!NaruError.is(err) && !(err instanceof SchemaRegistryError)) throw err
    this.#run.logger.warn('table-recovery-failed', { err })
    return false
  }

  async #round(task: SinkTask, origins: Origins, signal: AbortSignal): Promise<void> {
    const { clock, plan } = this.#run
    const tables = await origins.list()
    const undescribed = tables.filter((it) => awaitsDescription(plan, it))
    const requests = new Map(undescribed.map((it): [Origin, number] => [it, descriptionOnly]))
    this.#report(tables)
    for (const stop of [...this.#stops.values()]) {
      const { partition, state } = stop
      if (!this.#isCurrent(stop) || clock.monotonic() < stop.checkDueMs) continue
      const isAtEnd = await this.#readAhead(task, stop, signal).catch(this.#tolerate)
      const origin = state.originAmong(tables, partition.topic)
      const hasSource = () => tables.some(({ topic }) => isSubscribed(plan, topic))
      if (state.failure === undefined && origin === undefined && !hasSource()) throw stop.error
      const isGone = this.#isGone(stop, origin)
      const recovery: Recovery =
        isAtEnd && task.revisionOf ? state.decide(origin) : { action: 'stay' }
      if (isAtEnd) stop.action = recovery.action
      const ageMs = clock.monotonic() - stop.sinceMs
      if (isAtEnd) stop.checkDueMs = clock.monotonic() + Math.min(ageMs / 10, trialBackoff.maxMs)
      if (recovery.action === 'request' && origin !== undefined && !isGone) {
        requests.set(origin, Math.max(recovery.version, requests.get(origin) ?? 0))
      }
      await this.#control.call(() => this.#act(stop, recovery, isGone))
    }
    this.#report(tables)
    await origins.requestReloads(requests, signal)
  }

  async #act(stop: Stop, recovery: Recovery, isGone: boolean): Promise<void> {
    const { partition, state } = stop
    const { consumer } = this.#control
    if (!this.#isCurrent(stop)) return
    let { offset } = state
    if ('offset' in recovery) {
      offset = recovery.offset
      this.#run.logger.info('table-resumed-at-reload', { ...partition, offset: String(offset) })
      // When resuming at a reload, keep the old position until its first record is stored. Another
      // task may be waiting to complete an earlier reload, and a commit would let it delete the
      // rows that were just skipped.
      if (recovery.action === 'skip') this.#control.setConsumed({ ...partition, offset })
      else this.#resumed.set(formatPartition(partition), offset)
      this.#stops.delete(formatPartition(partition))
      this.#loading.add(formatPartition(partition))
    } else if (state.failure && !isGone && this.#run.clock.monotonic() >= stop.trialDueMs) {
      stop.trialOffset = state.failure.record.offset
    } else return
    this.#control.discardFetched(partition)
    await consumer.seek(partition, offset)
    consumer.resume([partition])
  }

  /** Resolves with whether the end of the partition was reached. */
  async #readAhead(task: SinkTask, stop: Stop, signal: AbortSignal): Promise<boolean> {
    const { client, clock, plan } = this.#run
    const { state } = stop
    const { topic, partition } = stop.partition
    const isolationLevel = plan.settings['consumer.override.isolation.level']
    const offsetAt = async (position: 'earliest' | 'latest') =>
      (await client.offsets(topic, position, [partition], isolationLevel)).get(partition) ?? 0n
    const until = await offsetAt('latest')
    const options = {
      partitions: [partition],
      from: state.position,
      until,
      isolationLevel,
      signal,
      tracing: false,
    }
    const deadlineMs = clock.monotonic() + maxReadAheadMs
    let isAtEnd = true
    try {
      for await (const record of task.revisionOf && state.position < until
        ? client.consume(topic, options)
        : []) {
        isAtEnd = clock.monotonic() < deadlineMs
        if (!isAtEnd) break
        await this.#observe(task, state, record)
      }
    } finally {
      // Checked last, because retention can also delete records during the read.
      const start = await offsetAt('earliest')
      if (start > stop.checkedOffset && this.#isCurrent(stop)) {
        this.#stopAtGap({ topic, partition, offset: state.offset }, start)
      }
    }
    signal.throwIfAborted()
    if (isAtEnd && state.position < until) state.position = until
    stop.checkedOffset = state.position
    if (!isAtEnd || !this.#isCurrent(stop)) return false
    const [row, { failure }] = [state.takeLaterRow(), state]
    if (row !== undefined && failure?.error instanceof DataError) {
      await this.#control.call(async () => {
        state.isRowCured = (await failure.accepts?.(row)) ?? true
      })
    }
    return true
  }

  async #observe(task: SinkTask, state: StoppedPartition, input: ConsumedRecord): Promise<void> {
    let isInvalid = false
    let { records } = await this.#decoder.decode([input], () => {
      isInvalid = true
    })
    if (isInvalid) {
      // Keep only an invalid record's headers, so that it cannot pass for a corrected row.
      records = [{ ...(await this.#decoder.salvage(input)), key: nullData, value: nullData }]
    } else if (state.failure?.error instanceof ConversionError) {
      // Skip the transforms, so that the record is comparable with the untransformed failed one.
      records = [await this.#decoder.salvage(input)]
    }
    for (const record of records) {
      const revision = task.revisionOf?.(record)
      if (revision === undefined) state.observeForeign()
      else state.observe(record, revision)
    }
    state.position = input.offset + 1n
  }

  get #decoder(): RecordPipeline {
    this.#pipeline ??= new RecordPipeline(this.#run, skippingInvalid)
    return this.#pipeline
  }

  #stopAtGap({ topic, partition, offset }: PartitionOffset, nextOffset: bigint): void {
    const error = gapError({ topic, partition, offset }, nextOffset)
    if (this.#run.host.origins === undefined) throw error
    this.#stop({ topic, partition }, new StoppedPartition(nextOffset), error)
  }

  #stop(partition: TopicPartition, state: StoppedPartition, error: ConnectError): void {
    const name = formatPartition(partition)
    if (!this.#assigned.has(name)) return
    const now = this.#run.clock.monotonic()
    const old = this.#stops.get(name)
    const trials = old === undefined ? 0 : old.trials + 1
    const times = {
      sinceMs: old?.sinceMs ?? now,
      checkDueMs: now,
      trialDueMs: now + backoffMs(trialBackoff, trials),
    }
    this.#stops.set(name, {
      checkedOffset: state.offset,
      ...(old?.state === state && old),
      partition,
      state,
      error,
      trials,
      trialOffset: undefined,
      ...times,
    })
    this.#control.consumer.pause([partition])
  }

  #isCurrent(stop: Stop): boolean {
    return (
      this.#stops.get(formatPartition(stop.partition)) === stop && stop.trialOffset === undefined
    )
  }

  /** The partition of a table that is gone stays stopped, because the table can return. */
  #isGone({ state, sinceMs }: Stop, origin: Origin | undefined): boolean {
    if (origin === undefined || state.isShared) return false
    const isSettled = this.#run.clock.monotonic() - sinceMs > listingDelayMs
    return origin.isDropped || (origin.isUnlisted && isSettled)
  }

  /** A table has the worst state of its partitions. */
  #report(tables: readonly Origin[]): void {
    const statuses = new Map<string, TableStatus>()
    const rankOf = (status?: TableStatus) => (status ? tableStates.indexOf(status.state) : Infinity)
    const add = (table: string, status: TableStatus) => {
      if (rankOf(status) < rankOf(statuses.get(table))) statuses.set(table, status)
    }
    const live = tables.filter(({ isDropped, isUnlisted }) => !isDropped && !isUnlisted)
    const failedTopics = this.#control.failedTopics()
    const byTopic = Map.groupBy(live, ({ topic }) => topic)
    for (const [name, partition] of this.#assigned) {
      const [stop, origins = []] = [this.#stops.get(name), byTopic.get(partition.topic)]
      if (origins.some(({ isLoading }) => isLoading)) this.#loading.add(name)
      else if (this.#control.consumer.lag(partition) === 0n) this.#loading.delete(name)
      const state = this.#loading.has(name) ? 'LOADING' : 'FOLLOWING'
      const origin = stop?.state.originAmong(tables, partition.topic)
      if (stop !== undefined && this.#isGone(stop, origin)) continue
      const error = failedTopics.get(partition.topic)
      const status: TableStatus = stop
        ? this.#statusOf(stop)
        : error
          ? setAsideBy(error)
          : { state }
      if (error && !tables.some(({ topic }) => topic === partition.topic))
        add(partition.topic, status)
      for (const { table } of origins) add(table, status)
      if (stop !== undefined && origins.length === 0) {
        add(stop.state.failure?.table ?? origin?.table ?? partition.topic, status)
      }
    }
    for (const table of new Set([...this.#reported.keys(), ...statuses.keys()])) {
      this.#run.context.reportTable(table, statuses.get(table))
    }
    this.#reported = statuses
  }

  #statusOf({ state: { failure }, error, action, sinceMs }: Stop): TableStatus {
    const isRecent = this.#run.clock.monotonic() - sinceMs < reloadGraceMs
    if (!failure && (action === 'await' || (action !== 'stay' && isRecent)))
      return { state: 'LOADING' }
    const row = failure &&
      error instanceof DataError && {
        reason: `${error instanceof ConversionError ? '' : 'Cannot process a row: '}${error.message}`,
        key: formatRowKey(failure.record.key.value),
      }
    const isRequested = action === 'request' || action === 'await'
    const request = isRequested && {
      remedy: 'Keep the source running: the sink has asked it for a reload.',
    }
    return { ...setAsideBy(error), ...row, ...request, column: failure?.column }
  }
}

function setAsideBy({ message, hint }: ConnectError) {
  const remedy = hint || 'Correct the table in the source or in the target, or exclude it.'
  return { state: 'SET_ASIDE', reason: message, remedy } as const
}
