/** Decides whether a copy equals its table, or at least has nothing that the table never had. */
import { canonical, type Kind } from './canonical.ts'
import { difference } from './difference.ts'
import type { Column } from './sql-table.ts'
import type { Row, StoredTable } from './store.ts'

/** Prints the value of a column so that equal values have the same text. */
export type Printer = (name: string, row: Row) => string

export function printerOf(columns: readonly Column[]): Printer {
  const kinds = new Map(columns.map(({ name, type }) => [name, type.kind]))
  return (name, row) => canonical(kinds.get(name) ?? 'text', row.get(name) ?? null)
}

export function isIncomplete(
  table: StoredTable | undefined,
  copy: StoredTable | undefined,
): boolean {
  return table?.columns.some((name) => !copy?.columns.includes(name)) ?? false
}

const listOf = (names: readonly string[]) => names.toSorted().join(', ')

/** Compares the names of the columns and of the key. */
export function shapeDifference(
  columns: readonly string[],
  key: readonly string[],
  copy: StoredTable,
): string | undefined {
  if (listOf(columns) !== listOf(copy.columns))
    return `the table has the columns ${listOf(columns)}, and the copy ${listOf(copy.columns)}`
  if (listOf(key) !== listOf(copy.key))
    return `the table has the key ${listOf(key)}, and the copy ${listOf(copy.key)}`
  return undefined
}

export function rowDifference(
  columns: readonly string[],
  print: Printer,
  table: readonly Row[],
  copy: readonly Row[],
): string | undefined {
  const line = (row: Row) => columns.map((name) => `${name}=${print(name, row)}`).join(' ')
  return difference(['table', table.map(line)], ['copy', copy.map(line)])
}

export interface Past {
  /** The table after each statement. */
  readonly states: readonly (StoredTable | undefined)[]
  readonly columns: readonly Column[]
  /** The first state that the copy has certainly reached, if it can have been emptied by none. */
  readonly reached: number | undefined
}

/**
 * Each value of a stopped copy must be one that its row has had in that column. A column that a
 * migration has added or changed may also be null. A row that has stayed in place must exist.
 */
export function damageOf(past: Past, copy: StoredTable | undefined): string | undefined {
  const states = past.states.map((state) => Map.groupBy(state?.rows ?? [], (row) => row.get('n')))
  const versions = Map.groupBy(past.columns, ({ name }) => name)
  const first = past.states.find((state) => state !== undefined)
  const isStable = (name: string) =>
    new Set(versions.get(name)?.map(({ type }) => type)).size === 1 &&
    past.states.every((state) => state?.columns.includes(name) ?? true)
  for (const row of copy?.rows ?? []) {
    const former = states.flatMap((rows) => rows.get(row.get('n')) ?? [])
    if (former.length === 0) return `the copy has a row with n = ${row.get('n')}`
    for (const [name, value] of row) {
      const columns = versions.get(name) ?? []
      if (columns.some(({ type, isRandom }) => isRandom || type.kind === undefined)) continue
      const equals = (text: string | null | undefined) =>
        text !== undefined && columns.some(({ type: { kind } }) => same(kind as Kind, value, text))
      if (former.some((old) => equals(old.get(name)))) continue
      if (value !== null || isStable(name))
        return `the row with n = ${row.get('n')} never had ${name} = ${value?.slice(0, 200)}`
    }
  }
  if (past.reached === undefined || first === undefined) return undefined
  const keyOf = (rows: readonly Row[] = []) => first.key.map((name) => rows[0]?.get(name)).join()
  const [start = new Map(), ...later] = states.slice(past.reached)
  for (const [n, rows] of start) {
    const hasStayed = later.every((state) => state.has(n) && keyOf(state.get(n)) === keyOf(rows))
    if (hasStayed && !copy?.rows.some((row) => row.get('n') === n))
      return `the copy has lost the row with n = ${n}`
  }
  return undefined
}

const same = (kind: Kind, a: string | null, b: string | null) =>
  canonical(kind, a) === canonical(kind, b)
