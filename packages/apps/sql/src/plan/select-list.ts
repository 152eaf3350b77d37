/** Expands `*` and names the selected columns. */
import { type CheckerOptions, check } from '../analyzer/checker.ts'
import { fieldOf } from '../analyzer/operations.ts'
import { mismatch } from '../analyzer/operators.ts'
import type { Scope, ScopeColumn } from '../analyzer/scope.ts'
import { checkUnique } from '../analyzer/type-syntax.ts'
import { describe, isSame, type Typed } from '../analyzer/typed.ts'
import {
  checkColumnCount,
  checkColumnTypes,
  isSystemColumn,
  isWindowBound,
} from '../catalog/source.ts'
import { type Span, SqlError } from '../errors.ts'
import type { Expression, SelectItem } from '../parser/ast.ts'

export interface Selected {
  readonly name: string
  readonly expression: Typed
  readonly at: Span
  /** False for the system columns and generated keys of `*`. */
  readonly isExplicit: boolean
  /** For a column that is selected without an alias, its name without the prefix of a join. */
  readonly plainName?: string | undefined
}

export interface SelectContext extends CheckerOptions {
  readonly isJoin: boolean
  readonly isSubquery: boolean
  /** Whether the rows go to a topic, whose keys contain the window. */
  readonly isPersistent: boolean
  readonly partitionBy: readonly Typed[] | undefined
  /** Stands for the result of `ROW_NUMBER`, if the query has one. */
  readonly rowNumber: Typed | undefined
}

/** Generates names such as `KSQL_COL_0` that no source column has. */
export class NameGenerator {
  readonly #taken: Set<string>

  constructor(columns: readonly { name: string }[]) {
    this.#taken = new Set(columns.map(({ name }) => name))
  }

  /** `base`, `base_1`, `base_2` and so on. */
  next(base: string, first = base): string {
    let name = first
    for (let index = 1; this.#taken.has(name); index++) name = `${base}_${index}`
    this.#taken.add(name)
    return name
  }

  nameOf(expression: Expression): string {
    if (expression.kind !== 'field') return this.next('KSQL_COL', 'KSQL_COL_0')
    return this.next(expression.name.replace(/(?<=.)_\d+$/, ''), expression.name)
  }
}

export function expandSelect(items: readonly SelectItem[], context: SelectContext): Selected[] {
  const { scope } = context
  const names = new NameGenerator(scope.columns)
  const written = Map.groupBy(items, writtenName)
  const nameOf = (expression: Expression) => {
    if (expression.kind !== 'column') return names.nameOf(expression)
    // The query around a subquery refers to `a.id` as `id`, as in standard SQL.
    const isUnique = context.isSubquery && written.get(expression.name)?.length === 1
    const isShared = !isUnique && scope.named(expression.name).length > 1
    const isOwnBound = context.isWindowed && isWindowBound(expression.name)
    return isShared && !isOwnBound ? prefixed(scope.find(expression)) : expression.name
  }
  const expand = (item: SelectItem): Selected[] => {
    const { at } = item
    if (item.kind === 'all') return expandStar(item.source, at, context, names)
    if (item.kind === 'rowNumber') {
      const expression = context.rowNumber as Typed
      return [{ name: item.alias ?? nameOf(expression.syntax), expression, at, isExplicit: true }]
    }
    if (item.kind === 'single') {
      const expression = check(item.expression, context)
      const name = item.alias ?? nameOf(item.expression)
      return [{ name, expression, at, isExplicit: true, plainName: writtenName(item) }]
    }
    const struct = check(item.struct, context)
    if (struct.type.kind !== 'STRUCT') {
      throw mismatch(`->* requires a STRUCT, got ${describe(struct)}`, item.struct)
    }
    return struct.type.fields.map(({ name }) => {
      const expression = fieldOf(struct, { kind: 'field', name, operands: [item.struct], at })
      return { name, expression, at, isExplicit: true }
    })
  }
  const selected: Selected[] = []
  for (const item of items) checkColumnCount(selected.push(...expand(item)), item.at)
  checkColumnTypes(
    selected.map(({ expression }) => expression.type),
    items[0]?.at,
  )
  const named = context.semantics === 'standard' ? withPlainNames(selected) : selected
  checkUnique('column', named, 'Give one of them another name with AS.')
  return named
}

/** Keeps the prefix of a join only where two selected columns would have one name. */
function withPlainNames(selected: readonly Selected[]): Selected[] {
  const plainOf = ({ name, plainName = name }: Selected) => plainName
  const byName = Map.groupBy(selected, plainOf)
  return selected.map((column) =>
    byName.get(plainOf(column))?.length === 1 ? { ...column, name: plainOf(column) } : column,
  )
}

function writtenName(item: SelectItem): string | undefined {
  if (item.kind !== 'single') return undefined
  return item.alias ?? (item.expression.kind === 'column' ? item.expression.name : undefined)
}

const prefixed = ({ source, name }: ScopeColumn) =>
  source === undefined ? name : `${source}_${name}`

function expandStar(
  source: string | undefined,
  at: Span,
  context: SelectContext,
  names: NameGenerator,
): Selected[] {
  const { scope, isJoin, partitionBy } = context
  if (source !== undefined) scope.checkSource(source, at)
  const select = (column: ScopeColumn): Selected => ({
    name: isJoin ? prefixed(column) : column.name,
    plainName: column.role === 'system' ? undefined : column.name,
    expression: scope.read(column, at),
    at,
    isExplicit: column.role !== 'system',
  })
  const columns = starColumns(scope, context)
    .filter((column) => source === undefined || column.source === source)
    .map(select)
  if (partitionBy === undefined) return columns
  const isKey = ({ expression }: Selected) => partitionBy.some((key) => isSame(key, expression))
  const keys = partitionBy.flatMap((expression) => {
    const column = scope.columns.find(
      ({ index }) => expression.kind === 'slot' && index === expression.index,
    )
    if (source !== undefined && column?.source !== source) return []
    return column
      ? select(column)
      : { name: names.nameOf(expression.syntax), expression, at, isExplicit: false }
  })
  return [...keys, ...columns.filter((column) => !isKey(column))]
}

/** The columns that `*` stands for, in ksqlDB's order. */
function starColumns(scope: Scope, context: SelectContext) {
  const { isJoin, isPersistent, partitionBy, semantics } = context
  const groupOf = ({ role, name }: ScopeColumn) => {
    if (role === 'system') return isWindowBound(name) ? 'window' : 'system'
    return role === 'key' ? 'key' : 'value'
  }
  const window = isJoin || !isPersistent ? ['window'] : []
  const order =
    partitionBy === undefined
      ? ['key', ...window, 'value']
      : ['value', ...(isJoin && semantics === 'ksqldb' ? ['system'] : []), 'key', ...window]
  return [...Map.groupBy(scope.columns, ({ source }) => source).values()].flatMap((columns) =>
    order.flatMap((group) => columns.filter((column) => groupOf(column) === group)),
  )
}

export function checkUnreserved(selected: readonly Selected[]): void {
  const reserved = selected.find(({ name, isExplicit }) => isExplicit && isSystemColumn(name))
  if (reserved !== undefined) {
    const message = `${reserved.name} is reserved, so a stream or table cannot have such a column`
    const hint = 'Give the column another name with AS.'
    throw new SqlError('RESERVED_NAME', message, { at: reserved.at, hint })
  }
}
