/** `TUMBLE`, `HOP` and `SESSION` in FROM. */
import { type CheckerOptions, check } from '../analyzer/checker.ts'
import { Scope, type ScopeColumn } from '../analyzer/scope.ts'
import { describe, type Typed } from '../analyzer/typed.ts'
import { SqlError } from '../errors.ts'
import type { Expression, WindowFunction } from '../parser/ast.ts'
import { TIMESTAMP } from '../types/sql-type.ts'
import { checkWindow } from './aggregation.ts'
import { shifted } from './join-condition.ts'
import type { Side } from './joins.ts'
import type { Planning } from './planning.ts'
import { checkKeys } from './rules.ts'
import { noKey, type Step, type WindowStep } from './steps.ts'
import { isProcessingTime } from './table-lookup.ts'
import { attributeOf, eventTimeHint, retimed } from './time-attributes.ts'

/** A result has the time of its window, and by default brokers reject one that is further ahead. */
const maxLeadMs = 3_600_000

const boundNames = ['WINDOW_START', 'WINDOW_END', 'WINDOW_TIME']

export const boundTypes = boundNames.map(() => TIMESTAMP)

/** The columns that follow the `width` positions of a row. */
export const boundColumns = (width: number, source: string | undefined, names = boundNames) =>
  names.map(
    (name, index): ScopeColumn => ({
      name,
      type: TIMESTAMP,
      source,
      role: 'value',
      index: width + index,
    }),
  )

/** @param offset Where the side's row starts in that of its FROM clause. */
export function withWindows(
  { step: input, columns }: Side,
  windows: WindowFunction,
  { alias, offset }: { alias: string; offset: number },
  planning: Planning,
): Side {
  const options: CheckerOptions = { ...planning, scope: new Scope(columns) }
  const step = windowStep(input, windows, (it) => shifted(check(it, options), offset), planning)
  // The bounds hide those of the windows that the input is the result of.
  const kept = columns.filter(({ name }) => !boundNames.includes(name))
  return {
    step,
    columns: [...kept, ...boundColumns(offset + input.types.length, alias)],
    keys: [],
  }
}

/** @param resolve Checks an expression over the row of `input`. */
export function windowStep(
  input: Step,
  windows: WindowFunction,
  resolve: (expression: Expression) => Typed,
  { names }: Planning,
): WindowStep {
  const { type, at } = windows
  if (input.isTable) {
    throw new SqlError('INVALID_WINDOW', 'A window function requires a stream, got a table', { at })
  }
  if ((windows.advanceMs ?? 0) > windows.sizeMs) {
    const message = `The slide of HOP must be at most its size of ${windows.sizeMs} ms, got ${windows.advanceMs}`
    throw new SqlError('INVALID_WINDOW', message, { at, hint: 'The slide comes before the size.' })
  }
  checkWindow({ ...windows, retentionMs: undefined, graceMs: undefined }, false)
  const time = resolve(windows.time)
  const usesWallClock = isProcessingTime(time, input)
  if (!usesWallClock && attributeOf(time, input) === undefined) {
    throw new SqlError('INVALID_WINDOW', `A window requires an event time, got ${describe(time)}`, {
      at: time.syntax.at,
      hint: `${eventTimeHint} A window also takes the WINDOW_TIME of others, or PROCTIME().`,
    })
  }
  const attribute = attributeOf(time, input)
  if (attribute !== undefined && !attribute.window && attribute.maxLagMs < -maxLeadMs) {
    const message = `The time of a window must be at most ${maxLeadMs} ms after the event time, got ${-attribute.maxLagMs}`
    const hint =
      "For the days of a time zone, use the offset: INTERVAL '1' DAY, INTERVAL '-8' HOUR."
    throw new SqlError('INVALID_WINDOW', message, { at: time.syntax.at, hint })
  }
  return {
    ...windows,
    kind: 'window',
    name: names.numbered('window'),
    input: type === 'SESSION' && !usesWallClock ? retimed(input, time, 0) : input,
    time,
    usesWallClock,
    partitionBy: checkKeys('PARTITION BY', windows.partitionBy.map(resolve)),
    isTable: false,
    key: noKey,
    types: [...input.types, ...boundTypes],
  }
}
