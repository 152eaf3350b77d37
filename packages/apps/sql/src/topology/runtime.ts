/** What the operators of a query share: the build context, error reporting and serdes. */

import type { Serde } from '@naru/client'
import type { SchemaRegistryClient } from '@naru/serdes'
import type {
  DroppedRecord,
  KStream,
  KTable,
  LateRecord,
  ProcessingError,
  ProcessingStage,
  ProcessorSupplier,
  RecordPosition,
  StreamsBuilder,
} from '@naru/streams'
import type { TimerContext } from '@naru/streams/internal'
import { currentDecisions, type Decisions } from '../catalog/decisions.ts'
import type { EvaluationContext } from '../expressions/compile.ts'
import { internalSerde } from '../formats/internal.ts'
import { type Key, rowSerde, withWindow } from '../formats/row-serde.ts'
import type { KeyLayout, Step, WindowResultsStep } from '../plan/steps.ts'
import type { Positions } from '../plan/used-columns.ts'
import { semanticsOf } from '../semantics.ts'
import type { Row } from '../types/value.ts'
import { failurePolicyOf, isOutage, RecordError } from './failure-policy.ts'
import { isSkipped } from './skips.ts'
import type { KeyedRecord, Origin } from './source-rows.ts'

export interface ProcessingLogEntry {
  /**
   * After `evaluate` the record is processed with a NULL result. A `warning` changes no result,
   * but shows a likely mistake in the query. A `hint` shows one only if the result is empty.
   * Otherwise the record is late, or has failed and is skipped.
   */
  readonly stage: ProcessingStage | 'evaluate' | 'late' | 'warning' | 'hint'
  readonly message: string
  /** The input record that was being processed. */
  readonly position: RecordPosition | undefined
  /** The number of rows, if several had been combined. */
  readonly count?: number | undefined
  /** Whether the query stops at the record, instead of skipping it. */
  readonly stops?: boolean
}

export interface Runtime extends Omit<EvaluationContext, 'onError' | 'warn' | 'cutsResults'> {
  /** `PersistentQuery.createdAt`, or when a push query began. */
  readonly createdAt?: number | undefined
  /** Those of a stored query. Default: `currentDecisions`. */
  readonly decisions?: Decisions | undefined
  readonly registry?: SchemaRegistryClient | undefined
  /** The ids of the failures that the query passes under any policy. See skips.ts. */
  readonly skips?: readonly string[] | undefined
  /** Whether rows may be pre-aggregated although a topic keeps the late ones. */
  readonly combinesLateRows?: boolean | undefined
  log(entry: ProcessingLogEntry): void
}

export type Stream = KStream<Key | null, Row | null>
export type Table = KTable<Key, Row>

interface TaskContext {
  readonly recordMetadata: RecordPosition | undefined
}

/** What the steps of one topology share. */
export interface BuildContext
  extends EvaluationContext,
    Pick<Runtime, 'registry' | 'createdAt' | 'skips' | 'combinesLateRows'> {
  readonly decisions: Decisions
  readonly builder: StreamsBuilder
  /**
   * The running processors. When an expression fails, the one that has a current record supplies
   * the topic, partition and offset for the processing log.
   */
  readonly tasks: Set<TaskContext>
  /** The steps that sort their input, because a stream before them is unordered. */
  readonly sortedSteps: ReadonlySet<Step>
  /** The steps that compute a table that the query itself joins by event time. */
  readonly versionedSteps: ReadonlySet<Step>
  /** For each window aggregation that the plan repeats, the first copy. */
  readonly repeatedWindows: ReadonlyMap<WindowResultsStep, WindowResultsStep>
  /** The results of the window aggregations that have been built. */
  readonly windowResults: Map<WindowResultsStep, Stream>
  /** The positions that the plan reads, by the name of the source. */
  readonly usedColumns: ReadonlyMap<string, Positions>
  /** The store that pull queries read. */
  readonly queriedStore?: string | undefined
  /** Whether the output may omit the updates of `queriedStore` between two commits. */
  readonly maySkipUpdates?: boolean
  warn(message: string): void
  /** Gives a reason that the result may be empty. See `Notice.isHint`. */
  hint(message: string): void
  /** Applies the failure policy to a row that the caller then leaves out. */
  skip(message: string): void
  /** Without a position, the record is the current one. */
  onDropped(record: DroppedRecord | Pick<DroppedRecord, 'reason'>): void
}

/** A processor that maps each record to at most one. It knows the position of the record. */
export function mapRecords(
  { tasks }: BuildContext,
  map: (record: KeyedRecord, origin: Origin) => KeyedRecord | undefined,
): ProcessorSupplier<Key | null, Row | null> {
  return (task) => {
    tasks.add(task)
    return {
      process(record) {
        const result = map(record, task)
        if (result !== undefined) task.forward(result)
      },
      close: () => void tasks.delete(task),
    }
  }
}

/** The options of a processor that changes no timestamps, so that watermarks pass it. */
export const inTime = { keepsTimestamps: true } as const

/** What the state of an operator needs of its task, with or without timers. */
export type OperatorTask = Pick<
  TimerContext<unknown, unknown>,
  'getStore' | 'schedule' | 'streamTime' | 'wallClockTime' | 'watermark'
>

export const positionIn = (tasks: Iterable<TaskContext>) =>
  [...tasks].find((task) => task.recordMetadata)?.recordMetadata

export function evaluationContext(
  runtime: Runtime,
  tasks: Iterable<TaskContext> = [],
): EvaluationContext & Pick<BuildContext, 'warn' | 'decisions'> {
  const { decisions = currentDecisions } = runtime
  const yieldsNull = failurePolicyOf(runtime) === 'skip'
  const cutsResults = semanticsOf(runtime.properties) === 'ksqldb' || decisions.cutsAggregates
  return {
    properties: runtime.properties,
    now: runtime.now,
    isStored: runtime.isStored,
    decisions,
    cutsResults,
    warn: (message) => runtime.log({ stage: 'warning', message, position: positionIn(tasks) }),
    onError(error, expression) {
      if (error instanceof RecordError) throw error
      const reason = error instanceof Error ? error.message : String(error)
      const message = `Failed to compute ${expression}: ${reason}`
      if (!yieldsNull) throw new RecordError(message)
      runtime.log({ stage: 'evaluate', message, position: positionIn(tasks) })
    },
  }
}

/**
 * Applies the query's failure policy to a failed record. An outage of the schema registry always
 * fails the query instead, because skipping would lose valid records.
 */
export function errorHandler(runtime: Runtime): (error: ProcessingError) => 'continue' | 'fail' {
  const { skips = [] } = runtime
  const isStrict = failurePolicyOf(runtime) === 'stop'
  return (error) => {
    const { stage, message, cause, topic, partition, offset } = error
    if (isOutage(cause)) return 'fail'
    const stops = isStrict && !isSkipped(error, skips)
    runtime.log({ stage, message, position: { topic, partition, offset }, ...(stops && { stops }) })
    return stops ? 'fail' : 'continue'
  }
}

const lateReasons = {
  windowClosed: 'its window has closed',
  historyExpired:
    'its join lacks the versions of that time, which is before the HISTORY RETENTION, or before a query wrote every update of the table (ORDERED = TRUE)',
  versionUnknown:
    'the table that it joins has no exact version for that time, because it is computed from rows that were out of order',
}

/** The reasons for which a row of a table is reported, but not dropped. */
const keptReasons = {
  alreadyJoined:
    'a row of the stream with that time or a later one was already joined without it. Unless this row was delayed, that one has a fast clock',
  partnersExpired:
    'it is behind the watermark, so some of the rows that it would match may have expired',
  versionSkipped:
    'a later row has overtaken it, so a table that is computed from both may have wrong versions between their times. Join the stream with each source table, or FOR SYSTEM_TIME AS OF PROCTIME()',
}

export function lateRecordHandler({ log }: Runtime): (record: LateRecord) => void {
  return ({ timestamp, topic, partition, offset, reason, count }) => {
    const outcome =
      reason === 'alreadyJoined' || reason === 'versionSkipped' || reason === 'partnersExpired'
        ? `is kept, but ${keptReasons[reason]}`
        : `is late: ${lateReasons[reason ?? 'windowClosed']}`
    const subject = count === undefined ? 'The row of' : `A group of ${count} rows up to`
    const message = `${subject} ROWTIME ${timestamp} ${outcome}`
    log({ stage: 'late', message, position: { topic, partition, offset }, count })
  }
}

/**
 * A NULL key matches no row, and with ksqlDB's semantics it has no group. Such a row is therefore
 * not skipped. But if its producer has omitted the key by mistake, the whole result is empty.
 */
export function droppedRecordHandler(
  { log }: Runtime,
  tasks: Iterable<TaskContext>,
): BuildContext['onDropped'] {
  const reported = new Set<DroppedRecord['reason']>()
  return (record) => {
    if (reported.has(record.reason)) return
    reported.add(record.reason)
    const message =
      record.reason === 'nullKey'
        ? 'A row is left out of a join or a GROUP BY, because its key there is NULL'
        : 'A record of a stream has no value, so it is not a row'
    log({ stage: 'hint', message, position: 'topic' in record ? record : positionIn(tasks) })
  }
}

/** The serde of the key without its window. */
export function bareKeySerde({ columns, format }: KeyLayout): Serde<Row> {
  if (format === undefined) return internalSerde(columns.map(({ type }) => type))
  return rowSerde({ columns, format, isKey: true })
}

/** The serdes for keeping a step's output in a store or a repartition topic. */
export function stateSerdes({ key, types }: Step) {
  return { keySerde: withWindow(bareKeySerde(key), key.window), valueSerde: internalSerde(types) }
}
