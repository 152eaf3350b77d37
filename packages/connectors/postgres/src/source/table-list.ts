/** Which tables are captured, and under which names. */
import type { TableProblem } from '@naru/connect-api'
import {
  anchored,
  isSignalTable,
  isSinkTable,
  literalNames,
  nameFilter,
  reportCapturedColumns,
  reportUnmatchedFilters,
} from '@naru/relational'
import pg from 'pg'
import type { SourceConfig, SourceContext } from './source-config.ts'

export interface TableName {
  readonly oid: number
  readonly schema: string
  readonly name: string
}

export interface ListedTable extends TableName {
  readonly isPartitioned: boolean
  /** The partitioned tables above a partition, nearest first. */
  readonly ancestors: readonly TableName[]
  readonly columns: readonly string[]
  /** Null unless the log has changes under this table's name. */
  readonly published: {
    /** Absent before PostgreSQL 15. */
    readonly attnames?: readonly string[] | null
    readonly rowfilter?: string | null
  } | null
}

/** The ancestors of the `pg_class` row `c`, as JSON. */
export const ancestorsExpression = `
  CASE WHEN NOT c.relispartition THEN '[]' ELSE (
    SELECT coalesce(json_agg(json_build_object(
      'oid', a.oid::bigint, 'schema', an.nspname, 'name', a.relname) ORDER BY depth), '[]')
    FROM pg_partition_ancestors(c.oid) WITH ORDINALITY p (relid, depth)
    JOIN pg_class a ON a.oid = p.relid AND a.oid <> c.oid
    JOIN pg_namespace an ON an.oid = a.relnamespace
  ) END`

/**
 * The OIDs of the table $1 and of its partitions at all levels. `pg_partition_tree` would wait for
 * a lock on each.
 */
export const partitionTreeQuery = `
  WITH RECURSIVE tree (oid) AS (SELECT $1::oid UNION ALL
    SELECT inhrelid FROM tree JOIN pg_inherits ON inhparent = tree.oid
    JOIN pg_class child ON child.oid = inhrelid AND child.relispartition)
  SELECT oid FROM tree`

const publishedView = `
  SELECT c.oid, to_json(t) AS published FROM pg_publication_tables t
  JOIN pg_namespace n ON nspname = schemaname
  JOIN pg_class c ON relnamespace = n.oid AND relname = tablename
  WHERE pubname = $1`

/**
 * What `pg_publication_tables` shows. Since PostgreSQL 16, that view locks every published table,
 * so a long migration of one table would stop the changes of all. This locks only a table with a
 * row filter. A table is `whole` if it is published with its schema or with all tables. Then a
 * column list and a row filter do not apply.
 */
const publishedQuery = `
  WITH p AS (SELECT *, to_jsonb(p) ->> 'pubgencols' AS generated FROM pg_publication p
    WHERE pubname = $1
  ), whole AS (SELECT c.oid FROM pg_class c, p WHERE c.oid >= 16384 AND (puballtables
    OR relnamespace IN (SELECT pnnspid FROM pg_publication_namespace WHERE pnpubid = p.oid))
  ), members AS (SELECT r.* FROM pg_publication_rel r JOIN p ON prpubid = p.oid
    WHERE prrelid NOT IN (SELECT oid FROM whole)
  ), named AS (SELECT oid FROM whole UNION ALL SELECT prrelid FROM members)
  SELECT c.oid, json_build_object(
    'attnames', (SELECT json_agg(attname ORDER BY attnum) FROM pg_attribute
      WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND coalesce(
        attnum = ANY (prattrs), attgenerated = '' OR attgenerated::text = p.generated)),
    'rowfilter', pg_get_expr(prqual, prrelid)) AS published
  FROM p, pg_class c LEFT JOIN members ON prrelid = c.oid
  WHERE (relkind = 'r' OR relkind = 'p' AND pubviaroot) AND CASE
    WHEN relispartition AND EXISTS (SELECT FROM pg_partition_ancestors(c.oid)
      WHERE relid::oid <> c.oid AND relid::oid IN (SELECT oid FROM named)) THEN NOT pubviaroot
    ELSE c.oid IN (SELECT oid FROM named) END`

/**
 * Whether to ask the server's view. Before PostgreSQL 16, that locks no table. A publication of all
 * tables that also names some has exceptions (PostgreSQL 19), whose rules are left to the server.
 */
const needsViewQuery = `
  SELECT current_setting('server_version_num')::int < 160000 OR EXISTS (
    SELECT FROM pg_publication p JOIN pg_publication_rel ON prpubid = p.oid
    WHERE pubname = $1 AND puballtables) AS "needsView"`

const tablesQuery = (publishedTables: string) => `
  WITH publication AS MATERIALIZED (${publishedTables})
  SELECT c.oid, nspname AS schema, relname AS name, relkind = 'p' AS "isPartitioned",
    ${ancestorsExpression} AS ancestors, published,
    ARRAY(SELECT attname::text FROM pg_attribute
      WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped) AS columns
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  LEFT JOIN publication ON publication.oid = c.oid
  WHERE relpersistence = 'p' AND nspname !~ '^(pg_|information_schema$)' AND relkind IN ('r', 'p')
  ORDER BY 2, 3`

export function quoteTable({ schema, name }: TableName): string {
  return `${pg.escapeIdentifier(schema)}.${pg.escapeIdentifier(name)}`
}

export const qualifiedName = ({ schema, name }: TableName) => `${schema}.${name}`

export async function listTables(config: SourceConfig, client: pg.Client): Promise<ListedTable[]> {
  const name = config['publication.name']
  const [{ needsView }] = (await client.query(needsViewQuery, [name])).rows
  return (await client.query(tablesQuery(needsView ? publishedView : publishedQuery), [name])).rows
}

export type TableFilter = (
  table: TableName,
  ancestors: readonly TableName[],
) => TableName | undefined

/**
 * Returns the table whose topic gets a table's rows, or undefined if they are not captured. That is
 * the table itself, unless it is a partition and the filters include only an ancestor.
 */
export function tableFilter(config: SourceConfig): TableFilter {
  const filterOf = (schemas: string, tables: string) => {
    const isSchema = nameFilter(schemas, config['schema.exclude.list'])
    const isTable = nameFilter(tables, config['table.exclude.list'])
    return (table: TableName) => isSchema(table.schema) && isTable(qualifiedName(table))
  }
  const isIncluded = filterOf(config['schema.include.list'], config['table.include.list'])
  const isAllowed = filterOf('', '')
  const isAllowedAncestor = nameFilter('', config['table.exclude.list'])
  return (table, ancestors) => {
    if (isSignalTable(config, qualifiedName(table))) return table
    if (isSinkTable(table.name)) return undefined
    return isAllowed(table) && ancestors.map(qualifiedName).every(isAllowedAncestor)
      ? [table, ...ancestors].find(isIncluded)
      : undefined
  }
}

/** The tables that a snapshot reads: those whose changes the log delivers. */
export function capturedTables(
  config: SourceConfig,
  tables: readonly ListedTable[],
): ListedTable[] {
  const filter = tableFilter(config)
  const isSource = ({ published, isPartitioned, ancestors }: ListedTable) => {
    if (config['snapshot.mode'] !== 'initial_only') return published !== null
    return config['publish.via.partition.root'] ? ancestors.length === 0 : !isPartitioned
  }
  return tables.filter((table) => isSource(table) && filter(table, table.ancestors))
}

/** Logs the patterns that have no effect, and returns those of `column.exclude.list`. */
export function reportFilters(context: SourceContext, tables: readonly ListedTable[]): string[] {
  const captured = capturedTables(context.config, tables)
  const direct = new Set(captured.map(({ oid }) => oid))
  const above = new Set(captured.flatMap(({ ancestors }) => ancestors.map(({ oid }) => oid)))
  const filtered = tables.map(({ oid, schema: namespace, name, columns }) => {
    return { namespace, name, columns, isCaptured: direct.has(oid) || above.has(oid) }
  })
  reportCapturedColumns(context, filtered)
  // An included table that is not published yet has a problem of its own, and is no typo.
  const filter = tableFilter(context.config)
  const included = tables
    .filter((table) => filter(table, table.ancestors))
    .flatMap((table) => table.columns.map((column) => `${qualifiedName(table)}.${column}`))
  return reportUnmatchedFilters(context, 'schema', filtered).filter((pattern) => {
    const expression = anchored(pattern)
    return !included.some((column) => expression.test(column))
  })
}

/** The tables with rows that the filters include, and whose changes the log does not deliver. */
export function unpublishedTables(
  config: SourceConfig,
  tables: readonly ListedTable[],
): ListedTable[] {
  const filter = tableFilter(config)
  const captured = new Set(capturedTables(config, tables).map(({ oid }) => oid))
  return tables.filter(
    (table) =>
      !table.isPartitioned &&
      filter(table, table.ancestors) &&
      ![table, ...table.ancestors].some(({ oid }) => captured.has(oid)),
  )
}

const unloggedQuery = `
  SELECT c.oid, nspname AS schema, relname AS name, relkind AS kind,
    ${ancestorsExpression} AS ancestors
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE relkind = 'r' AND relpersistence = 'u'
    OR relkind IN ('f', 'm', 'v') AND lower(nspname || '.' || relname) = ANY ($1)
  ORDER BY 2, 3`

/**
 * The requested tables whose changes PostgreSQL does not log, by their names in events. A view or a
 * foreign table counts only if `table.include.list` spells out its name.
 */
export async function unloggedTables(
  config: SourceConfig,
  client: pg.Client,
): Promise<Map<string, TableProblem>> {
  const filter = tableFilter(config)
  const named = literalNames(config['table.include.list'].toLowerCase())
  const problems = new Map<string, TableProblem>()
  for (const table of (await client.query(unloggedQuery, [named])).rows) {
    const target = filter(table, table.ancestors)
    if (target === undefined) continue
    const [kind, remedy] =
      table.kind === 'r'
        ? ['unlogged', `Exclude the table, or run: ALTER TABLE ${quoteTable(table)} SET LOGGED`]
        : ['a view or a foreign table', 'Remove it from table.include.list.']
    const reason = `${qualifiedName(table)} is ${kind}, so the log lacks its changes`
    problems.set(qualifiedName(target), { reason, remedy })
  }
  return problems
}
