/**
 * Finds the child rows that a cascading foreign key has changed, as they were at the binlog's
 * position. Combines an older database snapshot with the rows changed since (read-views.ts).
 */
import mysql from 'mysql2'
import { quote } from '../../connection.ts'
import { quoteTable } from '../catalog.ts'
import { selectItem } from '../select-all.ts'
import type { ForeignKey } from './foreign-keys.ts'
import { identify, isNumeric, pick, type RecentRows, type Row, sizeOf } from './recent-rows.ts'

export type Select = (sql: string) => Promise<Row[]>

/** Limits the child rows of one binlog event, because their events must all fit in one batch. */
export interface Budget {
  rows: number
  bytes: number
}

export const fullBudget = (): Budget => ({ rows: 20_000, bytes: 32 << 20 })

const valuesPerQuery = 500

function* slices<T>(items: readonly T[]): Generator<T[]> {
  for (let at = 0; at < items.length; at += valuesPerQuery)
    yield items.slice(at, at + valuesPerQuery)
}

/** Quoted numbers would compare as doubles. */
function literalsOf({ child, columns }: ForeignKey, values: Row): string[] {
  return values.map((value, at) => {
    const type = child.columns[columns[at] as number]?.type ?? ''
    const isNumber = isNumeric(type) && /^-?[\d.]+$/.test(`${value}`)
    return isNumber ? `${value}` : mysql.escape(value as string)
  })
}

const namesOf = ({ child, columns }: ForeignKey) =>
  columns.map((at) => quote(child.columns[at]?.name ?? ''))

const conditionOf = (key: ForeignKey, parents: readonly Row[], names = namesOf(key)) =>
  `(${names}) IN (${parents.map((values) => `(${literalsOf(key, values)})`)})`

/**
 * `select` reads a view that is older than the log's position, and `recent` has every row that has
 * changed since. `parents` are values of the referenced columns.
 * @throws RangeError if the rows exceed the budget.
 */
export async function findChildren(
  select: Select,
  recent: RecentRows,
  key: ForeignKey,
  parents: readonly Row[],
  budget: Budget,
): Promise<Row[]> {
  const { child } = key
  const spend = (rows: number, bytes: number) => {
    budget.rows -= rows
    budget.bytes -= bytes
    if (budget.rows < 0 || budget.bytes < 0) throw new RangeError('it changes too many rows')
  }
  const large = child.columns.filter(({ type }) => /text|blob|json|geom|line|poly|multi/.test(type))
  const lengths = large.map(({ name }) => `COALESCE(LENGTH(${quote(name)}), 0)`).join(' + ')
  let found: Row[] = []
  for (const some of slices(parents)) {
    const from = `FROM ${quoteTable(child)} WHERE ${conditionOf(key, some)} LIMIT ${budget.rows + 1}`
    const sizes = lengths === '' ? [] : await select(`SELECT ${lengths} ${from}`)
    const bytes = sizes.reduce((sum, [size]) => sum + Number(size), 0)
    spend(0, bytes)
    const rows = await select(`SELECT ${child.columns.map(selectItem)} ${from}`)
    spend(
      rows.length,
      rows.reduce((sum, row) => sum + sizeOf(row), -bytes),
    )
    found = found.concat(rows.filter((row) => !recent.has(child, row)))
  }
  const changed = await matching(select, key, parents, recent.candidates(key, parents))
  spend(changed.length, 0)
  return found.concat(changed)
}

/**
 * Returns the candidates that refer to one of `parents`. Values that are not identical are compared
 * by the server, because the column's collation may equate them, as 'a' and 'A'.
 */
async function matching(
  select: Select,
  key: ForeignKey,
  parents: readonly Row[],
  candidates: readonly Row[],
): Promise<Row[]> {
  const { child, columns } = key
  const idOf = (values: Row) => identify(child, columns, values)
  const matches = new Set(parents.map(idOf))
  const groups = Map.groupBy(candidates, (row) => idOf(pick(row, columns)))
  const doubtful = [...groups].filter(([id]) => !matches.has(id))
  const aliases = columns.map((_, at) => `c${at}`)
  // This empty first SELECT gives the union's literals the collations of the table's columns.
  const typed = `SELECT 0 AS n, ${namesOf(key).map((name, at) => `${name} AS ${aliases[at]}`)}
    FROM ${quoteTable(child)} WHERE FALSE`
  for (const some of slices(doubtful)) {
    const rows = some.map(
      ([, [row]], at) => `SELECT ${at}, ${literalsOf(key, pick(row as Row, columns))}`,
    )
    const union = [typed, ...rows].join(' UNION ALL ')
    const sql = `SELECT n FROM (${union}) u WHERE ${conditionOf(key, parents, aliases)}`
    for (const [at] of await select(sql)) matches.add(some[Number(at)]?.[0] as string)
  }
  return [...groups].flatMap(([id, rows]) => (matches.has(id) ? rows : []))
}
