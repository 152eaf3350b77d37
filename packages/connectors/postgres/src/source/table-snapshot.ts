import { RetriableError } from '@naru/connect-api'
import { ReceiveQueue, type Row, type SnapshotTable } from '@naru/relational'
import pg from 'pg'
import { Catalog, quoteTable, type TableName } from './catalog.ts'
import { eventSource } from './event-source.ts'
import type { SourceContext } from './source-config.ts'

const asText = { getTypeParser: () => (text: string) => text }

/** Describes the captured tables, on a connection whose transaction shows them as of `lsn`. */
export async function snapshotTables(
  context: SourceContext,
  client: pg.Client,
  lsn: bigint,
): Promise<SnapshotTable<string>[]> {
  const catalog = new Catalog(context, client)
  const names = await catalog.capturedTables()
  if (names.length > 0) await preventRewrites(client, names)
  const micros = BigInt(Math.floor(context.clock.now())) * 1000n
  const source = { ...eventSource(context.config, micros, null), sequence: `[null,"${lsn}"]`, lsn }
  const tables: SnapshotTable<string>[] = []
  for (const name of names) {
    const relation = await catalog.relationOf(name)
    const columns = relation.columns.map((column) => pg.escapeIdentifier(column.name)).join(', ')
    const select = `SELECT ${columns} FROM ${name.isPartitioned ? '' : 'ONLY '}${quoteTable(name)}`
    tables.push({
      table: await catalog.tableOf(relation),
      source: { ...source, schema: name.schema, table: name.name },
      rows: () => streamRows(context, client, select),
    })
  }
  return tables
}

/** A snapshot finds a table empty if DDL has rewritten it since. The locks do not block writes. */
async function preventRewrites(client: pg.Client, names: readonly TableName[]): Promise<void> {
  await client.query(`LOCK ${names.map(quoteTable).join(', ')} IN ACCESS SHARE MODE`)
  // The column is read as of the snapshot, and the function returns the current file.
  const { rows } = await client.query(
    'SELECT relname FROM pg_class WHERE oid = ANY ($1) AND relfilenode <> pg_relation_filenode(oid)',
    [names.map(({ oid }) => oid)],
  )
  if (rows.length > 0)
    throw new RetriableError(`Table ${rows[0].relname} was rewritten while the snapshot started`)
}

function streamRows(context: SourceContext, client: pg.Client, text: string) {
  const queue = new ReceiveQueue<Row<string>>(context, client.connection.stream)
  const config = { text, rowMode: 'array', types: asText }
  const query = new pg.Query<(string | null)[]>(config)
  query.on('row', (row) =>
    queue.push(
      row,
      row.reduce((sum, value) => sum + (value?.length ?? 0), 0),
    ),
  )
  query.on('end', () => queue.end())
  query.on('error', (error) => queue.fail(error))
  client.query(query)
  return queue.batches()
}
