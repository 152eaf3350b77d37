/**
 * Builds the complete Streams topology of a query. A persistent query writes its rows to a topic,
 * and a transient (push) query passes them to a listener.
 */

import {
  type DroppedRecord,
  type LateRecord,
  type ProcessingError,
  type Produced,
  StreamsBuilder,
  type Topology,
} from '@naru/streams'
import { type Source, valueColumns } from '../catalog/source.ts'
import { holdsNullKey } from '../formats/capabilities.ts'
import {
  type Key,
  nullIfBare,
  payloadsOf,
  sourceSerdes,
  valuesOf,
  windowOf,
} from '../formats/row-serde.ts'
import type { QueryPlan } from '../plan/query-planner.ts'
import { repeatedWindowsOf } from '../plan/repeated-windows.ts'
import { sortedStepsOf, versionedStepsOf } from '../plan/row-order.ts'
import { isFold, type ProjectStep } from '../plan/steps.ts'
import { attributeOf } from '../plan/time-attributes.ts'
import { usedColumnsOf } from '../plan/used-columns.ts'
import type { Row } from '../types/value.ts'
import { foldOf } from './aggregate.ts'
import { buildStep, toStream } from './build.ts'
import {
  deadLetterTopicOf,
  failurePolicyKey,
  failurePolicyOf,
  RecordError,
} from './failure-policy.ts'
import { composeRowSteps } from './row-steps.ts'
import {
  type BuildContext,
  droppedRecordHandler,
  errorHandler,
  evaluationContext,
  inTime,
  lateRecordHandler,
  mapRecords,
  positionIn,
  type Runtime,
} from './runtime.ts'
import { type KeyedRecord, rowBuilder, timestampReader } from './source-rows.ts'

export interface QueryTopology {
  readonly topology: Topology
  /** The `onError` option for running the topology. */
  readonly onError: (error: ProcessingError) => 'continue' | 'fail'
  /** The `onLateRecord` option. */
  readonly onLateRecord: (record: LateRecord) => void
  /** The `onDroppedRecord` option. */
  readonly onDroppedRecord: (record: DroppedRecord) => void
  /** Set for a persistent query with the policy `dead-letter`. */
  readonly deadLetterTopic?: string | undefined
  /** Undefined unless the query maintains a table. */
  readonly materialization: Materialization | undefined
}

/** How pull queries read a table. The keys of the store are `Row`s of the key columns. */
export interface Materialization {
  readonly store: string
  /** If false, a key's partition cannot be computed, so a lookup has to ask every partition. */
  readonly isRoutable: boolean
  /** Whether the store sorts string keys as SQL does. In JSON, `"a b"` precedes `"a"`. */
  readonly isSorted: boolean
  /**
   * The row of `systemColumns` and the table's columns for an entry of the store, or null if the
   * table has no such row. For a windowed table, `key` has the window.
   */
  rowOf(key: Key, stored: Row, timestamp: number): Row | null
}

const resultStore = 'result'

function contextOf(root: ProjectStep, runtime: Runtime, isOrdered = false): BuildContext {
  const tasks: BuildContext['tasks'] = new Set()
  const { registry, createdAt, skips, combinesLateRows } = runtime
  const skip = (message: string) => {
    if (failurePolicyOf(runtime) !== 'skip') throw new RecordError(message)
    runtime.log({ stage: 'process', message, position: positionIn(tasks) })
  }
  return {
    ...evaluationContext(runtime, tasks),
    registry,
    createdAt,
    skips,
    combinesLateRows,
    tasks,
    sortedSteps: sortedStepsOf(root, root.isTable && isOrdered),
    versionedSteps: new Set(versionedStepsOf(root)),
    repeatedWindows: repeatedWindowsOf(root),
    windowResults: new Map(),
    usedColumns: usedColumnsOf(root),
    skip,
    hint: (message) => runtime.log({ stage: 'hint', message, position: positionIn(tasks) }),
    onDropped: droppedRecordHandler(runtime, tasks),
    builder: new StreamsBuilder(),
  }
}

/** @param output Undefined for a source table, whose query only keeps it queryable. */
export function persistentTopology(
  root: ProjectStep,
  target: Source,
  output: Pick<Produced<Key, Row>, 'ordering' | 'emitsVersions'> | undefined,
  runtime: Runtime,
): QueryTopology {
  const materialization = root.isTable ? materializationOf(root, target, runtime) : undefined
  const context = {
    ...contextOf(root, runtime, output?.ordering !== undefined),
    queriedStore: materialization?.store,
    maySkipUpdates: output?.ordering === undefined && !output?.emitsVersions,
  }
  const store = materialization?.store === resultStore ? resultStore : undefined
  const built = buildStep(root, context, store)
  if (output !== undefined) {
    const { ordering, emitsVersions } = output
    toStream(root, built)
      .processValues<Row | null>(
        mapRecords(context, sinkMapper(root, target, context)),
        sinkTimingOf(root, target),
      )
      .to(target.topic, {
        ...sourceSerdes(target, runtime.registry),
        name: ordering && 'output',
        ordering,
        emitsVersions,
        keepsPartitions: root.isTable,
      })
  }
  return {
    topology: context.builder.build(),
    onError: errorHandler(runtime),
    onLateRecord: lateRecordHandler(runtime),
    onDroppedRecord: context.onDropped,
    materialization,
    deadLetterTopic: deadLetterTopicOf(runtime.properties),
  }
}

/**
 * A `TIMESTAMP` column that is a time attribute stays within a known distance of the record's
 * timestamp, so the watermark still applies to it. A declared lag has grown by the attribute's
 * spread (`outputLagOf`), which must not count twice.
 */
function sinkTimingOf(root: ProjectStep, sink: Source) {
  if (sink.timestamp === undefined) return inTime
  const { column } = sink.timestamp
  const value = root.columns[valueColumns(sink).findIndex(({ name }) => name === column)]
  const attribute = value && attributeOf(value, root.input)
  if (attribute === undefined) return {}
  const lagMs = sink.watermarkLagMs === undefined ? attribute.maxLagMs : attribute.minLagMs
  return { ...inTime, delayMs: Math.max(0, lagMs) }
}

function sinkMapper(root: ProjectStep, sink: Source, { skip }: BuildContext) {
  const [keyPayload, valuePayload] = payloadsOf(sink)
  const [toKey, toValue] = [nullIfBare(keyPayload), nullIfBare(valuePayload)]
  const timestampOf = timestampReader(sink)
  const { format, columns } = keyPayload
  const isTable = sink.kind === 'TABLE'
  // Some formats write a NULL key column as zero, which would overwrite the row whose key is zero.
  const isRecoded = root.key.format?.name !== format.name
  const notNullable = columns.flatMap(({ type }, index) =>
    isRecoded && !holdsNullKey(format, type) ? index : [],
  )
  return (record: KeyedRecord): KeyedRecord | undefined => {
    const key = isTable ? record.key : record.key && toKey(valuesOf(record.key)) && record.key
    if (isTable && (key === null || notNullable.some((index) => valuesOf(key)[index] === null))) {
      if (record.value !== null)
        skip(
          `A row of ${sink.name} is omitted, because a key in ${format.name} cannot hold its NULL`,
        )
      return undefined
    }
    const timestamp = timestampOf?.(record) ?? record.timestamp
    return { key, value: toValue(record.value), timestamp, headers: record.headers }
  }
}

/** An aggregate is read from its own store, with HAVING and the projection applied on the way. */
function materializationOf(root: ProjectStep, table: Source, runtime: Runtime): Materialization {
  // The query has already reported this row, and applied its failure policy. If an expression fails
  // again here, the pull query gets NULL for it.
  const properties = { ...runtime.properties, [failurePolicyKey]: 'skip' }
  const context = evaluationContext({ ...runtime, properties, log: () => {} })
  const { origin, apply } = composeRowSteps(root, context)
  const aggregate = origin.kind === 'aggregate' && isFold(origin) ? origin : undefined
  const fold = aggregate && foldOf(aggregate, context)
  const build = rowBuilder(table)
  return {
    store: aggregate?.name ?? resultStore,
    isRoutable: !root.key.isScattered,
    isSorted: root.key.format?.name === 'KAFKA',
    rowOf(key, stored, timestamp) {
      const [value] = fold === undefined ? [stored] : apply(fold.rowOf(stored, key))
      return value === undefined ? null : build({ key, value, timestamp, headers: [] }, {})
    },
  }
}

/** Receives a row of a push query. The tombstone of a table has only its key and window. */
export type RowListener = (row: Row, isTombstone: boolean) => void

export function transientTopology(
  plan: QueryPlan,
  runtime: Runtime,
  onRow: RowListener,
): QueryTopology {
  const { root, valueColumns, keyPositions } = plan
  const context = contextOf(root, runtime)
  const tombstoneOf = (key: Key): Row =>
    valueColumns.map(({ expression: { syntax } }, index) => {
      const window = windowOf(key)
      if (window && syntax.kind === 'column' && syntax.name === 'WINDOWSTART')
        return BigInt(window.start)
      if (window && syntax.kind === 'column' && syntax.name === 'WINDOWEND')
        return BigInt(window.end)
      return valuesOf(key)[keyPositions[index] as number] ?? null
    })
  const deliver = mapRecords(context, ({ key, value }) => {
    if (value !== null) onRow(value, false)
    else if (root.isTable && key !== null) onRow(tombstoneOf(key), true)
    return undefined
  })
  toStream(root, buildStep(root, context)).processValues(deliver)
  return {
    topology: context.builder.build(),
    onError: errorHandler(runtime),
    onLateRecord: lateRecordHandler(runtime),
    onDroppedRecord: context.onDropped,
    materialization: undefined,
  }
}
