/** Replaces the names of a query's WINDOW clause with what they stand for. */
import { didYouMean, type Span, SqlError } from '../errors.ts'
import type { Expression, Name, Over, RowNumber, SelectItem, WindowSpecification } from './ast.ts'
import { rewrite } from './expressions.ts'

export type WindowDefinition = Name & { readonly window: WindowSpecification }

/** A SELECT item as it is read, before the WINDOW clause that follows it. */
export type WrittenItem =
  | Exclude<SelectItem, { kind: 'rowNumber' }>
  | (Omit<RowNumber, 'partitionBy' | 'orderBy'> & { readonly window: WindowSpecification })

type Windows = ReadonlyMap<string, WindowSpecification>

/** @param window Must not extend another. */
export function overOf(call: Expression, window: WindowSpecification): Omit<Over, 'at'> {
  const { partitionBy = [], orderBy: [time, second] = [], frame, at } = window
  if (time === undefined || time.isDescending || second !== undefined) {
    const hint = 'Order by the event time. To aggregate whole groups, use GROUP BY.'
    throw new SqlError('SYNTAX', 'OVER requires ORDER BY one ascending time', { at, hint })
  }
  const { unit = 'RANGE', preceding = Infinity } = frame ?? {}
  return { kind: 'over', operands: [call, time.expression, ...partitionBy], unit, preceding }
}

/** As in standard SQL, a window can add an order and a frame to its base, but override nothing. */
function withBase(window: WindowSpecification, windows: Windows): WindowSpecification {
  if (window.base === undefined) return window
  const { name, at } = window.base
  const base = windows.get(name)
  if (base === undefined) {
    const hint = didYouMean(name, windows.keys()) ?? `End the SELECT with WINDOW ${name} AS (...).`
    throw new SqlError('INVALID_WINDOW', `Window ${name} is not defined`, { at, hint })
  }
  const { partitionBy, orderBy, frame } = window
  const overridden =
    (partitionBy && 'PARTITION BY') ??
    (orderBy && base.orderBy && 'ORDER BY') ??
    (frame && base.frame && 'frame')
  if (overridden !== undefined)
    throw new SqlError('INVALID_WINDOW', `Cannot override the ${overridden} of window ${name}`, {
      at,
    })
  return { ...base, orderBy: orderBy ?? base.orderBy, frame: frame ?? base.frame, at: window.at }
}

/** @param onRepeat Receives the expressions that each use of a name repeats. */
export function resolveWindows(
  items: readonly WrittenItem[],
  definitions: readonly WindowDefinition[],
  onRepeat: (expressions: readonly Expression[], at: Span) => void,
): SelectItem[] {
  const windows = new Map<string, WindowSpecification>()
  for (const { name, at, window } of definitions) {
    if (windows.has(name)) throw new SqlError('DUPLICATE_NAME', `Duplicate window ${name}`, { at })
    windows.set(name, withBase(window, windows))
  }
  const resolve = (written: WindowSpecification) => {
    const { partitionBy = [], orderBy = [], frame, at } = withBase(written, windows)
    if (written.base) onRepeat([...partitionBy, ...orderBy.map((key) => key.expression)], at)
    return { partitionBy, orderBy, frame, at }
  }
  const replace = (node: Expression): Expression | undefined => {
    if (node.kind !== 'namedOver') return undefined
    return { ...overOf(rewrite(node.operands[0], replace), resolve(node.window)), at: node.at }
  }
  return items.map((item) => {
    if (item.kind === 'all') return item
    if (item.kind === 'single') return { ...item, expression: rewrite(item.expression, replace) }
    if (item.kind === 'allFields') return { ...item, struct: rewrite(item.struct, replace) }
    // A frame does not affect a row number.
    const { partitionBy, orderBy } = resolve(item.window)
    return { kind: 'rowNumber', partitionBy, orderBy, alias: item.alias, at: item.at }
  })
}
