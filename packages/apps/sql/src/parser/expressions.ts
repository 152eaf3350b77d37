/** Traversal and printing of expressions. */
import { formatName } from '../types/sql-type.ts'
import { formatValue } from '../types/text.ts'
import type { Expression, TypeSyntax } from './ast.ts'

/** `expression` and everything in it, parents first. */
export function descendants(expression: Expression): Expression[] {
  const found: Expression[] = []
  const visit = (node: Expression) => {
    found.push(node)
    for (const operand of node.operands) visit(operand)
  }
  visit(expression)
  return found
}

/** Replaces the outermost nodes for which `replace` returns something. */
export function rewrite(
  expression: Expression,
  replace: (node: Expression) => Expression | undefined,
): Expression {
  return replace(expression) ?? mapOperands(expression, (operand) => rewrite(operand, replace))
}

export function mapOperands(
  node: Expression,
  map: (operand: Expression, index: number) => Expression,
): Expression {
  const operands: readonly Expression[] = node.operands
  return { ...node, operands: operands.map(map) } as Expression
}

/** Splits alternating items. An odd last item is left out. */
export function pairsOf<T>(items: readonly T[]): [T, T][] {
  return Array.from(
    { length: items.length >> 1 },
    (_, i) => [items[2 * i], items[2 * i + 1]] as [T, T],
  )
}

export const quoteString = (text: string) => `'${text.replaceAll("'", "''")}'`

function formatTypeSyntax(type: TypeSyntax): string {
  switch (type.kind) {
    case 'named':
      return type.parameters.length > 0 ? `${type.name}(${type.parameters.join(', ')})` : type.name
    case 'array':
      return `ARRAY<${formatTypeSyntax(type.item)}>`
    case 'map':
      return `MAP<${formatTypeSyntax(type.key)}, ${formatTypeSyntax(type.value)}>`
    case 'struct':
      return `STRUCT<${type.fields.map((f) => `${formatName(f.name)} ${formatTypeSyntax(f.type)}`).join(', ')}>`
  }
}

/** Canonical SQL text: two expressions are the same exactly if their texts are. */
export function formatExpression(node: Expression): string {
  const all = (node.operands as readonly Expression[]).map(formatExpression)
  const [a, b, c] = all
  switch (node.kind) {
    case 'literal':
      if (node.value === null) return 'NULL'
      if (typeof node.value === 'string') return quoteString(node.value)
      return node.type.kind === 'DOUBLE'
        ? (node.value as number).toExponential()
        : formatValue(node.value, node.type)
    case 'interval':
      return `INTERVAL '${node.months === 0 ? '' : `${node.months} months `}${node.millis} milliseconds'`
    case 'column':
      return (
        (node.source === undefined ? '' : `${formatName(node.source)}.`) + formatName(node.name)
      )
    case 'call':
      if (node.name === '||') return `(${a} || ${b})`
      return `${node.name}(${node.isDistinct ? 'DISTINCT ' : ''}${all.join(', ')})`
    case 'filtered':
      return `${a} FILTER (WHERE ${b})`
    case 'namedOver':
      return `${a} OVER ${node.window.base?.name}`
    case 'over': {
      const partition = c === undefined ? '' : `PARTITION BY ${all.slice(2).join(', ')} `
      const bound = node.unit === 'ROWS' ? node.preceding : `${node.preceding} MILLISECONDS`
      const frame = `${node.unit} ${node.preceding === Infinity ? 'UNBOUNDED' : bound} PRECEDING`
      return `${a} OVER (${partition}ORDER BY ${b} ${frame})`
    }
    case 'lambda':
      return `(${node.parameters.map(formatName).join(', ')}) => ${a}`
    case 'field':
      return `${a}->${formatName(node.name)}`
    case 'subscript':
      return `${a}[${b}]`
    case 'arithmetic':
    case 'comparison':
    case 'logical':
      return `(${a} ${node.operator} ${b})`
    case 'sign':
      return `${node.operator}(${a})`
    case 'not':
      return `(NOT ${a})`
    case 'isNull':
      return `(${a} IS NULL)`
    case 'like':
      return `(${a} ${node.operator} ${b}${node.escape === undefined ? '' : ` ESCAPE ${quoteString(node.escape)}`})`
    case 'between':
      return `(${a} BETWEEN ${b} AND ${c})`
    case 'in':
      return `(${a} IN (${all.slice(1).join(', ')}))`
    case 'cast':
      return `CAST(${a} AS ${formatTypeSyntax(node.type)})`
    case 'array':
      return `ARRAY[${all.join(', ')}]`
    case 'map':
      return `MAP(${pairsOf(all)
        .map((pair) => pair.join(' := '))
        .join(', ')})`
    case 'struct':
      return `STRUCT(${node.names.map((name, i) => `${formatName(name)} := ${all[i]}`).join(', ')})`
    case 'case': {
      const branches = pairsOf(all).map(([when, result]) => `WHEN ${when} THEN ${result}`)
      return `CASE ${branches.join(' ')}${all.length % 2 ? ` ELSE ${all.at(-1)}` : ''} END`
    }
  }
}
