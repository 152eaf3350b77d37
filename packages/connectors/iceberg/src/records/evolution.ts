/** Decides on the schema of a new table, and on the changes that a record needs in one. */
import { isDeepStrictEqual } from 'node:util'
import { DataError } from '@naru/connect-api'
import { isStruct, type SchemaAndValue } from '@naru/data'
import { getOwn } from '@naru/data/internal'
import {
  currentSchema,
  type Requirement,
  type TableChange,
  type TableMetadata,
  type Update,
} from '../spec/metadata.ts'
import {
  childrenOf,
  type Field,
  hasSameColumns,
  parsePrimitive,
  type Schema,
  type StructType,
  type Type,
  withChildren,
} from '../spec/schema.ts'
import { typeOfSchema, typeOfValues, unassignedId } from './inference.ts'
import { extendMapping, type NameMatcher } from './names.ts'

export interface EvolutionOptions {
  readonly matcher: NameMatcher
  readonly forcesOptional: boolean
}

export interface Evolution {
  readonly schema: Schema
  readonly change: TableChange
}

/** Keys that are data, such as user ids, would otherwise add columns without end. */
const maxColumnId = 10_000

/** The promotions of format version 2, apart from that of a decimal's precision. */
const widerTypes: Readonly<Record<string, string>> = { int: 'long', float: 'double' }

/**
 * @param timeColumns The paths of the columns that are partitioned by time. JSON has no timestamps,
 *   so a string among them becomes one.
 * @throws DataError if the record yields no column.
 */
export function initialSchema(
  data: SchemaAndValue,
  options: EvolutionOptions,
  timeColumns: readonly string[] = [],
): Schema {
  const empty: Schema = { type: 'struct', 'schema-id': 0, fields: [] }
  const { schema } = assignIds(new SchemaMerger(data, options, []).extend(empty, false), 0)
  const retype = (type: Type, path: string): Type => {
    if (type === 'string' && timeColumns.includes(path.slice(1))) return 'timestamptz'
    const children = childrenOf(type).map((f) => ({
      ...f,
      type: retype(f.type, `${path}.${f.name}`),
    }))
    return withChildren(type, children)
  }
  if (schema.fields.length > 0) return retype(schema, '') as Schema
  throw new DataError('A table cannot be created from a value that is not a struct with fields', {
    hint: 'Check value.converter, or wrap the value with HoistField.',
  })
}

/** A null invalidates only its record. An absent field fails the task, since it may be a typo. */
export function checkPartitionField({ schema, value }: SchemaAndValue, column: string): void {
  if (schema !== null) return
  let member: unknown = value
  for (const name of column.split('.'))
    if (member !== null) member = isStruct(member) ? getOwn(member, name) : undefined
  if (member !== null) return
  throw new DataError(`The partition column ${column} is null, so its type is unknown`, {
    hint: 'Create the table yourself.',
  })
}

/**
 * Adds the fields that have no column, promotes types, and makes columns optional that the record
 * or its schema lets be null or lacks. Returns undefined if there is no such change to make.
 *
 * @param base The schema to extend, which may lack columns of the current one.
 * @param finish Changes the result, once all of its columns have ids.
 */
export function evolveSchema(
  table: TableMetadata,
  data: SchemaAndValue,
  options: EvolutionOptions,
  base = currentSchema(table),
  finish = (schema: Schema) => schema,
): Evolution | undefined {
  const identifiersOf = (schema: Schema) => schema['identifier-field-ids'] ?? []
  const extended = new SchemaMerger(data, options, identifiersOf(base)).extend(base, true)
  const { schema: numbered, lastId } = hasSameColumns(extended, currentSchema(table))
    ? { schema: extended, lastId: table['last-column-id'] }
    : assignIds(extended, table['last-column-id'])
  const merged = finish(numbered)
  const isSame = (other: Schema) =>
    hasSameColumns(merged, other) &&
    isDeepStrictEqual(new Set(identifiersOf(merged)), new Set(identifiersOf(other)))
  if (isSame(currentSchema(table))) return undefined
  const requirements = schemaRequirements(table)
  // A catalog gives a schema that the table had earlier its old id, which a snapshot must name.
  const earlier = table.schemas.find(isSame)
  if (earlier !== undefined) {
    const update = { action: 'set-current-schema', 'schema-id': earlier['schema-id'] } as const
    return { schema: earlier, change: { requirements, updates: [update] } }
  }
  const id = table.schemas.reduce((max, each) => Math.max(max, each['schema-id']), 0) + 1
  const schema = { ...merged, 'schema-id': id }
  const mapping = extendMapping(table.properties, schema)
  const updates: Update[] = [
    { action: 'add-schema', schema, 'last-column-id': lastId },
    // The id -1 denotes the schema that was added last.
    { action: 'set-current-schema', 'schema-id': -1 },
  ]
  if (Object.keys(mapping).length > 0) updates.push({ action: 'set-properties', updates: mapping })
  return { schema, change: { requirements, updates } }
}

/** These hold until a writer changes the table's schema. */
export function schemaRequirements(table: TableMetadata): Requirement[] {
  return [
    { type: 'assert-table-uuid', uuid: table['table-uuid'] },
    { type: 'assert-current-schema-id', 'current-schema-id': table['current-schema-id'] },
    { type: 'assert-last-assigned-field-id', 'last-assigned-field-id': table['last-column-id'] },
  ]
}

class SchemaMerger {
  readonly #needed: Type | undefined
  readonly #isSchemaless: boolean
  readonly #matcher: NameMatcher
  readonly #identifierIds: readonly number[]

  constructor(data: SchemaAndValue, options: EvolutionOptions, identifierIds: readonly number[]) {
    const { schema, value } = data
    this.#isSchemaless = schema === null
    this.#needed =
      schema === null ? typeOfValues([value]) : typeOfSchema(schema, options.forcesOptional)
    this.#matcher = options.matcher
    this.#identifierIds = identifierIds
  }

  /** @param hasRows Whether earlier rows lack the added columns, which must then be optional. */
  extend(schema: Schema, hasRows: boolean): Schema {
    const needed = this.#needed
    if (typeof needed !== 'object' || needed.type !== 'struct') return schema
    return { ...schema, fields: this.#mergeFields(schema.fields, needed, hasRows) }
  }

  #mergeFields(columns: readonly Field[], needed: StructType, hasRows: boolean): Field[] {
    if (columns.length + needed.fields.length > 2 * maxColumnId) tooManyColumns()
    const indexOf = this.#matcher(columns)
    // A schema that lacks a field has no value for it, like one in which it is optional.
    const matched = new Set(needed.fields.map(({ name }) => indexOf(name)))
    const result = columns.map((column, index) =>
      matched.has(index) || this.#staysRequired(column) ? column : { ...column, required: false },
    )
    const addedIndexes = new Map<string, number>()
    // Two new fields that differ only in case share a column if the matcher ignores case.
    const indexOfAdded = (name: string) => {
      const index = addedIndexes.get(name.toLowerCase())
      if (index === undefined) return undefined
      return this.#matcher([result[index] as Field])(name) === undefined ? undefined : index
    }
    for (const field of needed.fields) {
      const index = indexOf(field.name) ?? indexOfAdded(field.name) ?? -1
      const column = result[index]
      if (column !== undefined) result[index] = this.#mergeField(column, field)
      else if (field.name === '' || !field.name.isWellFormed())
        throw new DataError(`The field name ${JSON.stringify(field.name)} is not a column name`)
      else {
        addedIndexes.set(field.name.toLowerCase(), result.length)
        result.push({ ...this.#newField(field), required: field.required && !hasRows })
      }
    }
    return result
  }

  /** One schemaless record cannot show that a column is meant to be optional. */
  #staysRequired(column: Field): boolean {
    const isIdentifier = ({ id, type }: Field): boolean =>
      this.#identifierIds.includes(id) || childrenOf(type).some(isIdentifier)
    return this.#isSchemaless || isIdentifier(column)
  }

  #mergeField(column: Field, needed: Field): Field {
    const staysRequired = needed.required || this.#staysRequired(column)
    const type = this.#mergeType(column.type, needed.type)
    return { ...column, type, required: column.required && staysRequired }
  }

  #mergeType(column: Type, needed: Type): Type {
    if (typeof column === 'string')
      return typeof needed === 'string' ? promote(column, needed) : column
    if (typeof needed === 'string') return column
    if (column.type === 'struct' && needed.type === 'struct')
      return { ...column, fields: this.#mergeFields(column.fields, needed, true) }
    const children = childrenOf(column)
    // The spec forbids changes to the key of a map.
    const [key, last] = [children.slice(0, -1), children.at(-1) as Field]
    if (column.type === needed.type)
      return withChildren(column, [
        ...key,
        this.#mergeField(last, childrenOf(needed).at(-1) as Field),
      ])
    if (column.type !== 'map' || needed.type !== 'struct') return column
    // JSON has no maps, so each member of an object is a value of the map.
    const value = needed.fields.reduce((merged, field) => this.#mergeField(merged, field), last)
    return withChildren(column, [...key, value])
  }

  /** A column for schemaless numbers has the wider type, since later ones may need it. */
  #newField(field: Field): Field {
    const { type } = field
    if (typeof type === 'string')
      return this.#isSchemaless ? { ...field, type: widerTypes[type] ?? type } : field
    if (type.type === 'struct')
      return { ...field, type: { ...type, fields: this.#mergeFields([], type, false) } }
    const children = childrenOf(type).map((child) => this.#newField(child))
    return { ...field, type: withChildren(type, children) }
  }
}

/** Returns `needed` if a column can be promoted to it, and otherwise the column's type. */
export function promote(column: string, needed: string): string {
  if (widerTypes[column] === needed) return needed
  const [from, to] = [parsePrimitive(column), parsePrimitive(needed)]
  const isWiderDecimal =
    from.kind === 'decimal' &&
    to.kind === 'decimal' &&
    from.scale === to.scale &&
    from.precision < to.precision
  return isWiderDecimal ? needed : column
}

/** Numbers the new fields as Iceberg does: those of a struct before their children. */
function assignIds(unnumbered: Schema, lastColumnId: number): { schema: Schema; lastId: number } {
  let lastId = lastColumnId
  const visit = (type: Type): Type => {
    const numbered = childrenOf(type).map((field) =>
      field.id === unassignedId ? { ...field, id: ++lastId } : field,
    )
    const children = numbered.map((field) => ({ ...field, type: visit(field.type) }))
    return withChildren(type, children)
  }
  const schema = visit(unnumbered) as Schema
  if (lastId > Math.max(maxColumnId, lastColumnId)) tooManyColumns()
  checkFullNames(schema)
  return { schema, lastId }
}

/** Iceberg finds columns by dotted names, and catalogs reject a schema in which two are equal. */
function checkFullNames(type: Type, prefix = '', names = new Set<string>()): void {
  for (const child of childrenOf(type)) {
    const name = prefix + child.name
    if (names.has(name))
      throw new DataError(`Two columns would have the full name ${name}`, {
        hint: 'Rename the field whose name contains a dot.',
      })
    names.add(name)
    checkFullNames(child.type, `${name}.`, names)
  }
}

function tooManyColumns(): never {
  throw new DataError(`A table may get at most ${maxColumnId} columns`, {
    hint: 'Store an object whose keys vary in a map or string column.',
  })
}
