/**
 * Plans a `GROUP BY` whose keys include a window's bounds, as after `TUMBLE`, `HOP` or `SESSION` in
 * FROM. Each group is emitted once, when its window closes, so the result is a stream.
 */
import { findAll, isCallOf, isSame, substitute, type Typed } from '../analyzer/typed.ts'
import type { WindowClause } from '../parser/ast.ts'
import { type Aggregation, type Clauses, planAggregation } from './aggregation.ts'
import { filter, isBelow } from './filters.ts'
import type { Planning } from './planning.ts'
import { type AggregateStep, noKey, type Step, type WindowStep } from './steps.ts'
import { attributeOf, retimed, windowAmong } from './time-attributes.ts'
import { boundTypes } from './window-functions.ts'

interface Windows extends Pick<Clauses, 'keys' | 'resultTimeMs'> {
  readonly input: Step
  readonly usesWallClock?: boolean
  readonly window: Pick<WindowClause, 'type' | 'sizeMs' | 'advanceMs' | 'at'>
  /** The keys that the aggregation yields itself, as the start (0), end (1) or time (2). */
  boundOf(node: Typed): number | undefined
}

/** Undefined unless the query groups by a window. */
export function planWindowAggregation(
  rows: Step,
  clauses: Clauses,
  planning: Planning,
): Aggregation | undefined {
  if (clauses.window !== undefined) return undefined
  const fused = rows.kind === 'window' ? fusedWindows(rows, clauses) : undefined
  const windows = fused ?? assignedWindows(rows, clauses)
  if (windows === undefined) return undefined
  const { input, keys, resultTimeMs, boundOf, usesWallClock = false } = windows
  const { type, sizeMs, advanceMs, at } = windows.window
  const withBounds = (expression: Typed) =>
    substitute(expression, (node) => {
      const index = boundOf(node)
      return index === undefined ? undefined : { ...node, kind: 'windowBound', index }
    })
  const { having } = clauses
  const aggregation = planAggregation(
    // Forces a repartition even if the input has the grouping key, because records with a NULL key
    // can be in any partition.
    { step: { ...input, key: { ...input.key, isScattered: true } }, keys: [] },
    {
      keys,
      results: clauses.results.concat(having ?? []),
      having: undefined,
      window: { type, sizeMs, advanceMs, retentionMs: undefined, graceMs: undefined, at },
      emit: 'FINAL',
      resultTimeMs,
    },
    planning,
  )
  const aggregate = { ...(aggregation.step as AggregateStep), input }
  const types = [...aggregate.types.slice(0, -2), ...boundTypes]
  const step: Step = {
    kind: 'windowResults',
    input: aggregate,
    usesWallClock,
    mayBeShared: planning.decisions.sharesRepeatedWindows,
    isTable: false,
    key: noKey,
    types,
  }
  const lift = (expression: Typed) => aggregation.lift(withBounds(expression))
  return { step: having ? filter(step, lift(having)) : step, lift }
}

/**
 * Replaces the window step with a windowed aggregation of its input, which avoids copying each row
 * for each of its windows. That requires the query to use the bounds only as grouping keys.
 */
function fusedWindows(step: WindowStep, { keys, results, having }: Clauses): Windows | undefined {
  const { input, time, type, sizeMs, offsetMs, partitionBy, usesWallClock } = step
  const own = keys.filter((key) => isBelow(key, input))
  const bounds = keys.filter((key) => !own.includes(key))
  const calls = results.concat(having ?? []).flatMap((it) => findAll(it, isCallOf('aggregate')))
  const hasSameSessions =
    own.length === partitionBy.length &&
    own.every((key) => partitionBy.some((other) => isSame(key, other)))
  const fits =
    bounds.length > 0 &&
    bounds.every(({ kind }) => kind === 'slot') &&
    calls.every((call) => isBelow(call, input)) &&
    offsetMs === 0 &&
    (type === 'SESSION'
      ? hasSameSessions
      : usesWallClock || (attributeOf(time, input)?.minLagMs ?? -1) >= 0)
  if (!fits) return undefined
  return {
    input: usesWallClock ? input : retimed(input, time, 0),
    usesWallClock,
    keys: own,
    window: step,
    resultTimeMs: sizeMs - 1,
    boundOf: (node) =>
      node.kind === 'slot' && bounds.some((bound) => isSame(bound, node))
        ? node.index - input.types.length
        : undefined,
  }
}

/**
 * The general case: the rows already have their bounds, which are grouped like any other key.
 * `windowAmong` gives all rows of a window the same timestamp, so a tumbling window of 1 ms
 * collects them, and closes when they are complete.
 */
function assignedWindows(rows: Step, { keys }: Clauses): Windows | undefined {
  const found = windowAmong(keys, rows)
  if (found === undefined) return undefined
  const { at } = (keys[0] as Typed).syntax
  const window = { type: 'TUMBLING', sizeMs: 1, advanceMs: undefined, at } as const
  return { ...found, keys, window, boundOf: () => undefined }
}
