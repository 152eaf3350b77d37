/** The transformations that come with Iceberg's Java sink. */
import { type ConnectRecord, DataError, type SinkRecord } from '@naru/connect-api'
import { type DataSchema, type Field, isStruct, Temporal, type Value } from '@naru/data'
import { memoize } from '@naru/data/internal'
import { type Transform, transformation } from './plugin.ts'
import {
  perSchema,
  requireStruct,
  requireStructSchema,
  schemaAt,
  valueAt,
  withFields,
} from './structs.ts'

const text = { type: 'string' } as const
const metadataFields: readonly Field[] = [
  { name: 'op', schema: text },
  { name: 'ts', schema: { type: 'timestamp' } },
  { name: 'offset', schema: { type: 'int64', optional: true } },
  { name: 'source', schema: text },
  { name: 'target', schema: text },
]

/** Java fails at a truncation, which has no row. */
const operations = new Map<Value, string>([
  ['u', 'U'],
  ['d', 'D'],
  ['t', 'T'],
])

const dmsOperations = new Map<Value, string>([
  ['update', 'U'],
  ['delete', 'D'],
])

const noKey: DataSchema = { type: 'struct', fields: [] }

/** By the schemas of the event and its key: those of a row, and of a truncation. */
const schemasOf = memoize((envelope: DataSchema) =>
  memoize((key: DataSchema) => {
    const fields =
      key === noKey ? metadataFields : [...metadataFields, { name: 'key', schema: key }]
    const metadata: Field = { name: '_cdc', schema: { type: 'struct', fields } }
    const row = { ...requireStructSchema(schemaAt(envelope, ['after'])), optional: false }
    return {
      row: withFields(row, (columns) => [...columns, metadata]),
      truncation: withFields(row, () => [metadata]),
    }
  }),
)

function transform(record: ConnectRecord, pattern: string): ConnectRecord {
  const {
    key,
    value: { schema, value },
  } = record
  if (value === null) return record
  const op = operations.get(valueAt(value, ['op'])) ?? 'I'
  const row = op === 'T' ? {} : valueAt(value, [op === 'D' ? 'before' : 'after'])
  if (row === null) throw new DataError('Expected a change event with a row')
  const db = String(valueAt(value, ['source', 'schema']) ?? valueAt(value, ['source', 'db']))
  const table = String(valueAt(value, ['source', 'table']))
  const ms = valueAt(value, ['ts_ms'])
  const hasKey = schema === null ? key.value !== null : key.schema !== null
  const metadata = {
    op,
    ts: schema === null ? ms : Temporal.Instant.fromEpochMilliseconds(Number(ms)),
    offset: (record as Partial<SinkRecord>).offset ?? null,
    source: `${db}.${table}`,
    target: pattern.replace(/\{(db|table)\}/g, (_, name) => (name === 'db' ? db : table)),
    ...(hasKey && { key: key.value }),
  }
  const schemas = schema && schemasOf(schema)(key.schema ?? noKey)
  return {
    ...record,
    value: {
      schema: schemas && (op === 'T' ? schemas.truncation : schemas.row),
      value: { ...requireStruct(row), _cdc: metadata },
    },
  }
}

/** Flattens an event of AWS's Database Migration Service, and drops its control records. */
function flattenDmsEvent(record: ConnectRecord): ConnectRecord | null {
  const { schema, value } = record.value
  if (value === null) return record
  if (schema !== null) throw new DataError('Expected a DMS event without a schema')
  const [row, metadata] = [valueAt(value, ['data']), valueAt(value, ['metadata'])]
  if (!isStruct(row) || !isStruct(metadata)) return null
  const at = (name: string) => valueAt(metadata, [name])
  if (at('operation') === null) throw new DataError('Expected a DMS event with an operation')
  const _cdc = {
    op: dmsOperations.get(at('operation')) ?? 'I',
    ts: at('timestamp'),
    source: `${at('schema-name')}.${at('table-name')}`,
  }
  return { ...record, value: { schema, value: { ...requireStruct(row), _cdc } } }
}

function copyValue(source: string, target: string): Transform {
  const copy = perSchema({ 'replace.null.with.default': false }, (schema) => ({
    schema:
      schema &&
      withFields(schema, (fields) => [
        ...fields,
        { name: target, schema: schemaAt(schema, [source]) },
      ]),
    convert: (value) => ({ ...requireStruct(value), [target]: valueAt(value, [source]) }),
  }))
  return (record) => ({ ...record, value: copy(record.value, record) })
}

export const icebergTransformations = ['org.apache', 'io.tabular'].flatMap((owner) => [
  transformation(
    `${owner}.iceberg.connect.transforms.CopyValue`,
    {
      'source.field': { type: 'string', documentation: 'The field to copy.' },
      'target.field': { type: 'string', documentation: 'The name of the copy.' },
    },
    (config) => copyValue(config['source.field'], config['target.field']),
  ),
  transformation(
    `${owner}.iceberg.connect.transforms.DebeziumTransform`,
    {
      'cdc.target.pattern': {
        type: 'string',
        default: '{db}.{table}',
        documentation: 'The value of `_cdc.target`. `{db}` is the schema, if the database has one.',
      },
    },
    (config) => (record) => transform(record, config['cdc.target.pattern'] || '{db}.{table}'),
  ),
  transformation(`${owner}.iceberg.connect.transforms.DmsTransform`, {}, () => flattenDmsEvent),
])
