/**
 * Finds the outboxes that were written before the publication had them. The log lacks those
 * messages, and the application may have deleted their rows, so only a table that was never written
 * is known to have lost none.
 */
import pg from 'pg'
import type { SourceContext } from './source-config.ts'

/** A vacuum can shrink a table to nothing, and a crash resets the statistics. */
const unwrittenQuery = `
  SELECT FROM pg_class c WHERE oid = $1::oid AND NOT EXISTS (
    SELECT FROM unnest(c.oid || ARRAY(SELECT relid::oid FROM pg_partition_tree(c.oid))) part
    WHERE pg_relation_size(part) > 0 OR pg_stat_get_tuples_inserted(part) > 0)`

/** The row of a system column (`attnum = -1`) dates from the table's creation. */
const bornPublishedQuery = `
  SELECT prrelid::regclass::text AS name, r.xmin::text AS xid, r.cmin::text AS command
  FROM pg_publication_rel r JOIN pg_publication p ON p.oid = prpubid
  JOIN pg_attribute a ON attrelid = prrelid AND attnum = -1
  WHERE prrelid = $1::oid AND pubname = $2 AND r.xmin = a.xmin`

/** By run of a task, the tables that it has published before their first write. */
const publishedInTime = new WeakMap<SourceContext, Set<number>>()

/** Call this right after publishing an outbox. Its first message may follow within moments. */
export async function onPublished(
  context: SourceContext,
  client: pg.Client,
  oid: number,
): Promise<void> {
  if (await isUnwritten(client, oid)) publishedInTime.getOrInsert(context, new Set()).add(oid)
}

/** Whether a table first joined the publication before its first write. */
export async function wasPublishedInTime(
  context: SourceContext,
  client: pg.Client,
  oid: number,
): Promise<boolean> {
  if (publishedInTime.get(context)?.has(oid)) return true
  const publication = context.config['publication.name']
  const [born] = (await client.query(bornPublishedQuery, [oid, publication])).rows
  if (born === undefined) return false
  // Only the migration that created and published the table can have written it in between.
  const earlier = `SELECT FROM ${born.name}
    WHERE xmin = $1::xid AND cmin::text::bigint < $2 LIMIT 1`
  try {
    return (await client.query(earlier, [born.xid, born.command])).rowCount === 0
  } catch (error) {
    if (error instanceof pg.DatabaseError && error.code === '42501') return false
    throw error
  }
}

export async function isUnwritten(client: pg.Client, oid: number): Promise<boolean> {
  return (await client.query(unwrittenQuery, [oid])).rowCount !== 0
}
