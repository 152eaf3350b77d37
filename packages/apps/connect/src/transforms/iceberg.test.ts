import { type DataSchema, optional, type Value, validateValue } from '@naru/data'
import { expect, it } from 'vitest'
import { buildTransforms } from './index.ts'

const struct = (fields: Record<string, DataSchema>): DataSchema => ({
  type: 'struct',
  fields: Object.entries(fields).map(([name, schema]) => ({ name, schema })),
})
const [text, key] = [{ type: 'string' } as const, struct({ id: { type: 'int32' } })]
const envelope = struct({
  before: optional(key),
  after: optional(key),
  source: struct({ db: text, schema: text, table: text }),
  op: text,
  ts_ms: { type: 'int64' },
})

const [step] = buildTransforms(
  {
    transforms: 'd',
    'transforms.d.type': 'io.tabular.iceberg.connect.transforms.DebeziumTransform',
    'transforms.d.cdc.target.pattern': 'lake.{db}_{table}',
  },
  'sink',
).steps

it.each([
  ['r', 'I', { id: 2 }],
  ['u', 'U', { id: 2 }],
  ['d', 'D', { id: 1 }],
  ['t', 'T', {}],
])('DebeziumTransform turns the operation %s into %s', (op, letter, row) => {
  const source = { db: 'shop', schema: 'public', table: 't' }
  const value = { before: { id: 1 }, after: { id: 2 }, source, op, ts_ms: 5n }
  for (const hasSchema of [true, false]) {
    const { value: result } = step!.apply({
      topic: 't',
      key: op === 't' ? { schema: null, value: null } : { schema: key, value: { id: 1 } },
      value: { schema: hasSchema ? envelope : null, value },
    })!
    const _cdc = { op: letter, source: 'public.t', target: 'lake.public_t' }
    expect(result.value).toEqual({ ...row, _cdc: expect.objectContaining(_cdc) })
    if (hasSchema) validateValue(result.schema!, result.value)
  }
})

function apply(type: string, schema: DataSchema | null, value: Value, options = {}) {
  const config = { transforms: 't', 'transforms.t.type': type, ...options }
  const [only] = buildTransforms(config, 'sink').steps
  const record = { topic: 't', key: { schema: null, value: null }, value: { schema, value } }
  return only?.apply(record)?.value
}

it('DmsTransform flattens a change, and drops a control record', () => {
  const type = 'io.tabular.iceberg.connect.transforms.DmsTransform'
  const metadata = { operation: 'delete', timestamp: 'T', 'schema-name': 's', 'table-name': 't' }
  expect(apply(type, null, { data: { id: 1 }, metadata })?.value).toEqual({
    id: 1,
    _cdc: { op: 'D', ts: 'T', source: 's.t' },
  })
  expect(apply(type, null, { control: {}, metadata })).toBeUndefined()
})

it('CopyValue copies a field with its schema', () => {
  const type = 'org.apache.iceberg.connect.transforms.CopyValue'
  const options = { 'transforms.t.source.field': 'id', 'transforms.t.target.field': 'copy' }
  expect(apply(type, key, { id: 1 }, options)).toEqual({
    schema: struct({ id: { type: 'int32' }, copy: { type: 'int32' } }),
    value: { id: 1, copy: 1 },
  })
  expect(apply(type, null, { id: 1 }, options)?.value).toEqual({ id: 1, copy: 1 })
})

it('ReadToInsertEvent turns only snapshot reads into inserts', () => {
  const type = 'io.debezium.connector.mysql.transforms.ReadToInsertEvent'
  const named = { ...envelope, name: 'p.db.t.Envelope' }
  expect(apply(type, named, { op: 'r', after: { id: 1 } })?.value).toEqual({
    op: 'c',
    after: { id: 1 },
  })
  expect(apply(type, named, { op: 'u' })?.value).toEqual({ op: 'u' })
  expect(apply(type, envelope, { op: 'r' })?.value).toEqual({ op: 'r' })
  expect(apply(type, named, null)?.value).toBeNull()
})
