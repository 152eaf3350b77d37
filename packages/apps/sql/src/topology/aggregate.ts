/**
 * Builds an aggregation that is a *fold*: it keeps one state per group and window, and adds each
 * row to that state. group-aggregates.ts builds those that store single rows or expire their
 * groups.
 */
import type { Serde } from '@naru/client'
import type { KStream, KTable, ProcessorSupplier, WindowOptions } from '@naru/streams'
import { sortedByTime } from '@naru/streams/internal'
import { type TypedCall, textOf } from '../analyzer/typed.ts'
import { locate, SqlError } from '../errors.ts'
import { bindCall, compileRow, type EvaluationContext } from '../expressions/compile.ts'
import { internalSerde } from '../formats/internal.ts'
import { type Key, valuesOf, windowOf } from '../formats/row-serde.ts'
import type { AggregateOverload } from '../functions/definition.ts'
import { type AggregateStep, isDistinct, type Step } from '../plan/steps.ts'
import { graceOf, watermarkLagOf } from '../plan/watermarks.ts'
import { semanticsOf } from '../semantics.ts'
import { millisPerDay, type Row, type SqlValue } from '../types/value.ts'
import { distinctFold } from './distinct-fold.ts'
import { type DistinctSets, distinctSetsOf } from './distinct-sets.ts'
import { combinedRows, contributionSerde } from './panes.ts'
import { type BuildContext, bareKeySerde, inTime, type Stream, type Table } from './runtime.ts'

/**
 * Combines the step's aggregate functions into one fold. Its state is a row with one column per
 * function, which holds that function's state.
 */
export function foldOf(
  step: { readonly calls: readonly TypedCall[]; readonly input: { readonly isTable: boolean } },
  context: EvaluationContext,
) {
  let width = 0
  const parts = step.calls.map((call) => {
    const overload = call.definition.overloads[call.overload] as AggregateOverload
    const create = (step.input.isTable && overload.createForTable) || overload.create
    const aggregator = locate(call.syntax.at, () => create(bindCall(call, context)))
    if (step.input.isTable && aggregator.undo === undefined) {
      const message = `${textOf(call)} cannot aggregate a table or a bounded frame, because it cannot retract a row`
      throw new SqlError('INVALID_AGGREGATION', message, { at: call.syntax.at })
    }
    const start = width
    width += call.operands.length
    const resultOf = (state: SqlValue) => {
      try {
        return aggregator.result(state)
      } catch (error) {
        context.onError(error, textOf(call))
        return null
      }
    }
    return { call, aggregator, resultOf, start, end: width }
  })
  const update =
    (method: 'add' | 'undo') =>
    (_key: Key, values: Row | null, state: Row, _sets?: DistinctSets): Row =>
      parts.map(({ aggregator, start, end }, index) => {
        const own = parts.length === 1 ? values : values?.slice(start, end)
        return aggregator[method]?.(state[index] ?? null, own as Row) ?? null
      })
  return {
    stateTypes: parts.map(({ aggregator }) => aggregator.stateType),
    initial: (): Row => parts.map(({ aggregator }) => aggregator.initial()),
    add: update('add'),
    undo: update('undo'),
    merge: (_key: Key, first: Row, second: Row): Row =>
      parts.map(({ aggregator }, i) => aggregator.merge(first[i] ?? null, second[i] ?? null)),
    ...(step.calls.some(isDistinct) && distinctFold(parts, step.input.isTable)),
    /** The output row of the step. */
    rowOf(state: Row, key: Key): Row {
      const row: SqlValue[] = [...valuesOf(key)]
      for (const [index, { resultOf }] of parts.entries()) row.push(resultOf(state[index] ?? null))
      const window = windowOf(key)
      if (window !== undefined) row.push(BigInt(window.start), BigInt(window.end))
      return row
    },
  }
}

/** Only the arguments of the aggregate functions are repartitioned, not whole rows. */
export function buildAggregate(
  step: AggregateStep,
  input: Stream | Table,
  context: BuildContext,
): Table {
  const fold = foldOf(step, context)
  const operands = step.calls.flatMap((call) => call.operands)
  const argumentsOf = compileRow(operands, context)
  const evaluateKey = compileRow(step.keys, context)
  const keyOf = (row: Row) => {
    const key = evaluateKey(row)
    return step.keepsNullKeys || !key.includes(null) ? key : null
  }
  const keySerde: Serde<Key> = bareKeySerde(step.key)
  const grouped = { keySerde, valueSerde: contributionSerde(operands, fold.stateTypes) }
  const stored = {
    store: step.name,
    keySerde,
    valueSerde: internalSerde(fold.stateTypes),
    immutableValues: true,
  }
  if (step.input.isTable) {
    return (input as Table)
      .groupBy<Key, Row>((_key, row) => [keyOf(row), argumentsOf(row)], grouped)
      .aggregate(fold.initial, fold.add, fold.undo, stored)
      .mapValues(fold.rowOf)
  }
  const rows = (input as Stream).filter((_key, row) => row !== null)
  const keyed = step.needsRepartition
    ? rows.map<Key | null, Row>((_key, row) => [keyOf(row), argumentsOf(row)])
    : rows.filter((key) => key !== null && !valuesOf(key).includes(null)).mapValues(argumentsOf)
  const windows = windowsOf(step, context)
  const isCommutative = step.calls.every((call) => 'isCommutative' in call.definition)
  const options = { ...stored, merger: fold.merge, isCommutative }
  const hasSets = step.calls.some(isDistinct)
  const local = localRows(step, combinedRows(step, keyed, fold, windows, context), grouped, context)
  const groups = (hasSets ? withSets(step, local, windows) : local).groupByKey(grouped)
  const addWithSets = (key: Key, value: Row | null, state: Row) => {
    const [values, sets] = value as unknown as [Row, DistinctSets]
    return fold.add(key, values, state, sets)
  }
  const states = (windows ? groups.windowedBy(windows) : groups).aggregate(
    fold.initial,
    hasSets ? addWithSets : fold.add,
    options,
  )
  return (states as KTable<Key, Row>).mapValues(fold.rowOf)
}

/**
 * Repartitions explicitly if a sort or the DISTINCT sets precede the aggregator, because those must
 * run in the task of the group. Otherwise `groupByKey` repartitions as needed.
 */
function localRows(
  step: AggregateStep,
  rows: KStream<Key | null, Row>,
  serdes: { keySerde: Serde<Key>; valueSerde: Serde<Row> },
  { sortedSteps, versionedSteps }: BuildContext,
): typeof rows {
  const { name, needsRepartition, calls } = step
  const isSorted = sortedSteps.has(step)
  if (!isSorted && !calls.some(isDistinct)) return rows
  // If the query joins this table by event time, the sort needs a task of its own. The join's task
  // does not hold its time back for the queries that write the table's input.
  const moves = needsRepartition || step.movesInput || (isSorted && versionedSteps.has(step))
  const local = moves ? rows.repartition({ ...serdes, name }) : rows
  return isSorted ? sortedByTime(local, { ...serdes, name: `${name}-sort` }) : local
}

/**
 * Pairs the arguments of each row with the distinct sets of its task, since an aggregator has no
 * stores of its own. The pairs go straight to the aggregator, and are never serialized.
 */
function withSets(
  { name, input }: AggregateStep,
  rows: KStream<Key | null, Row>,
  windows: WindowOptions | undefined,
): typeof rows {
  const { store, open } = distinctSetsOf(name, windows && lifetimeOf(windows, input))
  const pair: ProcessorSupplier<Key | null, Row, Key | null, unknown> = (task) => {
    const sets = open(task)
    return {
      process(record) {
        // Without a watermark, row timestamps close the windows. The stream time caps them, so that
        // a row from the future expires no sets.
        sets.begin(record.timestamp, task.watermark ?? Math.min(record.timestamp, task.streamTime))
        task.forward({ ...record, value: [record.value, sets] })
      },
    }
  }
  return rows.processValues(pair, { ...inTime, stores: [store] }) as typeof rows
}

/**
 * How long after a row its window can get further rows, and so needs its DISTINCT values. Without a
 * watermark, a row can extend a closed session that is still retained, if the merged session is
 * open. With a watermark such a row is late, so the retention does not count.
 */
function lifetimeOf(windows: WindowOptions, input: Step): number {
  const { graceMs = 0, retentionMs = 0 } = windows
  if (windows.type === 'session') {
    const reachableMs = watermarkLagOf(input) === undefined ? retentionMs : windows.gapMs + graceMs
    return reachableMs + graceMs + 2 * windows.gapMs
  }
  return ('sizeMs' in windows ? windows.sizeMs : 0) + graceMs
}

/**
 * Without GRACE PERIOD or a watermark, a window stays open for a day from its start, unless results
 * are final.
 */
function windowsOf(step: AggregateStep, context: BuildContext): WindowOptions | undefined {
  const { window, emitsFinal, input, resultTimeMs } = step
  if (window === undefined) return undefined
  const { type, sizeMs, advanceMs = sizeMs, retentionMs } = window
  const defaultGraceMs = emitsFinal
    ? 0
    : Math.max(0, Math.min(millisPerDay, retentionMs ?? Infinity) - sizeMs)
  const { graceMs = watermarkLagOf(input) === undefined ? defaultGraceMs : graceOf(input) } = window
  const isQueried = context.queriedStore === step.name
  const hidesOpenWindows = emitsFinal && isQueried
  // A watermark can close a window seconds after its end, before any pull query has read it. Keep
  // it for a day from its end, or for a final result from when it closes and becomes visible.
  const isKept = isQueried && (emitsFinal || semanticsOf(context.properties) === 'standard')
  const defaultRetentionMs = isKept ? sizeMs + (emitsFinal ? graceMs : 0) + millisPerDay : 0
  const options = {
    graceMs,
    hidesOpenWindows,
    resultTimeMs,
    dropsLateRecords: true,
    retentionMs: Math.max(
      retentionMs ?? defaultRetentionMs,
      sizeMs + graceMs + (emitsFinal ? 1 : 0),
    ),
    emit: emitsFinal ? 'onWindowClose' : 'onUpdate',
  } as const
  if (type === 'SESSION') return { ...options, type: 'session', gapMs: sizeMs }
  return { ...options, type: 'hopping', sizeMs, advanceMs }
}
