/**
 * Plans and runs the ALTER TABLE that gives a copy the columns and primary key that its source
 * table now has. The input is a transition to a new table version (copy-state.ts). If the sink may
 * not or cannot safely run the statement, it reports the statement for the table's *owner*, the
 * person who administers the target database.
 */
import { ConnectError, RetriableError } from '@naru/connect-api'
import { columnOf, rebuildHint, retireHint, type Transition } from './copy-state.ts'
import type { RowChange } from './row-change.ts'
import type { Policy } from './sink-config.ts'
import {
  type ColumnDefinition,
  quoteTable,
  type SinkDatabase,
  type TableDescription,
  typeClause,
} from './sink-database.ts'
import { findColumn, type SinkTables, type Table } from './sink-tables.ts'
import { requireOwnDefinition } from './stored-definition.ts'

/** One ALTER TABLE, which can be repeated until rows are written. The names are of columns. */
export interface Alteration {
  readonly dropped: readonly string[]
  readonly retyped: readonly ColumnDefinition[]
  readonly added: readonly ColumnDefinition[]
  readonly key?: readonly string[] | undefined
}

interface Context {
  readonly database: SinkDatabase
  readonly tables: Pick<SinkTables, 'definition'>
  readonly policy: Policy
}

interface Plan {
  readonly alteration: Alteration
  /** Set if the sink must leave the alteration to the table's owner. */
  readonly rejection?: ConnectError
}

/** Stands for the type of a field without a schema, which only the table's owner knows. */
const unknownType = 'TYPE'

/** Returns undefined if the table already agrees. */
export async function planAlteration(
  table: Table,
  step: Transition,
  change: RowChange,
  { database, tables, policy }: Context,
): Promise<Plan | undefined> {
  const { state } = step
  const shown = new Map([...(change.fields ?? []), ...change.key].map((it) => [it.name, it]))
  const dropped = droppedColumns(table, step)
  const kept = { ...table, columns: table.columns.filter(({ name }) => !dropped.includes(name)) }
  const added: ColumnDefinition[] = []
  for (const field of shown.values()) {
    const column = columnOf(state, field.name)
    if (column === undefined || findColumn(kept, field.name) !== undefined) continue
    const { isKey } = column
    const untyped = { name: field.name, type: unknownType, isKey }
    added.push(field.schema === null ? untyped : await tables.definition(field, isKey))
  }
  const newKey = state.key.fields.map(({ name }) => name)
  const unique = uniqueKeyOf(kept, newKey)
  const hasNewKey =
    step.oldKey !== undefined &&
    !unique?.isPrimary &&
    (unique === undefined || uniqueKeyOf(table, step.oldKey.names)?.isPrimary)
  const mayRetype = policy.evolves && !step.isShared
  const retyped: ColumnDefinition[] = []
  for (const name of step.retyped) {
    const [column, wanted, field] = [findColumn(kept, name), columnOf(state, name), shown.get(name)]
    if (column === undefined || wanted?.type == null) continue
    const type = database.columnType(wanted.type, wanted.isKey)
    if (!mayRetype && familyOf(column.type) === familyOf(type)) continue
    const initial = field?.schema
      ? (await tables.definition(field, wanted.isKey)).initial
      : undefined
    retyped.push({ name: column.name, type, isKey: wanted.isKey, initial })
  }
  const nameOf = (name: string) => findColumn(kept, name)?.name
  const addedName = (name: string) =>
    added.find((it) => it.name.toLowerCase() === name.toLowerCase())
  const key = hasNewKey ? newKey.map((it) => nameOf(it) ?? addedName(it)?.name ?? it) : undefined
  if (dropped.length + retyped.length + added.length === 0 && key === undefined) return undefined
  const alteration = { dropped, retyped, added, key }
  const hint = obstacleTo(alteration, table, step, policy)
  if (hint === undefined) return { alteration }
  const statement = statementOf(database, table, alteration, 'cast')
  const message = `${state.table} has changed, and its copy needs ${statement}`
  return { alteration, rejection: new ConnectError(message, { hint }) }
}

/** Whether the table's owner has made the alteration, possibly with types of their own choice. */
export function isApplied(table: Table, { dropped, retyped, added, key }: Alteration): boolean {
  const hasFamily = ({ name, type }: ColumnDefinition) =>
    familyOf(findColumn(table, name)?.type ?? '') === familyOf(type)
  return (
    table.columns.every(({ name }) => !dropped.includes(name)) &&
    added.every(({ name }) => findColumn(table, name) !== undefined) &&
    retyped.every(hasFamily) &&
    (key === undefined || uniqueKeyOf(table, key) !== undefined)
  )
}

/** Names match regardless of case, so another field may write to the column of a dropped one. */
function droppedColumns(table: Table, { dropped, state }: Transition): string[] {
  const isWritten = (column: string) => columnOf(state, column) !== undefined
  return dropped.flatMap((name) => {
    const column = findColumn(table, name)?.name
    return column === undefined || (column !== name && isWritten(column)) ? [] : column
  })
}

/** The remedy, if the sink must leave the alteration to the table's owner. */
function obstacleTo(alteration: Alteration, table: Table, step: Transition, policy: Policy) {
  const yourself = 'Alter the table yourself and restart the tasks'
  if (alteration.added.some(({ type }) => type === unknownType)) {
    return `${yourself}, or use a converter with schemas.`
  }
  if (!policy.evolves) return `${yourself}, or set auto.evolve=true.`
  if (step.isShared && (alteration.retyped.length > 0 || alteration.key !== undefined)) {
    return `Other source tables or topics write to it too. ${yourself}. ${retireHint}`
  }
  if (alteration.key === undefined || step.oldKey === undefined) return undefined
  if (!step.oldKey.isEmpty) return `Its rows have the old key. ${rebuildHint}`
  const isOwnKey = uniqueKeyOf(table, step.oldKey.names)?.isPrimary
  const hasSchema = step.state.key.fields.every(({ type }) => type !== null)
  return isOwnKey && hasSchema ? undefined : `${yourself}.`
}

/** Returns one alteration with the effect of two. */
export function combine(first: Alteration | undefined, second: Alteration | undefined) {
  if (first === undefined || second === undefined) return first ?? second
  const redefined = [...second.retyped, ...second.added].map(({ name }) => name)
  const isKept = ({ name }: ColumnDefinition) => ![...second.dropped, ...redefined].includes(name)
  const isNew = ({ name }: ColumnDefinition) => first.added.some((it) => it.name === name)
  return {
    dropped: [...new Set([...first.dropped, ...second.dropped])],
    retyped: [...first.retyped.filter(isKept), ...second.retyped.filter((it) => !isNew(it))],
    added: [...first.added.filter(isKept), ...second.retyped.filter(isNew), ...second.added],
    key: second.key ?? first.key,
  }
}

/**
 * Runs an alteration, and casts the values of retyped columns. If that fails and `mayDiscard` is
 * set, tries again and discards those values. Set it only if no reader would miss them.
 */
export async function alter(
  table: Table,
  alteration: Alteration,
  database: SinkDatabase,
  options: { readonly mayDiscard: boolean },
): Promise<void> {
  for (const column of [...alteration.retyped, ...alteration.added]) {
    requireOwnDefinition(database, column)
  }
  let failure: ConnectError | undefined
  const mayDiscard = alteration.retyped.length > 0 && options.mayDiscard
  for (const values of mayDiscard ? (['cast', 'discard'] as const) : (['cast'] as const)) {
    const statement = statementOf(database, table, alteration, values)
    try {
      if (statement !== undefined) await database.atomically(() => database.execute(statement))
      return
    } catch (cause) {
      if (!(cause instanceof ConnectError) || cause instanceof RetriableError) throw cause
      failure = new ConnectError(`Cannot run ${statement}: ${cause.message}`, {
        cause,
        hint: `Remove what prevents it and restart the task. ${rebuildHint}`,
      })
    }
  }
  throw failure
}

function statementOf(
  database: SinkDatabase,
  table: Table,
  { dropped, retyped, added, key }: Alteration,
  values: 'cast' | 'discard',
): string | undefined {
  const { quote } = database
  // A column to add exists already only if the statement is repeated after a crash. No row has been
  // written since, so the column can be dropped and added again.
  const removed = new Set(
    [...dropped, ...added.map(({ name }) => name)].flatMap(
      (it) => findColumn(table, it)?.name ?? [],
    ),
  )
  const oldKey = key && table.uniqueKeys.find(({ isPrimary }) => isPrimary)
  const clauses = [
    ...(oldKey ? [database.keyRemoval(oldKey)] : []),
    ...[...removed].map((name) => `DROP COLUMN ${quote(name)}`),
    ...retyped.flatMap((column) => database.retyping(column, values)),
    ...added.map((column) => `ADD COLUMN ${quote(column.name)} ${typeClause(column)}`),
    ...(key ? [`ADD PRIMARY KEY (${key.map((name) => quote(name)).join(', ')})`] : []),
  ]
  if (clauses.length === 0) return undefined
  return `ALTER TABLE ${quoteTable(database, table.name)} ${clauses.join(', ')}`
}

function uniqueKeyOf(table: TableDescription, fields: readonly string[]) {
  const names = fields.map((name) => findColumn(table, name)?.name)
  return table.uniqueKeys
    .filter(({ columns }) => columns.length === names.length)
    .filter(({ columns }) => columns.every((column) => names.includes(column)))
    .toSorted((a, b) => Number(b.isPrimary) - Number(a.isPrimary))[0]
}

const families = [
  /^(bool|tinyint\(1\))/,
  /^(\w*int(eger)?|numeric|decimal|real|double|float)\b/,
  /^(\w*char(acter)?|\w*text|enum)\b/,
  /^(bytea|\w*blob|\w*binary)\b/,
  /^(timestamp|datetime)/,
  /^time/,
  /^json/,
]

/**
 * Groups similar types, such as all numbers. Within a family, the sink can check whether a column
 * stores a value exactly (column-limits.ts), so the column need not have the source's very type.
 */
function familyOf(type: string): string {
  const name = type.toLowerCase()
  const family = families.find((pattern) => pattern.test(name))?.source ?? /^\w*/.exec(name)?.[0]
  return `${family}${name.endsWith('[]') ? '[]' : ''}`
}
