/** The join of two tables by their primary keys. */
import {
  type Change,
  derive,
  type Operator,
  passThrough,
  type TableFlow,
  type TableView,
} from './graph-builder.ts'
import type { Joiner, JoinType, Materialized } from './options.ts'
import { materialize } from './tables.ts'

type RowJoiner = (key: unknown, own: unknown, other: unknown) => unknown

function joinedView(left: TableView, right: TableView, join: RowJoiner): TableView {
  const [leftAsOf, rightAsOf] = [left.asOf, right.asOf]
  return {
    stores: [...left.stores, ...right.stores],
    asOf:
      leftAsOf &&
      rightAsOf &&
      ((versionStore) => joinedView(leftAsOf(versionStore), rightAsOf(versionStore), join)),
    open(context) {
      const lookups = [left.open(context), right.open(context)]
      return (key) => {
        const [a, b] = lookups.map((lookup) => lookup(key))
        const value = join(key, a?.value ?? null, b?.value ?? null)
        const timestamp = Math.max(a?.timestamp ?? -1, b?.timestamp ?? -1)
        return value === null ? null : { value, timestamp }
      }
    },
  }
}

export function joinTables<K, L, R>(
  type: JoinType,
  left: TableFlow,
  right: TableFlow,
  joiner: Joiner<K, L, R, unknown>,
  options: Materialized = {},
): TableFlow {
  const { graph } = left
  const name = graph.name('table-join', options)
  let sendsOldValues = false
  const join: RowJoiner = (key, a, b) => {
    const hasRow = a === null ? b !== null && type === 'outer' : b !== null || type !== 'inner'
    return hasRow ? (joiner(a as L, b as R, key as K) ?? null) : null
  }
  const addSide = (
    side: string,
    own: TableFlow,
    other: TableView,
    isOuter: boolean,
    join: RowJoiner,
  ) => {
    if (isOuter) own.requestOldValues(true)
    const operator: Operator<unknown, Change> = (context) => {
      const lookup = other.open(context)
      // If another join looks up the result by event time, every input record must emit an update
      // with its own timestamp, even an update that changes nothing (version-order.ts).
      const { emitsVersions } = context
      return {
        process(record) {
          const { key, value: change } = record
          const row = lookup(key)
          const isUnchanged =
            row === null && (!isOuter || (change.newValue ?? change.oldValue) === null)
          if (isUnchanged && !emitsVersions) return
          const newValue = join(key, change.newValue, row?.value ?? null)
          const oldValue = sendsOldValues
            ? join(key, change.oldValue, lookup(key)?.value ?? null)
            : null
          const timestamp = Math.max(record.timestamp, emitsVersions ? -1 : (row?.timestamp ?? -1))
          context.emit(derive(record, key, { newValue, oldValue }, timestamp))
        },
      }
    }
    return graph.add(`${name}-${side}`, [own.node], operator, other.stores)
  }
  const [leftView, rightView] = [left.view(), right.view()]
  const sides = [
    addSide('left', left, rightView, type !== 'inner', join),
    addSide('right', right, leftView, type === 'outer', (key, own, other) => join(key, other, own)),
  ]
  graph.topology.copartition(sides)
  const delays = [left.closeDelayMs, right.closeDelayMs].filter((delayMs) => delayMs !== undefined)
  const table: TableFlow = {
    ...left,
    node: graph.add(name, sides, passThrough),
    valueSerde: undefined,
    storeName: undefined,
    closeDelayMs: delays.length === 2 ? Math.max(...delays) : undefined,
    view: () => joinedView(leftView, rightView, join),
    requestOldValues() {
      sendsOldValues = true
      return left.requestOldValues(true) && right.requestOldValues(true)
    },
  }
  // When both sides derive from one store, one update changes both, and an old result computed
  // from one side's change would be a row that was never emitted.
  const isSelfJoin = leftView.stores.some((store) => rightView.stores.includes(store))
  return materialize(table, options, isSelfJoin)
}
