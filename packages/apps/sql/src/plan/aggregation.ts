/**
 * Plans `GROUP BY` and `HAVING`. The aggregate step yields the grouping keys and the result of each
 * aggregate call. Expressions such as `SUM(x) + 1` are then *lifted*: rewritten to read those
 * results instead of the input's columns.
 */
import * as typed from '../analyzer/typed.ts'
import { SqlError } from '../errors.ts'
import type { AggregateOverload } from '../functions/definition.ts'
import type { Query, WindowClause } from '../parser/ast.ts'
import { BIGINT } from '../types/sql-type.ts'
import { filter } from './filters.ts'
import { type Planning, ttlOver } from './planning.ts'
import { distinct } from './rules.ts'
import {
  type AggregateStep,
  allSteps,
  extremeOf,
  internalKey,
  isDistinct,
  type Keyed,
  readsInput,
  type Step,
} from './steps.ts'

type Typed = typed.Typed

import { checkGrace, withDefaultLag } from './watermarks.ts'

/** Bounds the work per record. */
const maxOverlappingWindows = 100_000

export interface Clauses extends Pick<Query, 'window' | 'emit'> {
  readonly keys: readonly Typed[]
  /** The expressions that are computed from each group, such as those of SELECT. */
  readonly results: readonly Typed[]
  readonly having: Typed | undefined
  /** Whether the query lacks GROUP BY. Its only group has a result even after losing all rows. */
  readonly isGlobal?: boolean
  /** See `AggregateStep`. */
  readonly resultTimeMs?: number | undefined
}

export interface Aggregation {
  readonly step: Step
  /** Rewrites one of the results to read the aggregated row. */
  lift(expression: Typed): Typed
}

export function planAggregation(
  input: Keyed,
  { keys, results, having, window, emit, resultTimeMs, isGlobal = false }: Clauses,
  planning: Planning,
): Aggregation {
  const found = results
    .concat(having ?? [])
    .flatMap((result) => typed.findAll(result, typed.isCallOf('aggregate')))
  const calls = distinct(found as typed.TypedCall[])
  if (calls.length === 0 && resultTimeMs === undefined) {
    throw new SqlError('INVALID_AGGREGATION', 'GROUP BY requires an aggregate function', {
      at: keys[0]?.syntax.at,
      hint: 'Add one, such as COUNT(*) or LATEST_BY_OFFSET(column), to SELECT or HAVING.',
    })
  }
  for (const call of calls) checkConstants(call)
  if (window !== undefined) checkWindow(window, input.step.isTable)
  if (window !== undefined) checkGrace(window, [input.step])
  const ttlMs = window === undefined ? ttlOver(input.step, planning) : undefined
  const isStandard = planning.semantics === 'standard'
  const isRekeyed =
    // In standard SQL, NULL keys form one group, but records without a key can be in any partition.
    isStandard ||
    ttlMs !== undefined ||
    // The DISTINCT values of a window expire by the time of the task's input. Repartitioning
    // ensures that no earlier operator in the same task holds that time back.
    (window !== undefined && calls.some(isDistinct)) ||
    input.step.isTable ||
    input.step.key.window !== undefined ||
    input.step.key.isScattered === true ||
    input.keys.length !== keys.length ||
    keys.some((key, index) => !input.keys[index]?.some((current) => typed.isSame(current, key)))
  const movesInput = !isRekeyed && readsInput(input.step)
  const layout = isRekeyed ? internalKey(keys.map(({ type }) => type)) : input.step.key
  // A fold stores only one state per group, and relies on the input table to supply the old row
  // that an update replaces. Otherwise the step must store each row's arguments (`keepsRows`).
  const canFold =
    !isStandard &&
    !calls.some((call) => extremeOf(call) || isDistinct(call)) &&
    !allSteps(input.step).some(({ kind }) => kind === 'updatingJoin' || kind === 'subquery')
  const columns = [...keys, ...calls]
  const positions = new Map(columns.map((column, index) => [typed.identityOf(column), index]))
  const step: AggregateStep = {
    kind: 'aggregate',
    name: planning.names.first('aggregate'),
    input: input.step,
    keepsRows: input.step.isTable && !canFold,
    keepsNullKeys: isStandard,
    keepsEmptyGroups: !isStandard || isGlobal,
    ttlMs,
    keys,
    needsRepartition: isRekeyed || (movesInput && planning.decisions.repartitionsInput),
    movesInput,
    calls,
    // A window that emits every update loses nothing by staying open for long, as ksqlDB's does.
    window: window && isStandard && emit === 'FINAL' ? withDefaultLag(window, input.step) : window,
    emitsFinal: emit === 'FINAL',
    resultTimeMs,
    isTable: true,
    key: { ...layout, window: window && keyWindowOf(window) },
    types: [...columns.map(({ type }) => type), BIGINT, BIGINT],
  }
  const replace = (node: Typed): Typed | undefined => {
    if (node.kind === 'constant') return node
    if (node.kind === 'windowBound') return typed.slot(columns.length + node.index, node)
    const position = positions.get(typed.identityOf(node))
    if (position !== undefined) return typed.slot(position, node)
    if (node.kind !== 'slot') return undefined
    throw notAggregated(node)
  }
  const lift = (expression: Typed) => typed.substitute(expression, replace)
  return { step: having ? filter(step, lift(having)) : step, lift }
}

function notAggregated(column: Typed): SqlError {
  const name = typed.textOf(column)
  return new SqlError('INVALID_AGGREGATION', `${name} is neither in GROUP BY nor aggregated`, {
    at: column.syntax.at,
    hint: `Add it to GROUP BY, or use an aggregate such as LATEST_BY_OFFSET(${name}).`,
  })
}

const keyWindowOf = ({ type, sizeMs }: WindowClause) =>
  type === 'SESSION' ? { type } : { type, sizeMs }

function checkConstants({ definition, overload, operands }: typed.TypedCall): void {
  const { constantParameters = 0 } = definition.overloads[overload] as AggregateOverload
  for (const operand of operands.slice(operands.length - constantParameters)) {
    if (operand.kind === 'constant') continue
    const message = `${definition.name} requires a literal here, got ${typed.textOf(operand)}`
    throw new SqlError('INVALID_ARGUMENT', message, { at: operand.syntax.at })
  }
}

export function checkWindow(window: WindowClause, isTable: boolean): void {
  const { sizeMs, advanceMs = sizeMs, retentionMs = Infinity, graceMs = 0, at } = window
  const reject = (message: string) => {
    throw new SqlError('INVALID_WINDOW', message, { at })
  }
  if (isTable) {
    const message = 'WINDOW applies only to the aggregation of a stream, got a table'
    const hint = 'ROW_NUMBER yields a stream without ORDER BY, or ordered by a WATERMARK column.'
    throw new SqlError('INVALID_WINDOW', message, { at, hint })
  }
  if (sizeMs < 1) reject('The size of a window must be at least 1 ms, got 0')
  const minAdvanceMs = Math.ceil(sizeMs / maxOverlappingWindows)
  if (advanceMs < minAdvanceMs || advanceMs > sizeMs) {
    reject(`ADVANCE BY must be between ${minAdvanceMs} and ${sizeMs} ms, got ${advanceMs} ms`)
  }
  if (retentionMs < sizeMs + graceMs) {
    reject(
      `RETENTION must be at least size plus grace, ${sizeMs + graceMs} ms, got ${retentionMs} ms`,
    )
  }
}
