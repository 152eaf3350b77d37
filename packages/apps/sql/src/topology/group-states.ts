/**
 * The state of aggregate calls by group, for the operators that also remove rows from a group. Most
 * functions can undo a row, as SUM does by subtracting it. MIN and MAX cannot, so they keep all
 * their arguments in a sorted store, where the next best value is found.
 */
import type { KeyValueStore } from '@naru/streams'
import type { Typed, TypedCall } from '../analyzer/typed.ts'
import type { EvaluationContext } from '../expressions/compile.ts'
import { sortKeyEncoder } from '../formats/sort-key.ts'
import { extremeOf, isDistinct } from '../plan/steps.ts'
import { BIGINT } from '../types/sql-type.ts'
import type { Row, SqlValue } from '../types/value.ts'
import { foldOf } from './aggregate.ts'
import { distinctSetsOf } from './distinct-sets.ts'
import { rowStore, rowType } from './row-stores.ts'
import type { OperatorTask } from './runtime.ts'

export function groupStatesOf(
  name: string,
  calls: readonly TypedCall[],
  context: EvaluationContext,
) {
  const [sorted, folded] = [calls.filter(extremeOf), calls.filter((call) => !extremeOf(call))]
  const fold = foldOf({ calls: folded, input: { isTable: true } }, context)
  const values = [...folded, ...sorted].flatMap((call) => call.operands)
  const width = values.length - sorted.length
  const extremes = sorted.map((call, index) => sortedArguments(call, `${name}-sorted${index + 1}`))
  const distinct = calls.some(isDistinct) ? distinctSetsOf(name) : undefined
  const groupsStore = rowStore(`${name}-groups`, [BIGINT, rowType(fold.stateTypes)])
  const order = calls.map((call) => [...folded, ...sorted].indexOf(call))
  const open = (task: OperatorTask) => {
    const groups = task.getStore(groupsStore)
    const sorters = extremes.map(({ definition, open }) => open(task.getStore(definition)))
    const sets = distinct?.open(task)
    return {
      /** `removed` and `added` are rows of `values`. */
      update(group: string, removed: Row | null, added: Row | null): void {
        let [count, state] = (groups.get(group) ?? [0n, fold.initial()]) as [bigint, Row]
        if (removed)
          [count, state] = [count - 1n, fold.undo([], removed.slice(0, width), state, sets)]
        if (added) [count, state] = [count + 1n, fold.add([], added.slice(0, width), state, sets)]
        groups.put(group, count === 0n ? null : [count, state])
        for (const [index, { count }] of sorters.entries()) {
          count(group, added?.[width + index] ?? null, 1n)
          count(group, removed?.[width + index] ?? null, -1n)
        }
      },
      /** The result of each call, or null if the group has no rows and is not kept. */
      resultsOf(group: string, keepsEmptyGroups = false): Row | null {
        const stored = groups.get(group)?.[1] as Row | undefined
        const state = stored ?? (keepsEmptyGroups ? fold.initial() : undefined)
        if (state === undefined) return null
        const results = [...fold.rowOf(state, []), ...sorters.map(({ first }) => first(group))]
        return order.map((position) => results[position] ?? null)
      },
    }
  }
  const stores = [groupsStore, ...extremes.map(({ definition }) => definition)]
  return { values, stores: distinct ? [...stores, distinct.store] : stores, open }
}

/** The distinct arguments of MIN or MAX with their counts, sorted so that the result is first. */
function sortedArguments(call: TypedCall, name: string) {
  const { type } = call.operands[0] as Typed
  const isDescending = extremeOf(call) === 'greatest'
  const encode = sortKeyEncoder(type, { isDescending, nullsFirst: false })
  const open = (store: KeyValueStore<string, Row>) => {
    const count = (group: string, value: SqlValue, delta: bigint) => {
      if (value === null) return
      const id = group + encode(value)
      const total = ((store.get(id)?.[1] as bigint | undefined) ?? 0n) + delta
      store.put(id, total === 0n ? null : [value, total])
    }
    const first = (group: string): SqlValue => {
      const [entry] = store.prefixScan(group)
      return entry?.value[0] ?? null
    }
    return { count, first }
  }
  return { definition: rowStore(name, [type, BIGINT], { isOrdered: true }), open }
}
