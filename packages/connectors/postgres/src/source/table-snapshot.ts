import { RetriableError } from '@naru/connect-api'
import {
  type EventSource,
  outboxOrder,
  overrideOf,
  reportUnusedOverrides,
  type SnapshotTable,
  widenRows,
} from '@naru/relational'
import pg from 'pg'
import { streamRows } from '../query-stream.ts'
import type { Catalog } from './catalog.ts'
import { eventSource } from './event-source.ts'
import type { SourceContext } from './source-config.ts'
import { readFacts } from './table-facts.ts'
import { type ListedTable, qualifiedName, quoteTable, type TableName } from './table-list.ts'

/** Describes the captured tables, on a connection whose transaction shows them as of `lsn`. */
export async function snapshotTables(
  context: SourceContext,
  client: pg.Client,
  catalog: Catalog,
  lsn: bigint,
): Promise<SnapshotTable<string>[]> {
  const names = await catalog.capturedTables()
  const denied = await lockTables(client, names)
  await requireUnchanged(
    client,
    names.filter((name) => !denied.has(name)),
  )
  const tables: SnapshotTable<string>[] = []
  const read = new Set<string>()
  const oids = names.flatMap(({ oid, ancestors }) => [oid, ...ancestors.map((it) => it.oid)])
  const facts = await readFacts(client, context.config['publication.name'], oids)
  for (const listed of names) {
    const { table, name, columns } = await catalog.describeListed(listed)
    const override = overrideOf(context.config, qualifiedName(name))
    // One statement stands for all partitions of its table.
    if (override !== undefined && read.has(qualifiedName(name))) continue
    read.add(qualifiedName(name))
    const from = override ?? `${fromItem(listed)} WHERE ${listed.published?.rowfilter ?? 'true'}`
    const result = override && (await client.query(`SELECT * FROM ${override} LIMIT 0`))
    const selected = columns.filter(
      (column) =>
        table.includes(column) && (!result || result.fields.some((it) => it.name === column)),
    )
    // Sorting each partition would not sort their table.
    const order = listed.ancestors.length === 0 ? outboxOrder(context, table) : undefined
    const orderBy = order ? ` ORDER BY ${order.map(pg.escapeIdentifier)}` : ''
    const select = `SELECT ${selected.map(pg.escapeIdentifier).join(', ')} FROM ${from}${orderBy}`
    tables.push({
      table,
      facts: facts.get(name.oid),
      isSorted: order !== undefined,
      source: snapshotSource(context, name, lsn),
      async *rows() {
        if (denied.has(listed)) throw denied.get(listed)
        try {
          yield* widenRows(streamRows(context, client, select), selected, columns)
        } catch (error) {
          if (error instanceof pg.DatabaseError) await client.query('ROLLBACK TO reading')
          throw error
        }
      },
    })
  }
  // An error aborts the transaction. Returning here keeps its snapshot and its locks.
  await client.query('SAVEPOINT reading')
  reportUnusedOverrides(context, [...read])
  return tables
}

/** A table without the tables that inherit from it, which are captured on their own. */
export function fromItem(table: ListedTable): string {
  return `${table.isPartitioned ? '' : 'ONLY '}${quoteTable(table)}`
}

export function snapshotSource(
  { config, clock }: SourceContext,
  { schema, name }: TableName,
  lsn: bigint,
): EventSource {
  const source = eventSource(config, BigInt(Math.floor(clock.now())) * 1000n, null)
  return { ...source, sequence: `[null,"${lsn}"]`, lsn, schema, table: name }
}

/**
 * DDL ignores snapshots: a rewritten table would seem empty, and a column's name may no longer lead
 * to it. The locks prevent further DDL, and do not block writes.
 * Returns the errors of the tables that the user may not read, which remain unlocked.
 */
async function lockTables(
  client: pg.Client,
  names: readonly ListedTable[],
): Promise<Map<ListedTable, unknown>> {
  // Unlike LOCK, a query takes the lock for a user who may read only some of the columns.
  const selects = names.map((name) => `SELECT FROM ${fromItem(name)} LIMIT 0;`)
  try {
    await client.query(`SAVEPOINT locking; ${selects.join('')} RELEASE locking`)
    return new Map()
  } catch (cause) {
    const { code } = cause as pg.DatabaseError
    if (code === '42P01')
      throw new RetriableError('A table was dropped or renamed while the snapshot started', {
        cause,
      })
    if (code !== '42501') throw cause
    await client.query('ROLLBACK TO locking; RELEASE locking')
    if (names.length === 1) return new Map(names.map((name) => [name, cause]))
    const denied = []
    for (const name of names) denied.push(...(await lockTables(client, [name])))
    return new Map(denied)
  }
}

async function requireUnchanged(client: pg.Client, names: readonly ListedTable[]): Promise<void> {
  // The catalog's rows are read as of the snapshot, and the functions return the current state.
  const { rows } = await client.query(
    `SELECT relname FROM pg_class c WHERE oid = ANY (
       $1::oid[] || ARRAY(SELECT relid::oid FROM unnest($1::oid[]) root, pg_partition_tree(root)))
     AND (relfilenode <> pg_relation_filenode(oid) OR EXISTS (
       SELECT FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped
       AND attname::text IS DISTINCT FROM
         (pg_identify_object_as_address(c.tableoid, attrelid, attnum)).object_names[3]))`,
    [names.map(({ oid }) => oid)],
  )
  if (rows.length > 0)
    throw new RetriableError(`Table ${rows[0].relname} was altered while the snapshot started`)
}
