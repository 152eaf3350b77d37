/**
 * Finds tables that have rows for which the log has no events under their name, because they were
 * renamed, published or made logged only after those rows were written. Such DDL may have run
 * before the source first read the catalog, so there is no earlier reading to compare with. The
 * evidence is the `xmin` and `cmin` of catalog rows: the transaction and command that wrote them.
 * The row of a system column (`attnum = -1`) dates from the table's creation.
 */
import pg from 'pg'
import type { SourceConfig } from './source-config.ts'
import { concernsTable } from './table-facts.ts'

/**
 * RENAME and SET SCHEMA update the table's row in `pg_type`. So does OWNER TO, which is ruled out
 * by its row in `pg_shdepend`. Only changes since the slot's `catalog_xmin` can be in the unread
 * log.
 */
const renamedQuery = `
  SELECT c.oid FROM pg_class c JOIN pg_type t ON t.oid = reltype
  JOIN pg_attribute a ON attrelid = c.oid AND attnum = -1
  WHERE c.oid = ANY ($1::oid[]) AND NOT (t.xmin = a.xmin AND t.cmin = a.cmin)
    AND age(t.xmin) BETWEEN -1000000
      AND (SELECT age(catalog_xmin) FROM pg_replication_slots WHERE slot_name = $2)
    AND NOT EXISTS (SELECT FROM pg_shdepend d WHERE classid = 'pg_class'::regclass
      AND objid = c.oid AND deptype = 'o' AND d.xmin = t.xmin
      AND NOT (d.xmin = a.xmin AND d.cmin = a.cmin))`

/**
 * The tables that joined the publication within the unread log. Excludes a partition that was
 * created under an already published table, because the log has all its rows.
 */
const publishedLateQuery = `
  SELECT c.oid FROM pg_class c JOIN pg_attribute a ON attrelid = c.oid AND attnum = -1
  WHERE c.oid = ANY ($1::oid[]) AND EXISTS (
    SELECT FROM pg_publication_rel r JOIN pg_publication p ON p.oid = prpubid
    WHERE pubname = $3 AND ${concernsTable}
      AND age(r.xmin) BETWEEN -1000000
        AND (SELECT age(catalog_xmin) FROM pg_replication_slots WHERE slot_name = $2)
      AND (prrelid = c.oid OR age(a.xmin) NOT BETWEEN -1000000 AND age(r.xmin) - 1))`

/**
 * Returns the tables that may have had another name, or may not have been published, in a part of
 * the log that is yet to be read.
 */
export async function findLateArrivals(
  client: pg.Client,
  config: SourceConfig,
  oids: readonly number[],
): Promise<Set<number>> {
  if (oids.length === 0) return new Set()
  const values = [oids, config['slot.name'], config['publication.name']]
  const { rows } = await client.query(`${renamedQuery} UNION ${publishedLateQuery}`, values)
  return new Set(rows.map(({ oid }) => oid))
}

/**
 * Estimates the transaction that last rewrote a table. A rewrite updates the `pg_class` rows of the
 * table and all its indexes. Later DDL may update some again, so the oldest is the best guess.
 */
const rewriterQuery = `
  SELECT xmin::text AS xid, $1::oid::regclass::text AS name FROM pg_class
  WHERE oid = $1::oid OR oid IN (SELECT indexrelid FROM pg_index WHERE indrelid = $1::oid)
  ORDER BY age(xmin) DESC LIMIT 1`

/** The table is gone, or the user may read only some of its columns. */
const unreadableStates = ['42P01', '42601', '42501']

/**
 * Whether the last rewrite of a table may have been SET LOGGED, before which its writes were not
 * logged. ALTER TABLE inserts the rows again, whereas VACUUM FULL and CLUSTER keep their `xmin`.
 * `truncatedBy` is a transaction whose truncation the log has shown.
 */
export async function mayHaveBeenUnlogged(
  client: pg.Client,
  oid: number,
  truncatedBy: number | undefined,
): Promise<boolean> {
  const [rewriter] = (await client.query(rewriterQuery, [oid])).rows
  if (rewriter === undefined || truncatedBy === Number(rewriter.xid)) return false
  const older = `SELECT FROM (SELECT xmin FROM ONLY ${rewriter.name} LIMIT 10000) sample
    WHERE age(xmin) NOT BETWEEN -1000000 AND age($1::xid) LIMIT 1`
  try {
    return (await client.query(older, [rewriter.xid])).rowCount === 0
  } catch (error) {
    if (error instanceof pg.DatabaseError && unreadableStates.includes(error.code ?? ''))
      return false
    throw error
  }
}
