/**
 * Describes the columns and keys of captured tables. The replication log lacks the defaults and
 * nullability of columns, so those come from PostgreSQL's catalog. That shows the present, while
 * *the change* being decoded may be older than some DDL. For a column that a later transaction has
 * altered (`laterXid`), the task therefore prefers what it saw earlier.
 */
import { CapturedTable, type Column, unavailableValue } from '@naru/relational'
import type pg from 'pg'
import { type CatalogColumn, type CatalogTable, readCatalogTable } from './catalog-columns.ts'
import { columnDefault, initialValue } from './column-values.ts'
import { eventSourceSchema } from './event-source.ts'
import { keptTypes } from './kept-types.ts'
import type { Relation } from './pgoutput.ts'
import { columnType, dependsOnTopic, type PostgresType } from './postgres-types.ts'
import type { SourceContext } from './source-config.ts'
import {
  ancestorsExpression,
  capturedTables,
  type ListedTable,
  listTables,
  partitionTreeQuery,
  qualifiedName,
  reportFilters,
  type TableFilter,
  type TableName,
  tableFilter,
} from './table-list.ts'
import { rejectingInvalidText } from './text-encoding.ts'
import { awaitVisible, compareXids } from './visibility.ts'

/** One version of a captured table. */
export interface Description {
  /** The name in events. For a partition, it can be an ancestor's. */
  readonly name: TableName
  readonly table: CapturedTable<string>
  /** For each column, whether an old row has its value. */
  readonly isInIdentity: readonly boolean[]
  /** The first later transaction that altered a column. From there on, describe the table again. */
  readonly expiryXid: number | undefined
  /** The columns that DDL may have changed after the change. */
  readonly laterColumns: readonly string[]
  /** The positions of the primary key's columns in a row. */
  readonly keyIndexes: readonly number[]
  readonly isKeyDeferrable: boolean
  readonly isPartitioned: boolean
}

/** What a task has seen of the tables, by OID. The catalog itself has only the present. */
class SeenTables {
  readonly ancestors = new Map<number, readonly TableName[]>()
  /** The columns that the publication omitted when the tables were listed. */
  readonly unpublished = new Map<number, readonly string[]>()
  readonly columns = new Map<number, readonly CatalogColumn[]>()
  /**
   * Each column as it was first seen, by table, column number and type. A later rewrite of the
   * table erases the catalog's record of the value that ADD COLUMN gave the existing rows.
   */
  readonly origins = new Map<string, { column: CatalogColumn; isRewritten: boolean }>()
}

const typeQuery = `
  SELECT typname AS name, typtype AS kind, typtypmod AS modifier,
    CASE WHEN typtype = 'd' THEN typbasetype WHEN typoutput = 'array_out'::regproc THEN typelem END
      AS "innerOid",
    ARRAY(SELECT enumlabel::text FROM pg_enum WHERE enumtypid = $1 ORDER BY enumsortorder) AS labels
  FROM pg_type WHERE oid = $1`

const ancestorsQuery = `SELECT ${ancestorsExpression} AS ancestors FROM pg_class c WHERE c.oid = $1`

/** Describes tables as one connection sees them, in the same way for snapshots and the log. */
export class Catalog {
  readonly #context: SourceContext
  readonly #client: pg.Client
  readonly #seen: SeenTables
  readonly #filter: TableFilter
  readonly #fixedTypes = new Map<number, PostgresType>()

  constructor(context: SourceContext, client: pg.Client, seen = new SeenTables()) {
    this.#context = context
    this.#client = client
    this.#seen = seen
    this.#filter = tableFilter(context.config)
  }

  /** The catalog as another connection of the same task sees it. */
  on(client: pg.Client): Catalog {
    return new Catalog(this.#context, client, this.#seen)
  }

  async listTables(): Promise<ListedTable[]> {
    const tables = await listTables(this.#context.config, this.#client)
    for (const { oid, ancestors, columns, published } of tables) {
      this.#seen.ancestors.set(oid, ancestors)
      const omitted = columns.filter((name) => published?.attnames?.includes(name) === false)
      this.#seen.unpublished.set(oid, omitted)
    }
    return tables
  }

  async capturedTables(): Promise<ListedTable[]> {
    return capturedTables(this.#context.config, await this.listTables())
  }

  async reportFilters(): Promise<string[]> {
    return reportFilters(this.#context, await this.listTables())
  }

  /** Describes one of `capturedTables`. `columns` are those that the log has. */
  async describeListed(listed: ListedTable): Promise<Description & { columns: string[] }> {
    const current = await readCatalogTable(this.#client, listed.oid, undefined)
    const names = listed.published?.attnames
    const columns = current.columns
      .filter(({ name, isGenerated }) =>
        isGenerated && !(names && current.publishesGenerated)
          ? false
          : (names?.includes(name) ?? true),
      )
      .map((column) => ({ ...column, isKey: true }))
    const relation = { ...listed, identity: 'f', columns }
    const name = this.#filter(listed, listed.ancestors) ?? listed
    const description = await this.#describe(name, relation, current, false)
    return { ...description, columns: columns.map((column) => column.name) }
  }

  /**
   * Describes a table for a change of transaction `xid`. Undefined if it is not captured.
   * `lastKeyOf` returns the primary key of the table's previous events.
   */
  async describeLogged(
    relation: Relation,
    xid: number,
    lastKeyOf: (name: string) => Promise<readonly string[] | undefined>,
  ): Promise<Description | undefined> {
    const name = this.#filter(relation, await this.#ancestorsOf(relation))
    if (name === undefined) return undefined
    const lastKey = await lastKeyOf(qualifiedName(name))
    await awaitVisible(this.#context, this.#client, [xid])
    const current = await readCatalogTable(this.#client, relation.oid, xid)
    return this.#describe(name, relation, current, true, lastKey)
  }

  /** Whether truncating the tables `oids` empties a partitioned table. */
  async coversPartitions(table: TableName, oids: readonly number[]): Promise<boolean> {
    const rest = `SELECT FROM pg_class
      WHERE oid IN (${partitionTreeQuery}) AND relkind <> 'p' AND oid <> ALL ($2)`
    return (await this.#client.query(rest, [table.oid, oids])).rowCount === 0
  }

  async #ancestorsOf(table: TableName): Promise<readonly TableName[]> {
    const { ancestors } = this.#seen
    const [row] = (await this.#client.query(ancestorsQuery, [table.oid])).rows
    if (row !== undefined) ancestors.set(table.oid, row.ancestors)
    const known = ancestors.get(table.oid)
    if (known !== undefined) return known
    // The dropped table may have been a partition of a captured one.
    const mayBeCaptured = ancestors.values().some((list) => list.some((it) => this.#filter(it, [])))
    if (mayBeCaptured && !this.#filter(table, [])) {
      this.#context.logger.warn('dropped-table-skipped', { table: qualifiedName(table) })
    }
    return []
  }

  /** The log has the names and types as of the change, but not the constraints and defaults. */
  async #describe(
    name: TableName,
    relation: Relation,
    current: CatalogTable,
    isLogged: boolean,
    lastKey?: readonly string[],
  ): Promise<Description> {
    const { config } = this.#context
    const facts = this.#columnsAsOfChange(relation.oid, current)
    const primaryKey = this.#keyOf(relation, current, facts, lastKey)
    const tableName = qualifiedName(name)
    const columns: Column<string>[] = []
    for (const { name, typeOid, typeModifier } of relation.columns) {
      const declared = await this.#typeOf(typeOid)
      const kept = dependsOnTopic(declared) ? await keptTypes(this.#context, tableName) : undefined
      const type = columnType(config, declared, typeModifier, {
        isKey: primaryKey.includes(name),
        hasHad: (semantic) => kept?.(name, semantic) === true,
      })
      const column = facts.find((candidate) => candidate.name === name)
      const origin = column && this.#originOf(relation.oid, column, typeOid, current.isRewritten)
      // Omit a default that may be newer than the change, since converters put it in place of
      // nulls. A key column keeps it: a key has no nulls, and another schema could change its
      // partition.
      const isDefaultKnown =
        type && column?.default && (column.laterXid === null || column.keyPosition !== null)
      const initial = type && origin && initialValue(type, typeOid, origin)
      columns.push({
        name,
        type: type && rejectingInvalidText(type),
        optional: !column?.isRequired,
        default: isDefaultKnown ? columnDefault(type, column.default) : undefined,
        initial,
        isInitialGuessed: initial !== null && origin?.column.missingValue === null,
        unavailable: type && unavailableValue(type.schema, config['unavailable.value.placeholder']),
      })
    }
    const isPartial = isLogged && relation.identity === 'f' && current.hasPartialPartitions
    const isInIdentity = relation.columns.map((column) =>
      isPartial ? primaryKey.includes(column.name) : column.isKey,
    )
    const table = new CapturedTable(this.#context, {
      name: tableName,
      columns,
      primaryKey,
      isKeyLocal: name.oid !== relation.oid && !current.isKeyInherited,
      identity: columns.filter((_, index) => isInIdentity[index]).map((column) => column.name),
      sourceSchema: eventSourceSchema,
      layout: this.#layoutOf(name, relation, current, facts),
    })
    const laterXids = current.columns.flatMap(({ laterXid }) => laterXid ?? [])
    const names = relation.columns.map((column) => column.name)
    const isLater = (logged: string) =>
      current.columns.some((it) => it.name === logged && (it.laterXid !== null || it.isChangedNow))
    return {
      name,
      table,
      isInIdentity,
      expiryXid: laterXids.sort(compareXids)[0],
      laterColumns: names.filter(isLater),
      keyIndexes: primaryKey.map((column) => names.indexOf(column)),
      isKeyDeferrable: current.isKeyDeferrable,
      isPartitioned: current.isPartitioned,
    }
  }

  #layoutOf(
    name: TableName,
    relation: Relation,
    current: CatalogTable,
    facts: readonly CatalogColumn[],
  ) {
    // Each partition numbers its columns for itself.
    const isPart = name.oid !== relation.oid
    const numberOf = (column: string) =>
      isPart ? undefined : facts.find((it) => it.name === column && it.laterXid === null)?.number
    return {
      tableId: name.oid,
      columns: relation.columns.map((it) => ({ name: it.name, number: numberOf(it.name) })),
      present: current.columns.map((column) => column.name),
      parents: this.#seen.ancestors.get(name.oid)?.map(qualifiedName),
      part: isPart ? qualifiedName(relation) : undefined,
    }
  }

  /**
   * Returns the column as it was first seen with `typeOid`, its type in the change. If the catalog
   * has only shown a later type, returns that.
   */
  #originOf(oid: number, column: CatalogColumn, typeOid: number, isRewritten: boolean) {
    const { origins } = this.#seen
    const idOf = (type: number) => `${oid}.${column.number}.${type}`
    const origin = origins.get(idOf(column.typeOid)) ?? { column, isRewritten }
    origins.set(idOf(column.typeOid), origin)
    return origins.get(idOf(typeOid)) ?? origin
  }

  /** Prefers what the task saw earlier to what a later transaction has changed or dropped. */
  #columnsAsOfChange(oid: number, current: CatalogTable): CatalogColumn[] {
    const earlier = this.#seen.columns.get(oid) ?? []
    const present = current.columns.map((column) => {
      const seen = earlier.find(({ number }) => number === column.number)
      return column.laterXid !== null && seen?.laterXid === null ? seen : column
    })
    const dropped = earlier.filter(({ number }) => !present.some((it) => it.number === number))
    const columns = [...present, ...dropped]
    this.#seen.columns.set(oid, columns)
    return columns
  }

  #keyOf(
    relation: Relation,
    current: CatalogTable,
    facts: readonly CatalogColumn[],
    lastKey: readonly string[] | undefined,
  ): readonly string[] {
    const { logger } = this.#context
    const table = qualifiedName(relation)
    const key = facts
      .filter(({ keyPosition, number }) => keyPosition !== null && isKnown(current, number))
      .sort((a, b) => Number(a.keyPosition) - Number(b.keyPosition))
    const omitted = this.#seen.unpublished.get(relation.oid) ?? []
    const unpublished = key.find(
      ({ name, isGenerated }) =>
        (isGenerated || omitted.includes(name)) && !relation.columns.some((it) => it.name === name),
    )
    if (unpublished !== undefined && !current.isKeyLater) {
      // Use no key at all, because the published part of it is not unique.
      logger.warn('key-not-published', { table, column: unpublished.name })
      return []
    }
    const names = key.flatMap((column) => loggedName(relation, current, column) ?? [])
    const logged = relation.columns.filter(({ isKey }) => isKey).map(({ name }) => name)
    const namesKey = logged.length > 0 || !current.isKeyDeferrable
    if ('di'.includes(relation.identity) && namesKey) {
      return logged.sort((a, b) => names.indexOf(a) - names.indexOf(b))
    }
    // If later DDL has dropped the table or replaced its key, use the key of its previous events.
    const isLogged = (name: string) => relation.columns.some((column) => column.name === name)
    const isLost = current.columns.length === 0 || (current.isKeyLater && names.length < key.length)
    if (isLost && lastKey?.every(isLogged)) return lastKey
    if (current.isKeyLater) logger.warn('key-newer-than-change', { table })
    return names.length === key.length ? names : []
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

/** A column that has been renamed since the change is found by its position. */
function loggedName(relation: Relation, current: CatalogTable, column: CatalogColumn) {
  if (relation.columns.some(({ name }) => name === column.name)) return column.name
  const index = current.columns.findIndex(({ number }) => number === column.number)
  const name = relation.columns[index]?.name
  const isSameShape = relation.columns.length === current.columns.length
  return isSameShape && !current.columns.some((it) => it.name === name) ? name : undefined
}

/** Whether a column still exists. Those of a dropped table all count. */
function isKnown({ columns }: CatalogTable, number: number): boolean {
  return columns.length === 0 || columns.some((column) => column.number === number)
}
