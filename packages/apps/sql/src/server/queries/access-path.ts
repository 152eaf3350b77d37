/**
 * Finds the part of a table that can satisfy a WHERE clause. The path may include more rows than
 * those that match, since the clause is applied to each.
 */
import { comparable } from '../../analyzer/operators.ts'
import { constant, type Typed } from '../../analyzer/typed.ts'
import { fingerprint } from '../../types/compare.ts'
import type { Row, SqlValue } from '../../types/value.ts'

/** Inclusive. An undefined bound is open. */
export interface Bounds {
  readonly from?: SqlValue | undefined
  readonly to?: SqlValue | undefined
}

type Operator = '=' | '<' | '<=' | '>' | '>='

/** The value of an expression that reads no column, otherwise undefined. */
export type Folder = (expression: Typed) => SqlValue | undefined

/** Values by position in the row. */
type Binding = ReadonlyMap<number, SqlValue>

const maxKeys = 10_000
/**
 * Limits the expansion of a WHERE clause: each side of an OR can be a product of IN lists, far
 * larger than its text.
 */
const maxAlternatives = 100_000
const flipped = { '=': '=', '<': '>', '<=': '>=', '>': '<', '>=': '<=' } as const
const unconstrained: readonly Binding[] = [new Map()]

/** `node` as `column operator value`. */
function comparisonOf(node: Typed, fold: Folder) {
  if (node.kind !== 'comparison' || !(node.operator in flipped)) return undefined
  const [left, right] = node.operands as [Typed, Typed]
  const operator = node.operator as Operator
  const [column, other] = left.kind === 'slot' ? [left, right] : [right, left]
  const value = column.kind === 'slot' ? fold(other) : undefined
  if (column.kind !== 'slot' || value === undefined) return undefined
  return { index: column.index, operator: column === left ? operator : flipped[operator], value }
}

/** As in ksqlDB, the keys of an IN list follow the stricter rules of `=`. */
function checkCandidate(key: Typed, { syntax }: Typed): void {
  if (syntax.kind === 'literal')
    comparable('IN', [key, constant(syntax.type, syntax.value, syntax)], syntax)
}

/** The distinct keys that a matching row can have, or undefined if they cannot be listed. */
export function keysOf(
  where: Typed,
  positions: readonly number[],
  fold: Folder,
): Row[] | undefined {
  const bindingsOf = (node: Typed): readonly Binding[] => {
    const [first, ...others] = node.operands
    if (node.kind === 'logical') {
      const [left, right] = node.operands.map(bindingsOf) as [Binding[], Binding[]]
      if (node.operator === 'OR')
        return left.length + right.length > maxAlternatives ? unconstrained : [...left, ...right]
      if (left.length * right.length > maxKeys) return left.length < right.length ? left : right
      return left.flatMap((a) => right.map((b) => new Map([...a, ...b])))
    }
    if (node.kind === 'in' && first?.kind === 'slot' && positions.includes(first.index)) {
      for (const candidate of others) checkCandidate(first, candidate)
      const values = others.map(fold)
      if (values.includes(undefined)) return unconstrained
      return values.map((value) => new Map([[first.index, value as SqlValue]]))
    }
    const { index = -1, operator, value = null } = comparisonOf(node, fold) ?? {}
    return operator === '=' && positions.includes(index)
      ? [new Map([[index, value]])]
      : unconstrained
  }
  const bindings = bindingsOf(where)
  if (bindings.some(({ size }) => size < positions.length)) return undefined
  const keys = bindings.map((binding) => positions.map((index) => binding.get(index) ?? null))
  return keys.length === 1
    ? keys
    : [...new Map(keys.map((key) => [fingerprint(key), key])).values()]
}

/** The most conditions that one alternative of the clause has on the column at `position`. */
export function countConditions(node: Typed, position: number): number {
  if (node.kind === 'logical') {
    const [left = 0, right = 0] = node.operands.map((operand) => countConditions(operand, position))
    return node.operator === 'AND' ? left + right : Math.max(left, right)
  }
  const isOnColumn = node.operands.some((each) => each.kind === 'slot' && each.index === position)
  return isOnColumn ? (node.kind === 'between' ? 2 : 1) : 0
}

/** Bounds that the clause implies for the column at `position`. */
export function boundsOf(node: Typed, position: number, fold: Folder): Bounds {
  const [first, second, third] = node.operands as [Typed, Typed, Typed]
  if (node.kind === 'logical' && node.operator === 'AND') {
    const [left, right] = [boundsOf(first, position, fold), boundsOf(second, position, fold)]
    return { from: left.from ?? right.from, to: left.to ?? right.to }
  }
  if (node.kind === 'between' && first.kind === 'slot' && first.index === position) {
    return { from: fold(second) ?? undefined, to: fold(third) ?? undefined }
  }
  const { index, operator = '', value } = comparisonOf(node, fold) ?? {}
  if (index !== position || value === null) return {}
  return {
    from: operator.startsWith('<') ? undefined : value,
    to: operator.startsWith('>') ? undefined : value,
  }
}
