/**
 * Repartitions rows by group. The operator of a group receives `Change`s. When an update moves a
 * table's row to another group, the old group gets a removal, and the new one gets the row.
 */
import type { KStream, ProcessorSupplier, StoreDefinition } from '@naru/streams'
import { checkedOrder, sortedByTime } from '@naru/streams/internal'
import type { Typed } from '../analyzer/typed.ts'
import { compileRow, type EvaluationContext } from '../expressions/compile.ts'
import { internalSerde } from '../formats/internal.ts'
import type { Key } from '../formats/row-serde.ts'
import type { AggregateStep, RankStep, Step } from '../plan/steps.ts'
import { valuesEqual } from '../types/compare.ts'
import { STRING } from '../types/sql-type.ts'
import type { Row } from '../types/value.ts'
import { expiryOf } from './expiry.ts'
import { keyEncoder, rowStore, rowType, typesOf } from './row-stores.ts'
import { inTime, type Stream, stateSerdes, type Table } from './runtime.ts'

/**
 * Sets the values of a row in a group, or with null removes the row. `id` is the row's encoded key
 * in its table; the rows of a stream have none. A change carries no old values, so that applying it
 * twice, or after a skipped one, cannot retract what was never added.
 */
export type Change = readonly [id: string | null, values: Row | null]

export interface Grouping {
  readonly name: string
  readonly input: Step
  readonly keys: readonly Typed[]
  readonly values: readonly Typed[]
  /** Whether rows with a NULL in their key form groups, or are dropped. */
  readonly keepsNullKeys: boolean
  /** How long the row of a table stays in its group without an update. */
  readonly ttlMs: number | undefined
  /** Whether the changes are put in the order of event time. */
  readonly isSorted?: boolean
}

/** Turns the changes of each group, keyed by the group, into the records of a step. */
export interface GroupOperator {
  readonly supplier: ProcessorSupplier<Row, Change, Row | null, Row | null>
  readonly stores: readonly StoreDefinition[]
}

/** The records stay in the task of their group, even if the operator extends their key. */
export function buildGrouped(
  step: AggregateStep | RankStep,
  changes: KStream<Row, Change>,
  { supplier, stores }: GroupOperator,
): Stream | Table {
  const records = changes.processValues(supplier, { ...inTime, stores }) as unknown as Stream
  if (!step.isTable) return records
  const name = `${step.name}-result`
  return records.toTable({ ...stateSerdes(step), name, immutableValues: true })
}

/** The changes of each group, keyed and partitioned by the group. */
export function groupChanges(
  grouping: Grouping,
  input: Stream | Table,
  context: EvaluationContext,
): KStream<Row, Change> {
  const { name, keys, values, keepsNullKeys } = grouping
  const [evaluateKey, evaluate] = [compileRow(keys, context), compileRow(values, context)]
  const groupOf = (row: Row | null) => {
    const group = row && evaluateKey(row)
    return keepsNullKeys || !group?.includes(null) ? group : null
  }
  const changes = grouping.input.isTable
    ? tableChanges(grouping, input as Table, groupOf, evaluate)
    : (input as Stream).flatMap<Row, Change>((_key, row) => {
        const group = groupOf(row)
        return group === null ? [] : [[group, [null, evaluate(row as Row)]]]
      })
  const valueSerde = internalSerde([STRING, rowType(typesOf(values))])
  const serdes = {
    keySerde: internalSerde(typesOf(keys)),
    valueSerde: valueSerde as typeof valueSerde & { deserialize: () => Change },
  }
  const moved = changes.repartition({ ...serdes, name, hasPriority: true })
  return grouping.isSorted ? sortedByTime(moved, { ...serdes, name: `${name}-sort` }) : moved
}

/**
 * Stores the group of each row, to remove the row from it later. Evaluating the key of the old row
 * again would not do, because an expression such as RANDOM() may give another result.
 */
function tableChanges(
  { name, input, keys, ttlMs }: Grouping,
  table: Table,
  groupOf: (row: Row | null) => Row | null,
  evaluate: (row: Row) => Row,
): KStream<Row, Change> {
  const definition = rowStore(`${name}-membership`, typesOf(keys))
  const idOf = keyEncoder(input.key)
  const expiry = expiryOf(name, ttlMs, input)
  const regroup: ProcessorSupplier<Key, Row | null, Row, Change> = (task) => {
    const groups = task.getStore(definition)
    const touch = expiry.open(task, (id, timestamp) => {
      const key = groups.get(id)
      groups.delete(id)
      if (key !== null) task.forward({ key, value: [id, null], timestamp, headers: [] })
      return 1
    })
    return {
      process(record) {
        const id = idOf(record.key)
        touch(id, record.timestamp)
        const [before, after] = [groups.get(id), groupOf(record.value)]
        if (!valuesEqual(before, after)) {
          groups.put(id, after)
          if (before !== null) task.forward({ ...record, key: before, value: [id, null] })
        }
        if (after === null) return
        task.forward({ ...record, key: after, value: [id, evaluate(record.value as Row)] })
      },
    }
  }
  const rows = table.toStream()
  // `checkedOrder` reports updates that are out of order, which can make the versions for a join by
  // event time wrong. A windowed table needs no check: the timestamps of a window never decrease,
  // and its aggregation reports such rows itself.
  const checked = input.key.window
    ? rows
    : checkedOrder(rows, `${name}-row-order`, stateSerdes(input).keySerde)
  return checked.process(regroup, { ...inTime, stores: [definition, ...expiry.stores] })
}
