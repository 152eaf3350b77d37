import { DataError } from '@naru/connect-api'
import { type DataSchema, Decimal, hasType, type Value } from '@naru/data'
import { timeCounts } from '@naru/data/internal'
import { castValue, isCastTarget } from './cast.ts'
import { failingClosed, hidingVariants, visibleKey } from './hiding.ts'
import { parsePath, syntaxKey } from './paths.ts'
import { editFields, type FieldEdit, nullDefaultKey, perSchema } from './structs.ts'

type Type = DataSchema['type']

export const maskField = hidingVariants(
  'MaskField',
  {
    fields: { type: 'list', documentation: 'The fields to mask.' },
    replacement: {
      type: 'string',
      default: '',
      documentation: "The value for numbers and strings. By default, each type's zero value.",
    },
    ...syntaxKey,
    ...nullDefaultKey,
    ...visibleKey,
  },
  (config, context) => {
    const { replacement } = config
    const mask = (schema: DataSchema | null, value: Value) => {
      const type = schema?.type ?? typeOf(value)
      return replacement === '' ? zeroOf(type, value) : parseReplacement(type, replacement)
    }
    const paths = config.fields.map((name) => parsePath(config, 'fields', name))
    const edits = paths.map(
      (path): FieldEdit => [
        path,
        (schema) => ({ schema, convert: (value) => mask(schema, value) }),
      ],
    )
    return failingClosed(
      { subject: "MaskField's fields", paths, visible: config['naru.visible.fields'] },
      context,
      perSchema(config, (schema) => editFields(schema, edits)),
    )
  },
)

const schemalessTypes: readonly Type[] = [
  'string',
  'boolean',
  'float64',
  'int64',
  'decimal',
  'bytes',
  'date',
  'time',
  'timestamp',
]

function typeOf(value: Value): Type {
  return schemalessTypes.find((type) => hasType[type](value)) ?? 'map'
}

function zeroOf(type: Type, value: Value): Value {
  if (type === 'struct') throw new DataError('Cannot mask a struct; name its fields instead')
  if (type === 'array' || type === 'map') return Array.isArray(value) ? [] : {}
  if (type === 'bytes') return Buffer.alloc(0)
  if (type === 'decimal') return new Decimal(0)
  if (type === 'string') return ''
  return isCastTarget(type) ? castValue(null, 0, type) : (timeCounts[type].fromCount(0) as Value)
}

function parseReplacement(type: Type, replacement: string): Value {
  if (type === 'decimal') return new Decimal(replacement)
  if (isCastTarget(type) && type !== 'boolean') return castValue(null, replacement, type)
  throw new DataError(`A replacement can mask only numbers and strings, got ${type}`)
}
