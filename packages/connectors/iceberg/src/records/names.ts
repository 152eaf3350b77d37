/** Matches the fields of records with columns, and maintains a table's name mapping. */
import { ConnectError } from '@naru/connect-api'
import type { Properties } from '../spec/metadata.ts'
import { childrenOf, type Field, type Type } from '../spec/schema.ts'

/** Table spec, "Column Projection". */
interface MappedField {
  readonly 'field-id'?: number
  readonly names: readonly string[]
  readonly fields?: readonly MappedField[]
}

const mappingProperty = 'schema.name-mapping.default'

/** Returns a function that finds the index of the column that a record's field belongs to. */
export type NameMatcher = (columns: readonly Field[]) => (name: string) => number | undefined

/** A column's own name takes precedence over the other names that the name mapping gives. */
export function nameMatcher(properties: Properties, isCaseInsensitive: boolean): NameMatcher {
  const aliases = mappedNames(properties)
  return (columns) => {
    const entries = [
      ...columns.flatMap(({ id }, index) => aliases.get(id)?.map((n) => [n, index] as const) ?? []),
      ...columns.map(({ name }, index) => [name, index] as const),
    ]
    const exact = new Map(entries)
    if (!isCaseInsensitive) return (name) => exact.get(name)
    const folded = new Map(entries.map(([name, index]) => [name.toLowerCase(), index]))
    return (name) => exact.get(name) ?? folded.get(name.toLowerCase())
  }
}

/** The names that the name mapping gives each column id. */
export function mappedNames(properties: Properties): Map<number | undefined, readonly string[]> {
  const flatten = (fields: readonly MappedField[]): MappedField[] =>
    fields.flatMap((field) => [field, ...flatten(field.fields ?? [])])
  return new Map(flatten(mappingOf(properties)).map((field) => [field['field-id'], field.names]))
}

/** The properties to set so that a name mapping, if there is one, covers the added columns. */
export function extendMapping(properties: Properties, schema: Type): Properties {
  if (properties[mappingProperty] === undefined) return {}
  return { [mappingProperty]: JSON.stringify(extend(mappingOf(properties), schema)) }
}

function extend(mapped: readonly MappedField[], type: Type): MappedField[] {
  const result = [...mapped]
  for (const { id, name, type: child } of childrenOf(type)) {
    const index = result.findIndex((field) => field['field-id'] === id)
    // A name that belongs to a dropped column keeps its meaning for the files that have it.
    if (index < 0 && result.some(({ names }) => names.includes(name))) continue
    const field = result[index] ?? { 'field-id': id, names: [name] }
    const fields = extend(field.fields ?? [], child)
    result[index < 0 ? result.length : index] = fields.length > 0 ? { ...field, fields } : field
  }
  return result
}

function mappingOf(properties: Properties): readonly MappedField[] {
  try {
    return [...JSON.parse(properties[mappingProperty] ?? '[]')]
  } catch (cause) {
    throw new ConnectError(`The table property ${mappingProperty} must be a JSON array`, { cause })
  }
}
