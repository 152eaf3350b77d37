import { ConnectError } from '@naru/connect-api'
import type pg from 'pg'
import type { SourceContext } from './source-config.ts'
import { type ListedTable, quoteTable, type TableName, tableFilter } from './table-list.ts'

/** PostgreSQL rejects every UPDATE and DELETE of these tables, even if they are not captured. */
const withoutIdentityQuery = `
  SELECT schemaname || '.' || tablename AS table FROM pg_publication_tables
  JOIN pg_namespace n ON nspname = schemaname
  JOIN pg_class c ON relnamespace = n.oid AND relname = tablename
  WHERE pubname = $1 AND relkind = 'r' AND relreplident <> 'f' AND NOT EXISTS (
    SELECT FROM pg_index WHERE indrelid = c.oid AND indimmediate
      AND (indisreplident OR indisprimary AND relreplident = 'd'))
  ORDER BY 1`

const maxNamedTables = 10

/** Must precede the slot's creation: decoding looks the publication up as of each change. */
export async function preparePublication(
  context: SourceContext,
  client: pg.Client,
  tables: readonly ListedTable[],
): Promise<void> {
  const { config, logger } = context
  const { 'publication.name': name, 'publication.autocreate.mode': mode } = config
  const select = `SELECT *, ARRAY(SELECT prrelid FROM pg_publication_rel WHERE prpubid = p.oid) AS oids
    FROM pg_publication p WHERE pubname = $1`
  const [existing] = (await client.query(select, [name])).rows
  const filter = tableFilter(config)
  const included = tables.filter((table) => filter(table, table.ancestors))
  const includedOids = new Set(included.map(({ oid }) => oid))
  // A partitioned table also publishes the partitions that it gets later.
  const roots = included.filter(
    ({ ancestors }) => !ancestors.some((it) => includedOids.has(it.oid)),
  )
  if (mode === 'filtered' && roots.length === 0) {
    throw new ConnectError(`No table matches the filters, so publication ${name} would be empty`, {
      hint: 'Correct table.include.list. Its patterns match SCHEMA.TABLE.',
    })
  }
  if (existing === undefined) {
    if (mode === 'disabled') {
      const hint = 'Create it, or change publication.autocreate.mode.'
      throw new ConnectError(`Publication ${name} does not exist`, { hint })
    }
    return createPublication(context, client, mode === 'filtered' ? listOf(roots) : 'ALL TABLES')
  }
  if (config['publish.via.partition.root'] && !existing.pubviaroot) {
    throw new ConnectError(`Publication ${name} has publish_via_partition_root = false`, {
      hint: 'Remove publish.via.partition.root, or alter the publication.',
    })
  }
  const omitted = ['insert', 'update', 'delete'].filter((action) => !existing[`pub${action}`])
  if (omitted.length > 0) {
    logger.warn('operations-not-published', { publication: name, operations: omitted.join() })
  }
  if (mode === 'filtered' && !existing.puballtables) {
    // Another connector may share the publication, and would silently lose a table that is removed.
    const members = new Set(existing.oids)
    const added = roots.filter(
      (table) =>
        !table.published && ![table, ...table.ancestors].some(({ oid }) => members.has(oid)),
    )
    if (added.length > 0) await client.query(`ALTER PUBLICATION "${name}" ADD ${listOf(added)}`)
  }
}

/** A default must not make the application's writes fail, so only a configured mode may. */
async function createPublication(
  { config, logger }: SourceContext,
  client: pg.Client,
  scope: string,
): Promise<void> {
  const name = config['publication.name']
  const options = `publish_via_partition_root = ${config['publish.via.partition.root']}`
  await client.query(`BEGIN; CREATE PUBLICATION "${name}" FOR ${scope} WITH (${options})`)
  const { rows } = await client.query<{ table: string }>(withoutIdentityQuery, [name])
  const blocked = rows.map(({ table }) => table)
  if (blocked.length > 0 && config['publication.autocreate.mode'] === '') {
    await client.query('ROLLBACK')
    const others = blocked.splice(maxNamedTables).length
    const tables = blocked.join(', ') + (others > 0 ? ` and ${others} more` : '')
    throw new ConnectError(
      `Publishing all tables would make PostgreSQL reject the updates and deletes of ${tables}`,
      {
        hint: 'Give each a primary key that is not deferrable, or REPLICA IDENTITY FULL. To omit them, set table.exclude.list or table.include.list, and publication.autocreate.mode=filtered. If they get only inserts, set publication.autocreate.mode=all_tables.',
      },
    )
  }
  await client.query('COMMIT')
  for (const table of blocked)
    logger.warn('publication-blocks-updates', { table, publication: name })
}

function listOf(tables: readonly TableName[]): string {
  return `TABLE ${tables.map((table) => `ONLY ${quoteTable(table)}`).join(', ')}`
}
