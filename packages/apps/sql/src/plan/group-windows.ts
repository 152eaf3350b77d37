/** The older form of standard windows: `GROUP BY k, TUMBLE(time, size)`, with `TUMBLE_START`. */
import { check } from '../analyzer/checker.ts'
import { Scope } from '../analyzer/scope.ts'
import { SqlError } from '../errors.ts'
import type { Expression, FunctionCall, Query, SelectItem } from '../parser/ast.ts'
import { formatExpression, rewrite } from '../parser/expressions.ts'
import { isWindowFunction, windowFunctionOf } from '../parser/window-functions.ts'
import { planWhere } from './clauses.ts'
import type { FromClause } from './from-clause.ts'
import type { Planning } from './planning.ts'
import { resolveSelectReferences } from './select-references.ts'
import { boundColumns, windowStep } from './window-functions.ts'

/** Rewrites such a query to group by the bounds that a window function after WHERE adds. */
export function withGroupWindow(
  query: Query,
  from: FromClause,
  planning: Planning,
): { query: Query; from: FromClause } {
  const isWindow = (key: Expression): key is FunctionCall =>
    key.kind === 'call' && isWindowFunction(key.name) && !planning.functions.has(key.name)
  const [call, second] = query.groupBy.filter(isWindow)
  if (call === undefined) return { query, from }
  const { name, at, operands } = call
  if (second !== undefined || query.window !== undefined)
    throw new SqlError('INVALID_WINDOW', 'A query can have only one window', { at })
  const options = { ...planning, scope: from.scope }
  const input = query.where ? planWhere(from.step, query.where, options) : from.step
  const { groupBy } = resolveSelectReferences(query, from.scope, planning.functions)
  const keys = groupBy.filter((key) => !isWindow(key))
  const [time, ...intervals] = operands
  const windows = windowFunctionOf(name, time, intervals, name === 'SESSION' ? keys : [], at)
  const step = windowStep(input, windows, (it) => check(it, options), planning)
  // Each bound is a column that is named by the text of its call.
  const calls = ['START', 'END', 'ROWTIME'].map((part) => ({ ...call, name: `${name}_${part}` }))
  const names = calls.map(formatExpression)
  const bound = (node: Expression): Expression | undefined => {
    if (node.kind !== 'call' || !calls.some((it) => it.name === node.name)) return undefined
    const text = formatExpression(node)
    if (names.includes(text))
      return { kind: 'column', source: undefined, name: text, operands: [], at: node.at }
    const message = `${node.name} requires the arguments of ${formatExpression(call)}`
    throw new SqlError('INVALID_WINDOW', message, { at: node.at })
  }
  const rewritten = (item: SelectItem): SelectItem => {
    if (item.kind !== 'single') return item
    const { expression, alias } = item
    const isBound = expression.kind === 'call' && bound(expression) !== undefined
    const own = isBound ? expression.name : undefined
    return { ...item, expression: rewrite(expression, bound), alias: alias ?? own }
  }
  const columns = [...from.scope.columns, ...boundColumns(input.types.length, undefined, names)]
  return {
    query: {
      ...query,
      select: query.select.map(rewritten),
      where: undefined,
      groupBy: [...keys, ...calls.map((it) => rewrite(it, bound))],
      having: query.having && rewrite(query.having, bound),
    },
    from: { ...from, step, keys: [], scope: new Scope(columns) },
  }
}
