import { CapturedTable, type Column, nameFilter } from '@naru/relational'
import pg from 'pg'
import { columnDefault, unavailableValue } from './column-values.ts'
import { eventSourceSchema } from './event-source.ts'
import type { Relation, RelationColumn } from './pgoutput.ts'
import { columnType, type PostgresType } from './postgres-types.ts'
import type { SourceContext } from './source-config.ts'

export interface TableName {
  readonly oid: number
  readonly schema: string
  readonly name: string
}

interface CatalogColumn extends RelationColumn {
  readonly isRequired: boolean
  readonly default: string | null
  /** The column's position in the replica identity index, or else in the primary key. */
  readonly keyPosition: number | null
}

const tablesQuery = `
  SELECT c.oid, nspname AS schema, relname AS name, relkind = 'p' AS "isPartitioned"
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE relpersistence = 'p' AND nspname !~ '^(pg_|information_schema$)'
    AND CASE WHEN $1 THEN relkind IN ('r', 'p') AND NOT relispartition ELSE relkind = 'r' END
  ORDER BY 2, 3`

/** Omits generated columns, as the log does. */
const columnsQuery = `
  SELECT attname AS name, atttypid AS "typeOid", atttypmod AS "typeModifier",
    attnotnull AS "isRequired", pg_get_expr(adbin, adrelid) AS default,
    position IS NOT NULL AS "isKey", position AS "keyPosition"
  FROM pg_attribute
  LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
  LEFT JOIN (
    SELECT array_to_string(indkey[0:indnkeyatts - 1], ',') AS numbers FROM pg_index
    WHERE indrelid = $1 AND (indisreplident OR indisprimary) ORDER BY indisreplident DESC LIMIT 1
  ) key ON true,
  array_position(string_to_array(numbers, ','), attnum::text) position
  WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
  ORDER BY attnum`

const typeQuery = `
  SELECT typname AS name, typtype AS kind, typtypmod AS modifier,
    CASE WHEN typtype = 'd' THEN typbasetype WHEN typcategory = 'A' THEN typelem END AS "innerOid",
    ARRAY(SELECT enumlabel::text FROM pg_enum WHERE enumtypid = $1 ORDER BY enumsortorder) AS labels
  FROM pg_type WHERE oid = $1`

export function quoteTable({ schema, name }: TableName): string {
  return `${pg.escapeIdentifier(schema)}.${pg.escapeIdentifier(name)}`
}

/** Describes tables as one connection sees them. */
export class Catalog {
  readonly #context: SourceContext
  readonly #client: pg.Client
  readonly #fixedTypes = new Map<number, PostgresType>()
  readonly isCaptured: (table: Omit<TableName, 'oid'>) => boolean

  constructor(context: SourceContext, client: pg.Client) {
    this.#context = context
    this.#client = client
    const { config } = context
    const isSchema = nameFilter(config['schema.include.list'], config['schema.exclude.list'])
    const isTable = nameFilter(config['table.include.list'], config['table.exclude.list'])
    this.isCaptured = ({ schema, name }) => isSchema(schema) && isTable(`${schema}.${name}`)
  }

  async capturedTables(): Promise<(TableName & { isPartitioned: boolean })[]> {
    const viaRoot = this.#context.config['publish.via.partition.root']
    return (await this.#client.query(tablesQuery, [viaRoot])).rows.filter(this.isCaptured)
  }

  async relationOf(table: TableName): Promise<Relation> {
    return { ...table, hasFullIdentity: false, columns: await this.#columnsOf(table) }
  }

  /** The log has the names and types as of the change, but not the constraints and defaults. */
  async tableOf(relation: Relation): Promise<CapturedTable<string>> {
    const { config } = this.#context
    const current = new Map(
      (await this.#columnsOf(relation)).map((column) => [column.name, column]),
    )
    const columns: Column<string>[] = []
    for (const { name, typeOid, typeModifier } of relation.columns) {
      const type = columnType(config, await this.#typeOf(typeOid), typeModifier)
      const column = current.get(name)
      columns.push({
        name,
        type,
        optional: !column?.isRequired,
        default: type && column?.default ? columnDefault(type, column.default) : undefined,
        unavailable: type && unavailableValue(type.schema, config['unavailable.value.placeholder']),
      })
    }
    const positionOf = (name: string) => current.get(name)?.keyPosition ?? 0
    const primaryKey = relation.columns
      .filter(({ name, isKey }) => (relation.hasFullIdentity ? positionOf(name) > 0 : isKey))
      .map(({ name }) => name)
      .sort((a, b) => positionOf(a) - positionOf(b))
    const name = `${relation.schema}.${relation.name}`
    return new CapturedTable(this.#context, {
      name,
      columns,
      primaryKey,
      sourceSchema: eventSourceSchema,
    })
  }

  async #columnsOf({ oid }: TableName): Promise<CatalogColumn[]> {
    return (await this.#client.query(columnsQuery, [oid])).rows
  }

  async #typeOf(oid: number): Promise<PostgresType> {
    const cached = this.#fixedTypes.get(oid)
    if (cached !== undefined) return cached
    const [row] = (await this.#client.query(typeQuery, [oid])).rows
    // The type was dropped after the change. Its values are still text.
    if (row === undefined) return { name: 'text', kind: 'b', modifier: -1, labels: [] }
    const type = { ...row, inner: row.innerOid ? await this.#typeOf(row.innerOid) : undefined }
    if (type.kind === 'b' && type.inner === undefined) this.#fixedTypes.set(oid, type)
    return type
  }
}
