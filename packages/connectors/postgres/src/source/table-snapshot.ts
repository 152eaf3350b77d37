import { ReceiveQueue, type Row, type SnapshotTable } from '@naru/relational'
import pg from 'pg'
import { Catalog, quoteTable } from './catalog.ts'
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
  // Writes continue, but a table rewrite must wait: the snapshot would find the table empty.
  if (names.length > 0)
    await client.query(`LOCK ${names.map(quoteTable).join(', ')} IN ACCESS SHARE MODE`)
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
