/**
 * Runs the state machine of table-recovery.ts for each partition of a sink task, and reports the
 * states of its tables. One background loop measures how far the partitions are behind. Another
 * retries the paused ones. It also reads ahead for a reload, and may request one from the table's
 * origin. See docs/internals/TABLE-STATES.md.
 */
import { sleep } from '@naru/base'
import {
  type ConsumedRecord,
  formatPartition,
  type GapError,
  type GroupConsumer,
  NaruError,
  type TopicPartition,
} from '@naru/client'
import { batchApi } from '@naru/client/internal'
import {
  BlockedError,
  type ConnectError,
  DataError,
  type PartitionOffset,
  type SinkRecord,
  type SinkTask,
  type TableFailure,
  type TableStatus,
} from '@naru/connect-api'
import { nullData } from '@naru/data'
import { SchemaRegistryError } from '@naru/serdes'
import type { SinkPlan } from '../config/planner.ts'
import { awaitsDescription, isSubscribed } from '../verify/routing.ts'
import { messageOf } from './failures.ts'
import { orphanError, PartialUpdates } from './partial-updates.ts'
import { findPassedRecords } from './passed-records.ts'
import { RecordPipeline, skippingInvalid } from './record-pipeline.ts'
import { gapError, PartialCopyError, requiresAllRecords } from './sink-gaps.ts'
import type { Recovery, StoppedPartition } from './stopped-partition.ts'
import {
  ConversionError,
  type Effect,
  initialState,
  type PartitionEvent,
  type PartitionState,
  pausedAt,
  type Stop,
  statusAfter,
  statusOf,
  stopOf,
  transition,
} from './table-recovery.ts'
import { tableStates } from './table-statuses.ts'
import { descriptionOnly, type Origin, type Origins, type TaskRun } from './task.ts'

/** What the sink's runner provides. */
export interface SinkControl {
  readonly consumer: Pick<GroupConsumer, 'pause' | 'resume' | 'seek' | 'pastMarkers'>
  /** Runs between the other calls of the task. A rejection fails the task. */
  call(operation: () => Promise<void>): Promise<void>
  /** Forgets the batches of a partition that wait for a `put`. */
  discardFetched(partition: TopicPartition): void
  /** The topics whose reload the task has yet to complete, with the error of its last attempt. */
  pendingTopics(): ReadonlyMap<string, ConnectError | undefined>
  /** The positions after the last successful `put`. */
  consumed(): readonly PartitionOffset[]
  /** Sets the offset that the next commit may store. */
  setConsumed(position: PartitionOffset): void
}

interface Assigned {
  readonly partition: TopicPartition
  state: PartitionState
  /** The sink has made the records before this offset durable. */
  position: bigint
  /** Undefined until it is measured, and while the partition is unavailable. */
  lag?: number | undefined
  /** The offset of the reload at which the partition has last continued. */
  resumedAt?: bigint
}

const roundMs = 1000
const idleRoundMs = 5000
/** A worker publishes the status of its tasks as often. */
const measurementIntervalMs = 2000
/** A long backlog of one partition must not delay the others. */
const maxReadAheadMs = 5000
/** How long the status of a source may take to list a new table. */
const listingDelayMs = 5000

export class TableTracker {
  readonly #run: TaskRun<SinkPlan>
  readonly #control: SinkControl
  /** By name. */
  readonly #assigned = new Map<string, Assigned>()
  /** The partitions that have a stop. Usually there are none, which spares a lookup per record. */
  readonly #stopped = new Set<Assigned>()
  readonly #partialUpdates: PartialUpdates
  #reported = new Map<string, TableStatus>()
  #pipeline: RecordPipeline | undefined

  constructor(run: TaskRun<SinkPlan>, control: SinkControl) {
    this.#run = run
    this.#control = control
    this.#partialUpdates = new PartialUpdates(run, (record) => this.#decoder.salvage(record))
  }

  /** Whether the records of the partition must be discarded instead of delivered. */
  isStopped(partition: TopicPartition): boolean {
    return pausedAt(this.#stateOf(partition)) !== undefined
  }

  /** Omits the records that were fetched before their partition was stopped. */
  deliverable(records: readonly ConsumedRecord[]): readonly ConsumedRecord[] {
    return this.#stopped.size === 0 ? records : records.filter((it) => !this.isStopped(it))
  }

  /** Stops each partition in which compaction may have removed records that a copy needs. */
  async stopAtOrphans(records: readonly ConsumedRecord[]): Promise<void> {
    if (!requiresAllRecords(this.#run.plan)) return
    for await (const record of this.#partialUpdates.orphansIn(records)) {
      if (this.isStopped(record)) continue
      const error = orphanError(record)
      if (this.#run.host.origins === undefined) throw error
      this.#apply(record, { type: 'lost', offset: record.offset, error })
    }
  }

  /** Omits the records of a `put` that the task has not stored because it set their table aside. */
  accepted(records: readonly ConsumedRecord[]): readonly ConsumedRecord[] {
    const isAccepted = (record: ConsumedRecord) => {
      const stop = pausedAt(this.#stateOf(record))
      return stop === undefined || record.offset < (stop.ahead.failure?.offset ?? 0n)
    }
    return this.#stopped.size === 0 ? records : records.filter(isAccepted)
  }

  open(starts: readonly PartitionOffset[]): void {
    this.close(starts)
    for (const { offset: position, topic, partition: index } of starts) {
      const partition = { topic, partition: index }
      this.#assigned.set(formatPartition(partition), { partition, state: initialState, position })
    }
  }

  close(partitions: readonly TopicPartition[]): void {
    for (const name of partitions.map(formatPartition)) {
      const assigned = this.#assigned.get(name)
      if (assigned !== undefined) this.#stopped.delete(assigned)
      this.#assigned.delete(name)
    }
  }

  /**
   * Stops the partition if a table needs the records in a gap. Returns whether it did.
   * @param isCopyAffected Whether the sink keeps copies, and the gap is a loss.
   * @throws ConnectError if records are lost, and the worker has no sources to ask.
   */
  stopAtLoss(gap: GapError, isCopyAffected: boolean): boolean {
    const isNeeded =
      isCopyAffected || (gap.kind === 'deleted' && stopOf(this.#stateOf(gap)) !== undefined)
    if (isNeeded) this.#stopAtGap(gap, gap.nextOffset)
    return isNeeded
  }

  /** Implements `SinkTaskContext.setAside`, except for the offsets. */
  setAside(failure: TableFailure): void {
    const { originalTopic: topic, partition } = failure.record
    this.#apply({ topic, partition }, { type: 'failed', failure })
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
        it.offset <= (this.#assigned.get(formatPartition(it))?.resumedAt ?? -Infinity)
      // In a topic of several tables, deleted records may all have been those of other tables.
      const tables = (await host.origins?.list())?.filter((it) => it.topic === topic) ?? []
      if (own.some(isAtReload) || tables.length > 1) return
    }
    throw new PartialCopyError(topic)
  }

  /** The sink has made the records before these positions durable. */
  onStored(positions: readonly PartitionOffset[]): void {
    for (const { offset, ...partition } of positions) {
      const assigned = this.#assigned.get(formatPartition(partition))
      if (assigned !== undefined) assigned.position = offset
      this.#apply(partition, { type: 'stored', offset })
    }
  }

  /** Resolves when `signal` aborts. Rejects if the task must fail. */
  async watch(task: SinkTask, signal: AbortSignal): Promise<void> {
    const { host, plan, clock } = this.#run
    const { origins } = host
    if (origins === undefined) return
    const keepsCopies = plan.connector.requiresAllRecords?.(plan.config)
    const repeat = async (intervalMs: number, action: () => Promise<void>) => {
      for (; !signal.aborted; await sleep(clock, intervalMs, signal)) {
        const problems = this.#stopped.size + this.#reported.size
        if (!keepsCopies && problems + this.#control.pendingTopics().size === 0) continue
        await action().catch((error) => signal.aborted || this.#tolerate(error))
      }
    }
    let dueMs = 0
    const recover = async () => {
      const now = clock.monotonic()
      const isDue = ({ state }: Assigned) => (pausedAt(state)?.checkDueMs ?? Infinity) <= now
      if (now < dueMs && !this.#stopped.values().some(isDue)) return
      dueMs = now + idleRoundMs
      await this.#recover(task, origins, signal)
    }
    // Recovery waits for the task's other calls. A long `put` must not freeze the status too.
    const measure = () => this.#measure(origins, signal)
    await Promise.all([repeat(roundMs, recover), repeat(measurementIntervalMs, measure)])
  }

  #stateOf(partition: TopicPartition): PartitionState | undefined {
    return this.#assigned.get(formatPartition(partition))?.state
  }

  /** Pauses the partition if necessary. Any other effect is left to the caller. */
  #apply(partition: TopicPartition, event: PartitionEvent): Effect | undefined {
    const assigned = this.#assigned.get(formatPartition(partition))
    if (assigned === undefined) return undefined
    const { state, effect } = transition(assigned.state, event, this.#run.clock.monotonic())
    assigned.state = state
    if (stopOf(state) === undefined) this.#stopped.delete(assigned)
    else this.#stopped.add(assigned)
    if (effect?.type === 'pause') this.#control.consumer.pause([assigned.partition])
    return effect
  }

  /** A partition that is unavailable for the moment must not stop the others. */
  readonly #tolerate = (err: unknown): false => {
    if (!NaruError.is(err) && !(err instanceof SchemaRegistryError)) throw err
    this.#run.logger.warn('table-recovery-failed', { err })
    return false
  }

  /**
   * Reads the ends of the partitions after the source's offsets, which follow their records. The
   * ends then include every record of the versions in those offsets.
   */
  async #measure(origins: Origins, signal: AbortSignal): Promise<void> {
    const tables = await origins.list()
    const all = [...this.#assigned.values()]
    const topics = this.#run.client[batchApi].topics({ signal, retryTimeoutMs: roundMs })
    const ends = await topics.offsets(
      all.map(({ partition }) => partition),
      'end',
    )
    const byTopic = Map.groupBy(tables.filter(isLive), ({ topic }) => topic)
    const pending = this.#control.pendingTopics()
    for (const [at, assigned] of all.entries()) {
      const [{ partition, position: offset }, end] = [assigned, ends[at]]
      assigned.lag = undefined
      if (typeof end !== 'bigint' || this.#assigned.get(formatPartition(partition)) !== assigned)
        continue
      const position =
        this.#control.consumer.pastMarkers({ ...partition, offset })?.offset ?? offset
      const own = byTopic.get(partition.topic) ?? []
      const version = own.reduce((latest, it) => Math.max(latest, it.version), 0)
      const isLoading =
        pending.has(partition.topic) || own.some((it) => it.isLoading || it.isAnnouncing)
      assigned.lag = Math.max(0, Number(end - position))
      this.#apply(partition, { type: 'measured', position, end, version, isLoading })
    }
    this.#report(tables)
  }

  async #recover(task: SinkTask, origins: Origins, signal: AbortSignal): Promise<void> {
    const { clock, plan } = this.#run
    const tables = await origins.list()
    const undescribed = tables.filter((it) => awaitsDescription(plan, it))
    const requests = new Map(undescribed.map((it): [Origin, number] => [it, descriptionOnly]))
    for (const assigned of [...this.#stopped]) {
      const { partition, state } = assigned
      const stop = pausedAt(state)
      if (stop === undefined || clock.monotonic() < stop.checkDueMs) continue
      // No reload would get past a lock, so a partition that waits is not read ahead.
      const isAtEnd =
        state.name === 'set-aside' &&
        (await this.#readAhead(task, partition, stop, signal).catch(this.#tolerate))
      const origin = stop.ahead.originAmong(tables, partition.topic)
      const hasSource = () => tables.some(({ topic }) => isSubscribed(plan, topic))
      if (stop.ahead.failure === undefined && origin === undefined && !hasSource()) throw stop.error
      const isGone = this.#isGone(stop, origin)
      let recovery: Recovery | undefined
      if (isAtEnd) recovery = task.revisionOf ? stop.ahead.decide(origin) : { action: 'stay' }
      if (recovery?.action === 'request' && origin !== undefined && !isGone) {
        requests.set(origin, Math.max(recovery.version, requests.get(origin) ?? 0))
      }
      const event = { type: 'checked', stop, recovery, isGone } as const
      await this.#control.call(() => this.#continue(assigned, this.#apply(partition, event)))
    }
    await origins.requestReloads(requests, signal)
  }

  async #continue(assigned: Assigned, effect: Effect | undefined): Promise<void> {
    if (effect === undefined || effect.type === 'pause') return
    const [{ partition }, { offset }, { consumer }] = [assigned, effect, this.#control]
    if (effect.type !== 'retry')
      this.#run.logger.info('table-resumed-at-reload', { ...partition, offset: String(offset) })
    // When resuming at a reload, keep the old position until its first record is stored. Another
    // task may be waiting to complete an earlier reload, and a commit would let it delete the rows
    // that were just skipped.
    if (effect.type === 'skip') this.#control.setConsumed({ ...partition, offset })
    if (effect.type === 'resume') assigned.resumedAt = offset
    this.#control.discardFetched(partition)
    await consumer.seek(partition, offset)
    consumer.resume([partition])
  }

  /** Resolves with whether the end of the partition was reached. */
  async #readAhead(
    task: SinkTask,
    { topic, partition }: TopicPartition,
    stop: Stop,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { client, clock, plan } = this.#run
    const { ahead: state } = stop
    const isCurrent = () => pausedAt(this.#stateOf({ topic, partition })) === stop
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
      if (start > state.checkedOffset && isCurrent()) {
        this.#stopAtGap({ topic, partition, offset: state.offset }, start)
      }
    }
    signal.throwIfAborted()
    if (isAtEnd && state.position < until) state.position = until
    state.checkedOffset = state.position
    if (!isAtEnd || !isCurrent()) return false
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
    this.#apply({ topic, partition }, { type: 'lost', offset: nextOffset, error })
  }

  /** A record that only waits for a lock is still written, as it would have been without that. */
  #isGone({ ahead, error, sinceMs }: Stop, origin: Origin | undefined): boolean {
    if (origin === undefined || ahead.isShared || error instanceof BlockedError) return false
    const isSettled = this.#run.clock.monotonic() - sinceMs > listingDelayMs
    return origin.isDropped || (origin.isUnlisted && isSettled)
  }

  /** A table has the worst state of its partitions, and the sum of their lags. */
  #report(tables: readonly Origin[]): void {
    const statuses = new Map<string, TableStatus>()
    const add = (table: string, status: TableStatus, lag: number | undefined) => {
      const old = statuses.get(table) ?? { state: 'FOLLOWING', lag: 0 }
      const sum = lag === undefined || old.lag === undefined ? undefined : old.lag + lag
      statuses.set(table, { ...worstOf(old, status), lag: sum })
    }
    const pending = this.#control.pendingTopics()
    // A table that PostgreSQL no longer publishes counts as dropped, but is still listed.
    const listed = tables.filter((it) => isLive(it) || it.problem !== undefined)
    const byTopic = Map.groupBy(listed, ({ topic }) => topic)
    for (const { partition, state, lag } of this.#assigned.values()) {
      const [stop, origins = []] = [stopOf(state), byTopic.get(partition.topic)]
      const origin = stop?.ahead.originAmong(tables, partition.topic)
      if (stop !== undefined && this.#isGone(stop, origin)) continue
      const error = pending.get(partition.topic)
      const own = statusOf(state, this.#run.clock.monotonic())
      const status = error ? worstOf(own, statusAfter(error)) : own
      for (const { table, problem = status } of origins) add(table, worstOf(status, problem), lag)
      if (stop !== undefined && origins.length === 0) {
        add(stop.ahead.failure?.table ?? origin?.table ?? partition.topic, status, lag)
      } else if (error && !tables.some(({ topic }) => topic === partition.topic)) {
        add(partition.topic, status, lag)
      }
    }
    // A table that was set aside before its first record has no topic. The first task reports it.
    const { spec, plan } = this.#run
    for (const { table, topic, problem } of spec.id === 0 ? listed : []) {
      if (problem?.state === 'SET_ASIDE' && !statuses.has(table) && isSubscribed(plan, topic))
        add(table, problem, undefined)
    }
    for (const table of new Set([...this.#reported.keys(), ...statuses.keys()])) {
      this.#run.context.reportTable(table, statuses.get(table))
    }
    this.#reported = statuses
  }
}

function isLive({ isDropped, isUnlisted }: Origin): boolean {
  return !isDropped && !isUnlisted
}

function worstOf(a: TableStatus, b: TableStatus): TableStatus {
  return tableStates.indexOf(b.state) < tableStates.indexOf(a.state) ? b : a
}
