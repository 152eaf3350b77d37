/** The transformations that add, remove, rename and move fields. */
import { type ConnectRecord, DataError } from '@naru/connect-api'
import { type DataSchema, type Field, isStruct, optional, Temporal, type Value } from '@naru/data'
import { memoize, setOwn } from '@naru/data/internal'
import { parsePath, syntaxKey } from './paths.ts'
import { dataVariants, OptionError, transformation } from './plugin.ts'
import {
  addField,
  nullDefaultKey,
  type Path,
  perSchema,
  requireStruct,
  requireStructSchema,
  type Struct,
  schemaAt,
  valueAt,
  withFields,
} from './structs.ts'

export const extractField = dataVariants(
  'ExtractField',
  {
    field: { type: 'string', documentation: 'The field that replaces the whole.' },
    ...syntaxKey,
    ...nullDefaultKey,
  },
  (config) => {
    const path = parsePath(config, 'field', config.field)
    return perSchema(config, (schema) => ({
      schema: schema && schemaAt(schema, path),
      convert: (value) => valueAt(value, path),
    }))
  },
)

export const hoistField = dataVariants(
  'HoistField',
  { field: { type: 'string', documentation: 'The only field of the new struct.' } },
  ({ field: name }) => {
    const hoist = memoize(
      (schema: DataSchema): DataSchema => ({ type: 'struct', fields: [{ name, schema }] }),
    )
    return ({ schema, value }) => ({ schema: schema && hoist(schema), value: { [name]: value } })
  },
)

export const valueToKey = transformation(
  'ValueToKey',
  {
    fields: { type: 'list', documentation: 'The fields of the value that make up the key.' },
    ...syntaxKey,
    ...nullDefaultKey,
  },
  (config) => {
    const paths = config.fields.map((name) => [name, parsePath(config, 'fields', name)] as const)
    const keyOf = perSchema(config, (schema) => ({
      schema: schema && {
        type: 'struct',
        fields: paths.map(([name, path]) => ({ name, schema: schemaAt(schema, path) })),
      },
      convert: (value) =>
        Object.fromEntries(paths.map(([name, path]) => [name, valueAt(value, path)])),
    }))
    return (record) => {
      if (record.value.value === null) throw new DataError('A tombstone has no fields for a key')
      return { ...record, key: keyOf(record.value, record) }
    }
  },
)

const fieldFor = (subject: string) =>
  ({
    type: 'string',
    default: '',
    documentation: `The field for ${subject}. It is optional unless the name ends with \`!\`.`,
  }) as const

export const insertField = dataVariants(
  'InsertField',
  {
    'topic.field': fieldFor('the topic'),
    'partition.field': fieldFor('the partition'),
    'offset.field': fieldFor('the offset, in a sink'),
    'timestamp.field': fieldFor("the record's timestamp"),
    'static.field': fieldFor('`static.value`'),
    'static.value': { type: 'string', default: '', documentation: 'A constant.' },
    ...nullDefaultKey,
  },
  (config, { connectorType }) => {
    if (config['offset.field'] !== '' && connectorType === 'source') {
      throw new OptionError('offset.field', 'requires a sink connector')
    }
    if (config['static.field'] !== '' && config['static.value'] === '') {
      throw new OptionError('static.value', 'is required with static.field')
    }
    const inserted = [
      insertion(config['topic.field'], { type: 'string' }, ({ topic }) => topic),
      insertion(config['partition.field'], { type: 'int32' }, ({ partition }) => partition),
      insertion(config['offset.field'], { type: 'int64' }, ({ offset }) => offset),
      insertion(config['timestamp.field'], { type: 'timestamp' }, ({ timestamp }, hasSchema) =>
        hasSchema && timestamp !== undefined
          ? Temporal.Instant.fromEpochMilliseconds(timestamp)
          : timestamp,
      ),
      insertion(config['static.field'], { type: 'string' }, () => config['static.value']),
    ].filter(({ field }) => field.name !== '')
    if (inserted.length === 0) throw new OptionError('static.field', 'or another field is required')
    return perSchema(config, (schema) => ({
      schema: withFields(schema, (fields) => [...fields, ...inserted.map(({ field }) => field)]),
      convert(value, record) {
        const struct = { ...requireStruct(value) }
        for (const { field, read } of inserted) {
          const item = read(record, schema !== null)
          if (item !== undefined || schema !== null) setOwn(struct, field.name, item ?? null)
        }
        return struct
      },
    }))
  },
)

function insertion(
  spec: string,
  schema: DataSchema,
  read: (record: ConnectRecord & { offset?: bigint }, hasSchema: boolean) => Value | undefined,
) {
  const name = spec.replace(/[!?]$/, '')
  return { field: { name, schema: spec.endsWith('!') ? schema : optional(schema) }, read }
}

export const flatten = dataVariants(
  'Flatten',
  {
    delimiter: { type: 'string', default: '.', documentation: 'Joins the names of nested fields.' },
  },
  ({ delimiter }) =>
    perSchema({ 'replace.null.with.default': false }, (schema) => {
      if (schema === null) {
        return {
          schema,
          convert: (value) => flattenObject(requireStruct(value), '', delimiter, {}),
        }
      }
      const leaves = leavesOf(requireStructSchema(schema).fields).map((path) => ({
        path,
        name: path.join(delimiter),
        schema: schemaAt(schema, path),
      }))
      const toField = ({ name, schema: leaf }: Field): Field => ({
        name,
        schema: schema.optional ? optional(leaf) : leaf,
      })
      return {
        schema: withFields(schema, () => leaves.map(toField)),
        convert: (value) =>
          Object.fromEntries(leaves.map(({ name, path }) => [name, valueAt(value, path)])),
      }
    }),
)

function leavesOf(fields: readonly Field[]): Path[] {
  return fields.flatMap(({ name, schema }) =>
    schema.type === 'struct' ? leavesOf(schema.fields).map((path) => [name, ...path]) : [[name]],
  )
}

function flattenObject(struct: Struct, prefix: string, delimiter: string, flat: Struct): Struct {
  for (const [name, item] of Object.entries(struct)) {
    if (isStruct(item)) flattenObject(item as Struct, prefix + name + delimiter, delimiter, flat)
    else addField(flat, prefix + name, item)
  }
  return flat
}

export const setSchemaMetadata = dataVariants(
  'SetSchemaMetadata',
  {
    'schema.name': { type: 'string', default: '', documentation: 'The new name of the schema.' },
    'schema.version': {
      type: 'int',
      default: '-1',
      min: -1,
      documentation: 'The new version of the schema; -1 keeps it.',
    },
    ...nullDefaultKey,
  },
  (config) => {
    const { 'schema.name': name, 'schema.version': version } = config
    if (name === '' && version < 0) throw new OptionError('schema.name', 'or a version is required')
    return perSchema(config, (schema) => {
      if (schema === null) throw new DataError('Expected a schema, got schemaless data')
      return {
        schema: {
          ...schema,
          name: name || schema.name,
          version: version < 0 ? schema.version : version,
        },
        convert: (value) => value,
      }
    })
  },
)
