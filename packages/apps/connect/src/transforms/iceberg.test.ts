import { type DataSchema, optional, validateValue } from '@naru/data'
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
