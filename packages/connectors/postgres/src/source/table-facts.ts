/**
 * Detects DDL that has changed a table's rows. PostgreSQL's logical log has no DDL, and no events
 * for the rows that it converts, attaches or drops. The source therefore stores facts about each
 * table from the catalog, and compares them with later readings (catalog-watcher.ts). A catalog
 * row's `xmin` is the transaction that last wrote it, and so reveals a change even if the row's
 * values are the same. A cheap *digest* of the catalog tells when to read the facts again.
 */
import type { TableChange } from '@naru/relational'
import type pg from 'pg'

export interface ColumnFacts {
  readonly number: number
  readonly name: string
  readonly type: number
  readonly modifier: number
  /** Changes with ALTER TYPE, even to the same type, but not with VACUUM FULL. */
  readonly revision: string
  /** `OID:XMIN` of each label, if the type is an enum. Renaming a label changes its `xmin`. */
  readonly labels?: readonly string[]
  /** Whether a label was added or renamed after its enum was created. */
  readonly hasAlteredLabels?: boolean
}

/** A table with storage: the table itself, or one of its partitions. */
export interface PartFacts {
  readonly oid: number
  /** Changes with a rewrite or a truncation. Absent if only the log has shown the part. */
  readonly file?: number
  /** Absent for the database's default. */
  readonly tablespace?: number
  /** The transaction that last changed the part. */
  readonly xid?: number
  /** The transaction that made it a partition. */
  readonly link?: string
  /** Whether it was a table of its own before that. */
  readonly isAttached?: boolean
}

export interface TableFacts {
  readonly oid: number
  /** Changes with a publication's column list or row filter, or if it adds or drops the table. */
  readonly memberships?: readonly string[]
  readonly columns: readonly ColumnFacts[]
  /** Includes the dropped ones. */
  readonly columnCount: number
  readonly key?: string
  /** The OID of the primary key's constraint, which outlasts REINDEX. */
  readonly keyOid?: number
  readonly parts: readonly PartFacts[]
  /** The columns that may have been rewritten between the first event and these facts. */
  readonly doubtful?: readonly string[]
  /** Whether the table had rows before it got its name, or before it was published. */
  readonly hasEarlierRows?: boolean
  /** The transaction whose truncation the log has shown since these facts were read. */
  readonly truncatedBy?: number
  /** The last one of each column, and of the publication. See redefinitions.ts. */
  readonly redefinitions?: readonly Redefinition[]
}

export interface Redefinition {
  /** In decimal. The DDL had been committed by then. */
  readonly lsn: string
  /** The column with a renamed label. Absent for a change of the publication. */
  readonly column?: string
}

/** Changes with any DDL on a permanent table, an enum, a publication or a role's members. */
const digestQuery = `
  SELECT concat_ws(' ',
    (SELECT sum(hashtextextended(concat_ws(' ', c.oid, c.xmin, relfilenode, n.xmin), 0))
      FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
      WHERE relpersistence = 'p' AND relkind IN ('r', 'p')),
    (SELECT sum(hashtextextended(concat_ws(' ', oid, relnamespace::regnamespace, relname), 0))
      FROM pg_class WHERE oid >= 16384 AND (relpersistence = 'u' AND relkind = 'r'
        OR relpersistence = 'p' AND relkind IN ('f', 'm', 'v'))),
    (SELECT sum(a.xmin::text::bigint) FROM pg_class c JOIN pg_attribute a ON attrelid = c.oid
      WHERE relpersistence = 'p' AND relkind IN ('r', 'p') AND c.oid >= 16384 AND attnum > 0),
    (SELECT sum(xmin::text::bigint) FROM pg_index WHERE indisprimary OR indisreplident),
    (SELECT sum(xmin::text::bigint) FROM pg_inherits),
    (SELECT sum(xmin::text::bigint) FROM pg_enum),
    (SELECT sum(xmin::text::bigint) FROM pg_auth_members),
    (SELECT sum(xmin::text::bigint) FROM pg_event_trigger),
    (SELECT sum(xmin::text::bigint) FROM pg_publication),
    (SELECT sum(objid::bigint) FROM pg_depend WHERE refclassid = 'pg_publication'::regclass),
    (SELECT sum(xmin::text::bigint) FROM pg_publication_rel)) AS digest`

/** Whether a row of `pg_publication_rel` publishes rows of the table `c`. */
export const concernsTable = `prrelid = ANY (ARRAY(
  WITH RECURSIVE below (oid) AS (SELECT c.oid UNION ALL
    SELECT inhrelid FROM below JOIN pg_inherits ON inhparent = below.oid WHERE c.relkind = 'p')
  SELECT oid FROM below UNION SELECT relid::oid FROM pg_partition_ancestors(c.oid)))`

const keyOidQuery = (table: string) =>
  `SELECT oid::bigint FROM pg_constraint WHERE conrelid = ${table} AND contype = 'p'`

/**
 * A column's `revision` is the OID of its default if it has one, because ALTER TYPE replaces the
 * default and VACUUM FULL does not. The column's own `xmin` would not do then: VACUUM FULL changes
 * it when it erases the value that ADD COLUMN stored.
 *
 * `isAttached` relies on ATTACH PARTITION updating the catalog rows of all user columns, whereas
 * the row of a system column (`attnum = -1`) stays as old as the table.
 */
const factsQuery = `
  SELECT json_strip_nulls(json_build_object(
    'oid', c.oid::bigint,
    'memberships', (SELECT json_agg(r.oid ORDER BY r.oid) FROM pg_publication_rel r
      JOIN pg_publication p ON p.oid = prpubid WHERE pubname = $2 AND ${concernsTable}),
    'columns', (SELECT coalesce(json_agg(json_build_object(
        'number', attnum, 'name', attname, 'type', atttypid::bigint, 'modifier', atttypmod,
        'revision', coalesce('d' || d.oid, a.xmin::text),
        'labels', labels, 'hasAlteredLabels', nullif(is_altered, false)) ORDER BY attnum), '[]')
      FROM pg_attribute a LEFT JOIN pg_attrdef d ON adrelid = attrelid AND adnum = attnum
      CROSS JOIN LATERAL (
        WITH RECURSIVE types (oid) AS (SELECT atttypid WHERE atttypid >= 16384
          UNION SELECT unnest(ARRAY[typelem, typbasetype]) FROM pg_type t JOIN types ON t.oid = types.oid)
        SELECT json_agg(e.oid || ':' || e.xmin ORDER BY e.oid) AS labels,
          count(DISTINCT e.xmin || ':' || e.cmin) > 1 OR bool_or(NOT e.xmin = t.xmin) AS is_altered
        FROM pg_enum e JOIN types ON enumtypid = types.oid JOIN pg_type t ON t.oid = enumtypid) enums
      WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped),
    'columnCount', relnatts,
    'key', (SELECT indkey::text FROM pg_index WHERE indrelid = c.oid
      AND (indisreplident OR indisprimary) ORDER BY indisreplident DESC LIMIT 1),
    'keyOid', (${keyOidQuery('c.oid')}),
    'parts', (WITH RECURSIVE tree (oid, link) AS (SELECT c.oid, NULL::text
        UNION ALL SELECT inhrelid, concat_ws(' ', link, i.xmin) FROM tree
        JOIN pg_inherits i ON inhparent = tree.oid WHERE c.relkind = 'p')
      SELECT coalesce(json_agg(json_build_object(
        'oid', m.oid::bigint, 'file', m.relfilenode::bigint, 'link', link,
        'tablespace', nullif(m.reltablespace::bigint, 0),
        'xid', CASE WHEN link IS NOT NULL THEN m.xmin::text::bigint END,
        'isAttached', CASE WHEN link IS NOT NULL THEN NOT EXISTS (
          SELECT FROM pg_attribute a JOIN pg_attribute s ON s.attrelid = a.attrelid AND s.attnum = -1
          WHERE a.attrelid = m.oid AND a.attnum > 0 AND a.xmin = s.xmin AND a.cmin = s.cmin
            AND a.xmin::text::bigint >= ALL (string_to_array(link, ' ')::bigint[])) END)
        ORDER BY m.oid), '[]')
      FROM tree JOIN pg_class m ON m.oid = tree.oid WHERE m.relkind = 'r'))) AS facts
  FROM pg_class c WHERE c.oid = ANY ($1::oid[])`

export async function readDigest(client: pg.Client): Promise<string> {
  return (await client.query(digestQuery)).rows[0].digest
}

/** Whether the table no longer has the primary key that it had at the time of `facts`. */
export async function hasLostKey(client: pg.Client, facts: TableFacts): Promise<boolean> {
  if (facts.keyOid === undefined) return false
  const [row] = (await client.query(keyOidQuery('$1'), [facts.oid])).rows
  return Number(row?.oid) !== facts.keyOid
}

/** By OID. A dropped table has none. */
export async function readFacts(
  client: pg.Client,
  publication: string,
  oids: readonly number[],
): Promise<Map<number, TableFacts>> {
  const { rows } = await client.query(factsQuery, [oids, publication])
  return new Map(rows.map(({ facts }) => [facts.oid, facts]))
}

/** What the log has shown between two readings of the catalog. */
export interface LoggedChanges {
  /** Whether the log omits the truncation of a partition, as with `publish_via_partition_root`. */
  readonly hidesTruncations: boolean
  /** The transaction that last truncated the whole table. */
  readonly truncatedBy: number | undefined
  /** The partitions that have no rows. */
  readonly emptyParts: ReadonlySet<number>
}

/** `text` and `varchar`. */
const textTypes = [25, 1043]

/** The partitions that may have brought rows with them. */
export function attachedParts(before: TableFacts, after: TableFacts): PartFacts[] {
  const known = new Set(before.parts.flatMap(({ oid, file }) => (file === undefined ? [] : oid)))
  return after.parts.filter(({ oid, isAttached }) => isAttached && !known.has(oid))
}

/** The parts that have other files than they had. */
export function movedParts(before: TableFacts, after: TableFacts): PartFacts[] {
  const files = new Map(before.parts.map(({ oid, file }) => [oid, file ?? oid]))
  return after.parts.filter(({ oid, file }) => file !== (files.get(oid) ?? file))
}

export function isRepublished(before: TableFacts, after: TableFacts): boolean {
  return String(before.memberships) !== String(after.memberships)
}

export function hasLostLabel(before: ColumnFacts, after: ColumnFacts): boolean {
  return before.labels?.some((label) => !after.labels?.includes(label)) ?? false
}

/** Returns what may have happened to the rows, however many statements lie between the facts. */
export function compareFacts(
  before: TableFacts,
  after: TableFacts,
  { hidesTruncations, truncatedBy, emptyParts }: LoggedChanges,
): TableChange {
  if (before.oid !== after.oid || isRepublished(before, after)) return { rows: 'replaced' }
  const parts = new Map(after.parts.map((part) => [part.oid, part]))
  const moved = movedParts(before, after)
  const isRewritten = (column: ColumnFacts) => {
    const old = before.columns.find(({ name }) => name === column.name)
    // A new name has unknown values in three cases: it is a renamed column, a rewrite has erased
    // the value that ADD COLUMN stored, or its events may have had an enum label that was since
    // renamed.
    if (old === undefined)
      return column.number <= before.columnCount || moved.length > 0 || column.hasAlteredLabels
    const isText = textTypes.includes(old.type) && textTypes.includes(column.type)
    return (
      old.number !== column.number ||
      (old.type !== column.type && !isText) ||
      (old.revision !== column.revision && moved.length > 0) ||
      hasLostLabel(old, column)
    )
  }
  const rewritten = [
    ...after.columns.filter(isRewritten).map(({ name }) => name),
    ...(before.doubtful ?? []),
  ]
  const isLost = ({ oid, file, link }: PartFacts) =>
    !parts.has(oid) || (file !== undefined && parts.get(oid)?.link !== link)
  const hasLost =
    before.parts.some(isLost) || (hidesTruncations && moved.some(({ xid }) => xid !== truncatedBy))
  const gained = attachedParts(before, after).filter(({ oid }) => !emptyParts.has(oid))
  if (hasLost) return { rewritten, rows: gained.length > 0 ? 'replaced' : 'removed' }
  const addedParts = gained.map(({ oid }) => String(oid))
  return gained.length > 0 ? { rewritten, rows: 'added', addedParts } : { rewritten }
}
