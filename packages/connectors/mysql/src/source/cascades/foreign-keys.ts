/**
 * Reads the graph of the links, whose actions reach a captured table directly or through other
 * tables. The binlog omits those changes, so cascades.ts reconstructs them.
 */
import type { TableProblem } from '@naru/connect-api'
import type { CapturedTable } from '@naru/relational'
import { splitList } from '../added-columns.ts'
import { type Catalog, type Description, qualifiedName, quoteTable } from '../catalog.ts'
import type { ColumnDefinition } from '../column-definition.ts'
import { sqlModes, tokenize } from '../sql-tokens.ts'
import type { TableName } from '../statement.ts'

/** Undefined if the key only restricts. */
type Action = 'CASCADE' | 'SET NULL' | undefined

export interface DeclaredKey {
  readonly columns: readonly string[]
  readonly parent: TableName
  readonly referenced: readonly string[]
  readonly onDelete: Action
  readonly onUpdate: Action
}

/** Columns are indexes into those of their `LinkedTable`. */
export interface ForeignKey extends Pick<DeclaredKey, 'onDelete' | 'onUpdate'> {
  readonly child: LinkedTable
  readonly columns: readonly number[]
  readonly referenced: readonly number[]
}

export interface LinkedTable extends TableName {
  /** All columns if the table is a captured child, and otherwise only those that keys use. */
  readonly columns: readonly Pick<ColumnDefinition, 'name' | 'type'>[]
  readonly primaryKey: readonly number[]
  /** The keys of which it is the child. */
  readonly references: ForeignKey[]
  /** The keys of which it is the parent. */
  readonly referrers: ForeignKey[]
  /** Set for a captured child. */
  readonly capture: CapturedTable<unknown> | undefined
  /** Whether it is captured, and the binlog has its changes. */
  readonly isFollowed: boolean
  /** Why the source cannot see all changes of its rows. */
  readonly problem: TableProblem | undefined
  /** Whether the log has its deletes as updates, as for MariaDB's system-versioned tables. */
  readonly isVersioned: boolean
  /** Whether the rows that an action changes in it can be determined. */
  isSearchable: boolean
}

export interface Links {
  /** By quoted name. */
  readonly tables: ReadonlyMap<string, LinkedTable>
  /** Equal for two readings of the catalog that agree. */
  readonly signature: string
}

/** Returns the keys with an action in the result of `SHOW CREATE TABLE`. */
export function parseForeignKeys(sql: string, db: string): DeclaredKey[] {
  const body = [...tokenize(sql, sqlModes.ansiQuotes)].filter(({ depth }) => depth > 0)
  return splitList(body).flatMap((tokens) => {
    const indexOf = (key: string, from = 0) =>
      tokens.findIndex((token, at) => at >= from && token.key === key)
    const namesIn = (start: number, end: number) =>
      tokens.slice(start + 1, end).flatMap(({ name }) => name ?? [])
    const listAfter = (at: number) => namesIn(indexOf('(', at), indexOf(')', at))
    const [start, target] = [indexOf('FOREIGN'), indexOf('REFERENCES')]
    if (start < 0 || target < 0) return []
    const words = tokens.slice(target).map(({ key }) => key)
    const [onDelete, onUpdate] = ['DELETE', 'UPDATE'].map(
      (verb) => new RegExp(`ON ${verb} (CASCADE|SET NULL)`).exec(words.join(' '))?.[1] as Action,
    )
    if (onDelete === undefined && onUpdate === undefined) return []
    const [name = '', parentDb = db] = namesIn(target, indexOf('(', target)).reverse()
    const parent = { db: parentDb, name }
    return { columns: listAfter(start), parent, referenced: listAfter(target), onDelete, onUpdate }
  })
}

interface Declaration {
  readonly name: TableName
  readonly keys: readonly DeclaredKey[]
  /** Undefined for a table that is system-versioned or not logged. */
  readonly description: Description | undefined
  readonly isLogged: boolean
  readonly problem: TableProblem | undefined
}

/** Follows the keys from the captured tables upward, also through tables that are not captured. */
export async function readLinks(catalog: Catalog): Promise<Links> {
  const filter = await catalog.binlogFilter()
  const declarations = new Map<string, Declaration>()
  const queue = (await catalog.childTables()).filter((name) => catalog.isCaptured(name))
  const roots = queue.length
  for (const [at, name] of queue.entries()) {
    if (declarations.has(quoteTable(name))) continue
    const sql = await catalog.showCreate(name)
    const keys = parseForeignKeys(sql ?? '', name.db)
    if (at < roots && sql !== undefined && keys.length === 0) continue
    const found = await catalog.describe(name)
    const description = found.problem === undefined ? found : undefined
    const unlogged = filter.problemOf(name.db)
    const problem = unlogged ?? (sql === undefined ? unreadable(name) : undefined)
    declarations.set(quoteTable(name), { name, keys, description, isLogged: !unlogged, problem })
    queue.push(...keys.map(({ parent }) => parent))
  }
  return link([...declarations.values()], catalog)
}

function unreadable(table: TableName): TableProblem {
  const name = qualifiedName(table)
  return {
    reason: `The user cannot see the foreign keys of ${name}`,
    remedy: `Grant SELECT on ${name} to the connector's user.`,
  }
}

/** Types whose values in the log do not compare as they do in a foreign key. */
const inexactTypes = /^(float|double|enum|set|bit)/

function link(declarations: readonly Declaration[], catalog: Catalog): Links {
  const isSame = (a: string, b: string) => a.toLowerCase() === b.toLowerCase()
  const indexesOf = ({ columns }: Pick<LinkedTable, 'columns'>, names: readonly string[]) =>
    names.map((name) => columns.findIndex((column) => isSame(column.name, name)))
  const byParent = Map.groupBy(
    declarations.flatMap(({ keys }) => keys),
    ({ parent }) => quoteTable(parent),
  )
  const tables = new Map<string, LinkedTable>()
  const signature: unknown[] = []
  for (const { name, keys, description, isLogged, problem } of declarations) {
    const all = description?.columns ?? []
    const own = keys.flatMap(({ columns }) => columns)
    const primaryKey = keys.length > 0 ? (description?.primaryKey ?? []) : []
    const referenced = byParent.get(quoteTable(name))?.flatMap((key) => key.referenced) ?? []
    const isWhole = keys.length > 0 && description !== undefined && catalog.isCaptured(name)
    const columns = isWhole
      ? all
      : [...new Set([...primaryKey, ...own, ...referenced])].map((column) => ({
          name: column,
          type: all.find((it) => isSame(it.name, column))?.type ?? '',
        }))
    const isExact = (column: string) =>
      all.some((it) => isSame(it.name, column) && !inexactTypes.test(it.type))
    // If an action updates a column that a generated column depends on, the new row is unknown.
    const isDerived = ({ generation = '' }: ColumnDefinition) =>
      keys.some(
        (key) =>
          (key.onUpdate || key.onDelete === 'SET NULL') &&
          key.columns.some((column) => generation.includes(`\`${column}\``)),
      )
    tables.set(quoteTable(name), {
      ...name,
      columns,
      primaryKey: indexesOf({ columns }, primaryKey),
      references: [],
      referrers: [],
      capture: isWhole ? catalog.tableOf(name, description) : undefined,
      isFollowed: isLogged && catalog.isCaptured(name),
      problem,
      isVersioned: description === undefined,
      isSearchable: primaryKey.length > 0 && own.every(isExact) && !all.some(isDerived),
    })
    signature.push([name, keys, columns, primaryKey, problem])
  }
  for (const { name, keys } of declarations) {
    const child = tables.get(quoteTable(name)) as LinkedTable
    for (const { columns, referenced, onDelete, onUpdate, ...declared } of keys) {
      const parent = tables.get(quoteTable(declared.parent)) as LinkedTable
      const key = {
        child,
        columns: indexesOf(child, columns),
        referenced: indexesOf(parent, referenced),
        onDelete,
        onUpdate,
      }
      child.references.push(key)
      parent.referrers.push(key)
    }
  }
  // If the changed rows of a table cannot be determined, neither can those of its descendants.
  const unsearchable = new Set(
    tables.values().filter((table) => table.references.length > 0 && !table.isSearchable),
  )
  for (const table of unsearchable) {
    table.isSearchable = false
    for (const { child } of table.referrers) unsearchable.add(child)
  }
  return { tables, signature: JSON.stringify(signature) }
}
