import { simpleHeaderConverter } from '@naru/data'
import { foldName } from '@naru/data/internal'
import { exposure, visibleKey } from './hiding.ts'
import { OptionError, transformation, variants } from './plugin.ts'
import {
  fieldValue,
  nullDefaultKey,
  perSchema,
  requireStruct,
  schemaAt,
  withDefaults,
  withFields,
} from './structs.ts'

export const dropHeaders = transformation(
  'DropHeaders',
  {
    headers: { type: 'list', documentation: 'The names of the headers to remove.' },
    ...visibleKey,
  },
  ({ headers, 'naru.visible.fields': visible }) => {
    const byFolded = new Map(headers.map((name) => [foldName(name), name]))
    return (record) => {
      const kept = record.headers?.filter(({ key }) => !headers.includes(key))
      for (const { key } of kept ?? []) {
        const name = byFolded.get(foldName(key))
        if (name !== undefined && !visible.includes(key))
          throw exposure("DropHeaders' headers", [name], [key], record.topic)
      }
      return { ...record, headers: kept }
    }
  },
)

export const insertHeader = transformation(
  'InsertHeader',
  {
    header: { type: 'string', documentation: 'The name of the header to add.' },
    'value.literal': { type: 'string', documentation: 'The value of the header.' },
  },
  (config) => {
    const value = simpleHeaderConverter.deserialize('', Buffer.from(config['value.literal']))
    const header = { ...value, key: config.header }
    return (record) => ({ ...record, headers: [...(record.headers ?? []), header] })
  },
)

export const headerFrom = variants(
  'HeaderFrom',
  {
    fields: { type: 'list', documentation: 'The fields to add as headers.' },
    headers: { type: 'list', documentation: 'The names of the headers, in the same order.' },
    operation: {
      type: 'string',
      oneOf: ['move', 'copy'],
      documentation: 'Whether the fields are removed.',
    },
    ...nullDefaultKey,
  },
  (config, _, part) => {
    const { fields, headers, operation } = config
    if (fields.length !== headers.length) {
      throw new OptionError('headers', `must have ${fields.length} names, got ${headers.length}`)
    }
    const isKept = (name: string) => operation === 'copy' || !fields.includes(name)
    const remove = perSchema(config, (schema) => ({
      schema: withFields(schema, (all) => all.filter(({ name }) => isKept(name))),
      convert: (value) =>
        Object.fromEntries(Object.entries(requireStruct(value)).filter(([name]) => isKept(name))),
    }))
    return (record) => {
      const data = record[part]
      if (data.value === null) return record
      const struct = requireStruct(withDefaults(data, config))
      const added = fields.map((name, index) => ({
        key: headers[index] as string,
        schema: data.schema && schemaAt(data.schema, [name]),
        value: fieldValue(struct, name),
      }))
      return {
        ...record,
        [part]: operation === 'move' ? remove(data, record) : data,
        headers: [...(record.headers ?? []), ...added],
      }
    }
  },
)
