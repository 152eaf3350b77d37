/**
 * Pre-aggregates rows in the task that reads them, to reduce the traffic of the repartition topic.
 * That topic then gets one *partial aggregate* per key and *pane*, a span of time in which no
 * window starts or ends. See docs/internals/PANES.md.
 */
import type { Serde } from '@naru/client'
import type { KStream, WindowOptions } from '@naru/streams'
import { combinedInPanes, PartialAggregate, textSerde } from '@naru/streams/internal'
import type { Typed } from '../analyzer/typed.ts'
import { internalText } from '../formats/internal.ts'
import type { Key } from '../formats/row-serde.ts'
import { type AggregateStep, isDistinct } from '../plan/steps.ts'
import { containsType, type SqlType } from '../types/sql-type.ts'
import type { Row } from '../types/value.ts'
import { type BuildContext, bareKeySerde } from './runtime.ts'

interface Fold {
  readonly stateTypes: readonly SqlType[]
  initial(): Row
  add(key: Key, values: Row, state: Row): Row
}

/** The estimated heap cost of a state without the `unboundedKinds`. */
const stateBytes = 128
const unboundedKinds: readonly SqlType['kind'][] = ['STRING', 'BYTES', 'ARRAY', 'MAP']

/**
 * Pre-aggregates only if no reader needs an update for each row, the functions do not depend on the
 * order of rows, and their states have a bounded size. The result is typed as rows, because Streams
 * merges a `PartialAggregate` itself and never passes one to `add`.
 */
export function combinedRows(
  step: AggregateStep,
  rows: KStream<Key | null, Row>,
  { initial, add, stateTypes }: Fold,
  windows: WindowOptions | undefined,
  { queriedStore, maySkipUpdates, combinesLateRows }: BuildContext,
): typeof rows {
  const { name, calls } = step
  const isFinal = windows?.emit === 'onWindowClose'
  const isCombinable =
    step.needsRepartition &&
    (isFinal || (maySkipUpdates && name === queriedStore)) &&
    calls.every((call) => 'isCommutative' in call.definition && !isDistinct(call)) &&
    !stateTypes.some((type) => containsType(type, ({ kind }) => unboundedKinds.includes(kind)))
  if (!isCombinable || (windows !== undefined && windows.type !== 'hopping')) return rows
  return combinedInPanes<Key, Row, Row>(rows, {
    name,
    windows,
    isFinal,
    combinesLateRecords: combinesLateRows,
    keySerde: bareKeySerde(step.key),
    aggregateBytes: stateBytes * calls.length,
    initial,
    add,
  }) as typeof rows
}

/**
 * Encodes the arguments of one row, or the number and the state of several: for a maximum, `[7]`
 * and `[5]` combine to `2[7]`. Every aggregation reads both, because its topic can still have
 * partial aggregates when it stops combining, as when another query joins it by event time.
 */
export function contributionSerde(operands: readonly Typed[], stateTypes: readonly SqlType[]) {
  const values = internalText(operands.map(({ type }) => type))
  const states = internalText(stateTypes)
  return textSerde<Row | PartialAggregate<Row>>({
    format: (value) =>
      value instanceof PartialAggregate
        ? value.count + states.format(value.aggregate)
        : values.format(value),
    parse(text) {
      const start = text.indexOf('[')
      if (start <= 0) return values.parse(text)
      return new PartialAggregate(states.parse(text.slice(start)), Number(text.slice(0, start)))
    },
  }) as Serde<Row>
}
