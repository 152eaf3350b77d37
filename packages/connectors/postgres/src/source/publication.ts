import { ConnectError } from '@naru/connect-api'
import type pg from 'pg'
import { quoteTable, type TableName } from './catalog.ts'
import type { SourceContext } from './source-config.ts'

/** Must precede the slot's creation: decoding looks the publication up as of each change. */
export async function preparePublication(
  { config, logger }: SourceContext,
  client: pg.Client,
  tables: readonly TableName[],
): Promise<void> {
  const { 'publication.name': name, 'publication.autocreate.mode': mode } = config
  const viaRoot = config['publish.via.partition.root']
  const [existing] = (await client.query('SELECT * FROM pg_publication WHERE pubname = $1', [name]))
    .rows
  if (mode === 'filtered' && tables.length === 0) {
    throw new ConnectError(`No table matches the filters, so publication ${name} would be empty`, {
      hint: 'Correct table.include.list. Its patterns match SCHEMA.TABLE.',
    })
  }
  if (existing === undefined) {
    if (mode === 'disabled') {
      const hint = 'Create it, or change publication.autocreate.mode.'
      throw new ConnectError(`Publication ${name} does not exist`, { hint })
    }
    const options = `publish_via_partition_root = ${viaRoot}`
    await client.query(
      `CREATE PUBLICATION "${name}" FOR ${mode === 'filtered' ? listOf(tables) : 'ALL TABLES'} WITH (${options})`,
    )
  } else if (existing.pubviaroot !== viaRoot) {
    throw new ConnectError(`Publication ${name} has publish_via_partition_root = ${!viaRoot}`, {
      hint: `Set publish.via.partition.root=${!viaRoot}, or alter the publication.`,
    })
  } else if (mode === 'filtered' && !existing.puballtables) {
    // Another connector may share the publication, and would silently lose a table that is removed.
    const added = await unpublished(client, name, tables)
    if (added.length > 0) await client.query(`ALTER PUBLICATION "${name}" ADD ${listOf(added)}`)
  }
  for (const table of await unpublished(client, name, tables)) {
    logger.warn('table-not-published', { table: quoteTable(table), publication: name })
  }
}

function listOf(tables: readonly TableName[]): string {
  return `TABLE ${tables.map((table) => `ONLY ${quoteTable(table)}`).join(', ')}`
}

async function unpublished(
  client: pg.Client,
  publication: string,
  tables: readonly TableName[],
): Promise<TableName[]> {
  const { rows } = await client.query(
    'SELECT schemaname AS schema, tablename AS name FROM pg_publication_tables WHERE pubname = $1',
    [publication],
  )
  const published = new Set(rows.map(quoteTable))
  return tables.filter((table) => !published.has(quoteTable(table)))
}
