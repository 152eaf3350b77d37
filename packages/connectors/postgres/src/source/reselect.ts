/**
 * Queries the table for rows whose key has changed, where the log alone is not enough. The log
 * omits large (TOAST) values that an update leaves unchanged, and a consumer has no earlier row
 * under the new key to take them from. The queried row may be newer than the change, but the later
 * events of its key still bring consumers to the right final state.
 */
import { RetriableError } from '@naru/connect-api'
import type { Row } from '@naru/relational'
import pg from 'pg'
import { explainError } from '../errors.ts'
import { textQuery } from '../query-stream.ts'
import type { Description } from './catalog.ts'
import type { Relation } from './pgoutput.ts'

export interface RowChange {
  readonly before: Row<string> | null
  readonly after: Row<string> | null
}

/** The rows by `keyText`, with null for a key that has none. */
export type Reselected = ReadonlyMap<string, Row<string> | null>

const tableQuery = `
  SELECT CASE WHEN relkind = 'p' THEN '' ELSE 'ONLY ' END || c.oid::regclass AS "from",
    ARRAY(SELECT attname || ' ' || atttypid FROM pg_attribute
      WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped) AS columns
  FROM pg_class c WHERE c.oid = $1`

export function keyText({ keyIndexes }: Description, row: Row<string>): string {
  return JSON.stringify(keyIndexes.map((index) => row[index]))
}

function changesKey({ keyIndexes }: Description, { before, after }: RowChange): boolean {
  return before !== null && keyIndexes.some((index) => before[index] !== after?.[index])
}

/** The row that a change puts under a new key, if the log omits some of its TOAST values. */
export function incompleteRow(
  description: Description,
  op: string,
  change: RowChange,
): Row<string> | undefined {
  const { after } = change
  if (!after?.includes(undefined) || description.keyIndexes.length === 0) return undefined
  // An insert can lack values too, if a publication's row filter has made it from an update.
  return op === 'c' || changesKey(description, change) ? after : undefined
}

/**
 * Returns the old row if a change vacates a deferrable key. That key must be queried before it is
 * deleted, since another row may have taken it: `SET id = id + 1` moves 1 to 2 before 2 to 3.
 */
export function departingRow(description: Description, change: RowChange): Row<string> | undefined {
  return description.isKeyDeferrable && changesKey(description, change)
    ? (change.before as Row<string>)
    : undefined
}

/** Reads the present rows with the keys of `rows`. Undefined if DDL has made that impossible. */
export async function reselect(
  client: pg.Client,
  description: Description,
  relation: Relation,
  rows: readonly Row<string>[],
): Promise<Reselected | undefined> {
  const { table, keyIndexes } = description
  const readSource = async (): Promise<string | undefined> => {
    const [current] = (await client.query(tableQuery, [relation.oid])).rows
    const isIntact = relation.columns.every(
      ({ name, typeOid }) =>
        !table.includes(name) || current?.columns.includes(`${name} ${typeOid}`),
    )
    return isIntact ? current?.from : undefined
  }
  const from = await readSource()
  if (from === undefined) return undefined
  const names = relation.columns.map(({ name }) => pg.escapeIdentifier(name))
  const items = relation.columns.map(({ name }, at) => (table.includes(name) ? names[at] : 'NULL'))
  const selects = rows.map((row, at) => {
    const key = keyIndexes.map((index) => `${names[index]} = ${pg.escapeLiteral(row[index] ?? '')}`)
    return `SELECT ${at}, ${items} FROM ${from} WHERE ${key.join(' AND ')}`
  })
  const found = new Map<string, Row<string> | null>(
    rows.map((it) => [keyText(description, it), null]),
  )
  try {
    for (const [at, ...row] of (await client.query(textQuery(selects.join(' UNION ALL ')))).rows) {
      // Keys that are equal in the database, as 'a' and 'A' of a citext, can differ in events.
      const key = keyText(description, row)
      if (key === keyText(description, rows[Number(at)] as Row<string>)) found.set(key, row)
    }
  } catch (error) {
    const isRefused = error instanceof pg.DatabaseError
    if (!isRefused || explainError(error, '') instanceof RetriableError) throw error
    return undefined
  }
  return (await readSource()) === from ? found : undefined
}
