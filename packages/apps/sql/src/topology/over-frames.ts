/**
 * The state of the calls of `OVER` that share a frame, such as `ROWS 3 PRECEDING`. over.ts supplies
 * the rows of each partition in the order of event time.
 */
import type { StoreDefinition } from '@naru/streams'
import { aggregateOf } from '../analyzer/over-calls.ts'
import type { Typed, TypedCall, TypedOver } from '../analyzer/typed.ts'
import type { EvaluationContext } from '../expressions/compile.ts'
import { isDistinct } from '../plan/steps.ts'
import { INTEGER } from '../types/sql-type.ts'
import type { Row } from '../types/value.ts'
import { foldOf } from './aggregate.ts'
import { setsIn } from './distinct-fold.ts'
import { distinctSetsOf } from './distinct-sets.ts'
import { groupStatesOf } from './group-states.ts'
import { rowStore, typesOf } from './row-stores.ts'
import type { OperatorTask } from './runtime.ts'

export interface FrameState {
  /** Adds the `values` of a row. `LAG` returns its results here, as this row overwrites them. */
  add(partition: string, values: Row): Row | undefined
  /** The results of aggregates, over the rows that are in the frame. */
  resultsOf?(partition: string): Row
  /** Removes a row that has left a bounded range. */
  remove?(partition: string, values: Row): void
  /** Forgets a partition that has expired. */
  clear(partition: string): void
}

export interface FrameOperator {
  /** What the frame needs of each row. */
  readonly values: readonly Typed[]
  readonly stores: readonly StoreDefinition[]
  open(task: OperatorTask): FrameState
}

/** @param calls All of them `LAG`, or all of them aggregates. */
export function frameOperatorOf(
  name: string,
  calls: readonly TypedOver[],
  context: EvaluationContext,
): FrameOperator {
  const { unit, preceding } = (calls[0] as TypedOver).frame
  const aggregates = calls.flatMap((call) => aggregateOf(call) ?? [])
  if (aggregates.length === 0) return lags(name, calls, preceding)
  if (preceding === Infinity) return unbounded(name, aggregates, context)
  const { values, stores, open } = groupStatesOf(name, aggregates, context)
  const recent = unit === 'ROWS' ? recentRows(name, values, preceding + 1) : undefined
  return {
    values,
    stores: [...stores, ...(recent?.stores ?? [])],
    open(task) {
      const [states, rows] = [open(task), recent?.open(task)]
      const resultsOf = (partition: string) => states.resultsOf(partition) as Row
      const remove = (partition: string, row: Row) => states.update(partition, row, null)
      return {
        add(partition, row) {
          states.update(partition, rows?.push(partition, row) ?? null, row)
          return undefined
        },
        resultsOf,
        remove,
        clear(partition) {
          for (const row of rows?.clear(partition) ?? []) remove(partition, row)
        },
      }
    },
  }
}

function lags(name: string, calls: readonly TypedOver[], offset: number): FrameOperator {
  const [lagged, defaults] = [0, 1].map((i) =>
    calls.map(({ operands }) => operands[i] as Typed),
  ) as [Typed[], Typed[]]
  const { stores, open } = recentRows(name, lagged, offset)
  return {
    values: [...lagged, ...defaults],
    stores,
    open(task) {
      const { push, clear } = open(task)
      return {
        add(partition, values) {
          const earlier = push(partition, values.slice(0, calls.length))
          return earlier ?? values.slice(calls.length)
        },
        clear,
      }
    },
  }
}

function unbounded(
  name: string,
  calls: readonly TypedCall[],
  context: EvaluationContext,
): FrameOperator {
  const fold = foldOf({ calls, input: { isTable: false } }, context)
  const definition = rowStore(`${name}-groups`, fold.stateTypes)
  const distinct = calls.some(isDistinct) ? distinctSetsOf(name, Infinity) : undefined
  return {
    values: calls.flatMap(({ operands }) => operands),
    stores: distinct ? [definition, distinct.store] : [definition],
    open(task) {
      const [states, sets] = [task.getStore(definition), distinct?.open(task)]
      const stateOf = (partition: string) => states.get(partition) ?? fold.initial()
      const resultsOf = (partition: string) => fold.rowOf(stateOf(partition), [])
      return {
        add(partition, values) {
          states.put(partition, fold.add([], values, stateOf(partition), sets))
          return undefined
        },
        resultsOf,
        clear(partition) {
          if (sets) for (const set of setsIn(stateOf(partition))) sets.release(set)
          states.delete(partition)
        },
      }
    },
  }
}

/** The last `capacity` rows of each partition, as a ring of store entries. */
function recentRows(name: string, values: readonly Typed[], capacity: number) {
  const rowsStore = rowStore(`${name}-rows`, typesOf(values))
  const nextStore = rowStore(`${name}-next`, [INTEGER])
  const open = (task: OperatorTask) => {
    const [rows, next] = [task.getStore(rowsStore), task.getStore(nextStore)]
    return {
      /** Returns the row that `row` displaces, if any. */
      push(partition: string, row: Row): Row | null {
        const position = (next.get(partition)?.[0] ?? 0) as number
        const displaced = rows.get(partition + position)
        rows.put(partition + position, row)
        if (capacity > 1) next.put(partition, [(position + 1) % capacity])
        return displaced
      },
      /** Returns the deleted rows. */
      clear(partition: string): Row[] {
        const deleted: Row[] = []
        for (let row = rows.get(`${partition}0`); row; row = rows.get(partition + deleted.length)) {
          rows.delete(partition + deleted.length)
          deleted.push(row)
        }
        next.delete(partition)
        return deleted
      },
    }
  }
  return { stores: [rowsStore, nextStore], open }
}
