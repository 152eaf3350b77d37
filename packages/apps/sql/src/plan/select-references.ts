/**
 * References from GROUP BY and HAVING to the SELECT list. Each is resolved only where the query
 * would be invalid in ksqlDB, so that a valid one keeps its meaning.
 */
import type { Scope } from '../analyzer/scope.ts'
import { isWindowBound } from '../catalog/source.ts'
import { type FunctionRegistry, TIME_UNIT } from '../functions/definition.ts'
import type { Expression, Query } from '../parser/ast.ts'
import { descendants, mapOperands, rewrite } from '../parser/expressions.ts'

const columnNamesOf = (expression: Expression) =>
  descendants(expression).flatMap((node) => (node.kind === 'column' ? node.name : []))

/** Replaces aliases and positions with the selected expressions. */
export function resolveSelectReferences(
  { select, groupBy, having }: Query,
  scope: Scope,
  functions: FunctionRegistry,
): Pick<Query, 'groupBy' | 'having'> {
  /** A column of the input hides an alias. */
  const aliased = (node: Expression): Expression | undefined => {
    if (node.kind === 'lambda') return node
    // In `TIMESTAMPDIFF(DAY, a, b) AS day`, the first argument is not the alias.
    if (node.kind === 'call' && functions.get(node.name)?.overloads[0]?.parameters[0] === TIME_UNIT)
      return mapOperands(node, (operand, index) =>
        index > 0 ? rewrite(operand, aliased) : operand,
      )
    if (node.kind !== 'column' || node.source !== undefined) return undefined
    if (isWindowBound(node.name) || scope.named(node.name).length > 0) return undefined
    const [item, ...others] = select.filter((each) => 'alias' in each && each.alias === node.name)
    return item?.kind === 'single' && others.length === 0 ? item.expression : undefined
  }
  const grouped = new Set(groupBy.flatMap(columnNamesOf))
  /** In ksqlDB a number is a constant key, as in `SELECT COUNT(*) ... GROUP BY 1`. */
  const positioned = (key: Expression): Expression | undefined => {
    if (key.kind !== 'literal' || key.type.kind !== 'INTEGER') return undefined
    const item = select[(key.value as number) - 1]
    if (item?.kind !== 'single') return undefined
    const isAggregate = descendants(item.expression).some(
      (node) => node.kind === 'call' && functions.get(node.name)?.kind === 'aggregate',
    )
    const needsKey = (name: string) => !grouped.has(name) && !isWindowBound(name)
    return !isAggregate && columnNamesOf(item.expression).some(needsKey)
      ? item.expression
      : undefined
  }
  return {
    groupBy: groupBy.map((key) => positioned(key) ?? rewrite(key, aliased)),
    having: having && rewrite(having, aliased),
  }
}
