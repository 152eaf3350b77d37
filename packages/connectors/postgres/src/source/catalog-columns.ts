/** What the catalog says about a table's columns now. */
import type pg from 'pg'
import type { RelationColumn } from './pgoutput.ts'
import { partitionTreeQuery } from './table-list.ts'

export interface CatalogColumn extends Omit<RelationColumn, 'isKey'> {
  readonly number: number
  readonly isRequired: boolean
  readonly default: string | null
  /** Stored or virtual. */
  readonly isGenerated: boolean
  readonly isIdentity: boolean
  /** The column's position in the replica identity index, or else in the primary key. */
  readonly keyPosition: number | null
  /** Whether DDL has added or changed the column since the table was created. */
  readonly isAltered: boolean
  /** An array with the value that `ADD COLUMN` gave existing rows. A rewrite clears it. */
  readonly missingValue: string | null
  /** The transaction that last changed the column, if it began after the one asked about. */
  readonly laterXid: number | null
  /** Whether the transaction asked about last changed it. */
  readonly isChangedNow: boolean | null
}

export interface CatalogTable {
  readonly columns: readonly CatalogColumn[]
  readonly isRewritten: boolean
  /** A partition logs old rows by its own replica identity, even if published as its root. */
  readonly hasPartialPartitions: boolean
  /** A deferrable primary key is no replica identity. */
  readonly isKeyDeferrable: boolean
  /** Whether the key's index was created after the transaction asked about began. */
  readonly isKeyLater: boolean
  /** Whether the key is the primary key of the partitioned table above. */
  readonly isKeyInherited: boolean
  readonly isPartitioned: boolean
  /** Only PostgreSQL 18 and later can publish generated columns. */
  readonly publishesGenerated: boolean
}

/** The age of a frozen row's `xmin` has wrapped around, and can be negative. */
const isLater = (xmin: string) => `age(${xmin}) BETWEEN 0 AND age($2::text::xid) - 1`

/**
 * A system column's row is as old as the table. A default refers to no column, so `pg_get_expr` can
 * do without the table, for whose lock it would wait.
 */
const query = `
  WITH members AS (
    SELECT * FROM pg_class
    WHERE oid = ANY (ARRAY(${partitionTreeQuery}))
  ), key AS (
    SELECT (indkey::int2[])[0:indnkeyatts - 1] AS numbers, NOT indimmediate AS deferrable,
      ${isLater('xmin')} AS later,
      indisprimary AND EXISTS (SELECT FROM pg_inherits WHERE inhrelid = indexrelid) AS inherited
    FROM pg_index WHERE indrelid = $1 AND (indisreplident OR indisprimary)
    ORDER BY indisreplident DESC LIMIT 1
  ), columns AS (
    SELECT attnum AS number, attname AS name, atttypid::bigint AS "typeOid",
      atttypmod AS "typeModifier", attnotnull AS "isRequired",
      CASE WHEN attgenerated = '' THEN pg_get_expr(adbin, 0) END AS default,
      attgenerated <> '' AS "isGenerated", attidentity <> '' AS "isIdentity",
      (SELECT array_position(numbers, attnum) FROM key) AS "keyPosition",
      NOT a.xmin = (SELECT xmin FROM pg_attribute WHERE attrelid = $1 AND attnum = -1)
        AS "isAltered",
      (SELECT m.attmissingval::text FROM members JOIN pg_attribute m ON m.attrelid = members.oid
        WHERE m.attname = a.attname AND m.atthasmissing LIMIT 1) AS "missingValue",
      CASE WHEN ${isLater('d.xmin')} THEN d.xmin WHEN ${isLater('a.xmin')} THEN a.xmin
        END::text::bigint AS "laterXid",
      a.xmin = $2::text::xid AS "isChangedNow"
    FROM pg_attribute a LEFT JOIN pg_attrdef d ON adrelid = attrelid AND adnum = attnum
    WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped
  )
  SELECT (SELECT coalesce(json_agg(columns ORDER BY number), '[]') FROM columns) AS columns,
    EXISTS (SELECT FROM members WHERE relfilenode NOT IN (0, oid)) AS "isRewritten",
    EXISTS (SELECT FROM members WHERE oid <> $1 AND relkind = 'r' AND relreplident <> 'f')
      AS "hasPartialPartitions",
    EXISTS (SELECT FROM key WHERE key.deferrable) AS "isKeyDeferrable",
    EXISTS (SELECT FROM key WHERE later) AS "isKeyLater",
    EXISTS (SELECT FROM key WHERE inherited) AS "isKeyInherited",
    EXISTS (SELECT FROM members WHERE relkind = 'p') AS "isPartitioned",
    current_setting('server_version_num')::int >= 180000 AS "publishesGenerated"`

/** `xid` is the transaction of a change. A dropped table has no columns. */
export async function readCatalogTable(
  client: pg.Client,
  oid: number,
  xid: number | undefined,
): Promise<CatalogTable> {
  return (await client.query(query, [oid, xid])).rows[0]
}
