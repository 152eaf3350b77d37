/**
 * Builds the aggregations that need more than the one state per group of aggregate.ts: those of a
 * stream whose groups expire by `STATE_TTL`, and those of a table that store each row's arguments,
 * in order to retract them when the row changes.
 */
import type { Typed } from '../analyzer/typed.ts'
import { type AggregateStep, isDistinct } from '../plan/steps.ts'
import { valuesEqual } from '../types/compare.ts'
import { foldOf } from './aggregate.ts'
import { setsIn } from './distinct-fold.ts'
import { distinctSetsOf } from './distinct-sets.ts'
import { expiryOf } from './expiry.ts'
import { groupStatesOf } from './group-states.ts'
import { buildGrouped, type GroupOperator, groupChanges } from './groups.ts'
import { rowDecoder, rowEncoder, rowStore, typesOf } from './row-stores.ts'
import type { BuildContext, Stream, Table } from './runtime.ts'

export function buildGroupAggregate(
  step: AggregateStep,
  input: Stream | Table,
  context: BuildContext,
): Table {
  const { name, keys, keepsNullKeys, ttlMs } = step
  const { values, ...operator } = (step.input.isTable ? ofTable : ofExpiringStream)(step, context)
  const isSorted = context.sortedSteps.has(step)
  const grouping = { name, input: step.input, keys, values, keepsNullKeys, ttlMs, isSorted }
  return buildGrouped(step, groupChanges(grouping, input, context), operator) as Table
}

interface Aggregation extends GroupOperator {
  /** What the operator needs of each row. */
  readonly values: readonly Typed[]
}

function ofExpiringStream(step: AggregateStep, context: BuildContext): Aggregation {
  const { name, keys, calls, ttlMs } = step
  const fold = foldOf(step, context)
  const definition = rowStore(`${name}-groups`, fold.stateTypes)
  const [idOf, keyOf] = [rowEncoder(typesOf(keys)), rowDecoder(typesOf(keys))]
  const expiry = expiryOf(name, ttlMs, step.input)
  const distinct = calls.some(isDistinct) ? distinctSetsOf(name, Infinity) : undefined
  const supplier: GroupOperator['supplier'] = (task) => {
    const groups = task.getStore(definition)
    const sets = distinct?.open(task)
    const touch = expiry.open(task, (id, timestamp) => {
      if (sets) for (const set of setsIn(groups.get(id) ?? fold.initial())) sets.release(set)
      groups.delete(id)
      task.forward({ key: keyOf(id), value: null, timestamp, headers: [] })
      return 1
    })
    return {
      process(record) {
        const id = idOf(record.key)
        touch(id, record.timestamp)
        const state = fold.add(record.key, record.value[1], groups.get(id) ?? fold.initial(), sets)
        groups.put(id, state)
        task.forward({ ...record, value: fold.rowOf(state, record.key) })
      },
    }
  }
  const values = calls.flatMap((call) => call.operands)
  return {
    values,
    supplier,
    stores: [definition, ...expiry.stores, ...(distinct ? [distinct.store] : [])],
  }
}

/** Keeps the arguments of each row, in a store entry of its own. */
function ofTable(
  { name, keys, calls, keepsEmptyGroups }: AggregateStep,
  context: BuildContext,
): Aggregation {
  const { values, stores, open } = groupStatesOf(name, calls, context)
  const rowsStore = rowStore(`${name}-rows`, typesOf(values))
  const idOf = rowEncoder(typesOf(keys))
  const supplier: GroupOperator['supplier'] = (task) => {
    const [rows, states] = [task.getStore(rowsStore), open(task)]
    return {
      process(record) {
        const [id, added] = record.value
        const group = idOf(record.key)
        const removed = rows.get(group + id)
        if (valuesEqual(removed, added)) return
        rows.put(group + id, added)
        states.update(group, removed, added)
        const results = states.resultsOf(group, keepsEmptyGroups)
        task.forward({ ...record, value: results && [...record.key, ...results] })
      },
    }
  }
  return { values, supplier, stores: [rowsStore, ...stores] }
}
