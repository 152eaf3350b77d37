/** Aggregates the windows of `PROCTIME()`, by the clock of the task that has the group. */
import { processWithTimers, type TimerSupplier } from '@naru/streams/internal'
import type { Key } from '../formats/row-serde.ts'
import type { WindowClause } from '../parser/ast.ts'
import { isDistinct, type WindowResultsStep } from '../plan/steps.ts'
import { DOUBLE } from '../types/sql-type.ts'
import type { Row } from '../types/value.ts'
import { foldOf } from './aggregate.ts'
import { setsIn } from './distinct-fold.ts'
import { distinctSetsOf } from './distinct-sets.ts'
import { type Change, groupChanges } from './groups.ts'
import { rowEncoder, rowStore, rowType, typesOf } from './row-stores.ts'
import { type BuildContext, type Stream, stateSerdes } from './runtime.ts'
import { boundsOf, windowStarts } from './windows.ts'

type Group = readonly [key: Row, start: number, end: number, state: Row]

interface Closing {
  readonly id: string
  isEmitted: boolean
}

export function buildClockWindows(
  step: WindowResultsStep,
  input: Stream,
  context: BuildContext,
): Stream {
  const { name, keys, calls } = step.input
  const { type, sizeMs, advanceMs } = step.input.window as WindowClause
  const fold = foldOf(step.input, context)
  const types = [rowType(typesOf(keys)), DOUBLE, DOUBLE, rowType(fold.stateTypes)]
  const store = rowStore(`${name}-groups`, types)
  const distinct = calls.some(isDistinct) ? distinctSetsOf(name, Infinity) : undefined
  const idOf = rowEncoder(typesOf(keys))
  const supplier: TimerSupplier<Row, Change, Key | null, Row | null, Closing> = (task) => {
    const groups = task.getStore(store)
    const sets = distinct?.open(task)
    const add = (id: string, key: Row, values: Row | null, from: number) => {
      const [, start, previousEnd, state] = (groups.get(id) ?? [
        key,
        from,
        -1,
        fold.initial(),
      ]) as Group
      const end = from + sizeMs
      groups.put(id, [key, start, end, fold.add(key, values, state, sets)])
      if (end === previousEnd) return
      // A session includes a row at its very end, unlike the other windows.
      const lastMs = type === 'SESSION' ? 0 : -1
      if (previousEnd >= 0) task.deleteTimer(previousEnd + lastMs, id)
      task.setTimer(end + lastMs, id)
    }
    return {
      process({ key, value: [, values] }) {
        const [id, now] = [idOf(key), task.closeTime]
        // The clock never goes back, so a key has at most one open session.
        if (type === 'SESSION') return void add(id, key, values, now)
        for (const start of windowStarts({ sizeMs, advanceMs, offsetMs: 0 }, now))
          add(id + start, key, values, start)
        return undefined
      },
      onTimer: (_time, id) => ({ id, isEmitted: false }),
      // Emitting and deleting are separate actions, so the group is deleted even if emitting fails.
      *resume(closing) {
        const group = groups.get(closing.id)
        if (group === null) return
        const [key, start, end, state] = group as Group
        if (!closing.isEmitted) {
          closing.isEmitted = true
          yield () => {
            const value = fold.rowOf(state, key).concat(boundsOf(start, end))
            task.release({ key: null, value, timestamp: end - 1, headers: [] })
          }
        }
        yield () => {
          if (sets) for (const set of setsIn(state)) sets.release(set)
          groups.delete(closing.id)
        }
      },
    }
  }
  const values = calls.flatMap((call) => call.operands)
  const grouping = {
    name,
    input: step.input.input,
    keys,
    values,
    keepsNullKeys: step.input.keepsNullKeys,
    ttlMs: undefined,
  }
  return processWithTimers(groupChanges(grouping, input, context), supplier, {
    ...stateSerdes(step),
    name,
    stores: [store, ...(distinct ? [distinct.store] : [])],
    graceMs: 0,
    resultTimeMs: 0,
    usesWallClock: true,
  })
}
