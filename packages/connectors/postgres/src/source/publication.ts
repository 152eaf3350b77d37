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
      AND (indisreplident OR indisprimary AND relreplident = 'd'))`

/** Must precede the slot's creation: decoding looks the publication up as of each change. */
export async function preparePublication(
  { config, logger }: SourceContext,
  client: pg.Client,
  tables: readonly ListedTable[],
): Promise<void> {
  const { 'publication.name': name, 'publication.autocreate.mode': mode } = config
  const viaRoot = config['publish.via.partition.root']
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
    const options = `publish_via_partition_root = ${viaRoot}`
    await client.query(
      `CREATE PUBLICATION "${name}" FOR ${mode === 'filtered' ? listOf(roots) : 'ALL TABLES'} WITH (${options})`,
    )
    for (const { table } of (await client.query(withoutIdentityQuery, [name])).rows) {
      logger.warn('publication-blocks-updates', { table, publication: name })
    }
    return
  }
  if (viaRoot && !existing.pubviaroot) {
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

function listOf(tables: readonly TableName[]): string {
  return `TABLE ${tables.map((table) => `ONLY ${quoteTable(table)}`).join(', ')}`
}
