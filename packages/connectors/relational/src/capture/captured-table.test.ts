import type { ConnectRecord, DataError, Logger } from '@naru/connect-api'
import { parseConfig } from '@naru/connect-api/internal'
import { type DataSchema, jsonConverter, type StructSchema, type Value } from '@naru/data'
import { describe, expect, it } from 'vitest'
import { captureKeys } from './capture-config.ts'
import { CapturedTable, type Column, type Row } from './captured-table.ts'
import { primitiveTypes } from './column-types.ts'
import { reportUnmatchedFilters } from './filters.ts'
import { initialValueOf } from './initial-value.ts'
import { TableVersions } from './table-versions.ts'
import { dateType } from './temporal-types.ts'
import { isPlaceholder, unavailableFields, unavailableValue } from './unavailable.ts'

function contextOf(raw: Record<string, string>) {
  const warnings: unknown[] = []
  const warn = (event: string, fields = {}) => warnings.push([event, ...Object.values(fields)])
  return {
    warnings,
    config: parseConfig(captureKeys, { 'topic.prefix': 'p', ...raw }).config,
    clock: { now: () => 0 } as never,
    logger: { warn } as unknown as Logger,
    reportError(error: DataError) {
      throw error
    },
    reportDropped() {},
  }
}

const id = { name: 'id', type: primitiveTypes.int32, optional: false }
const n = { name: 'n', type: primitiveTypes.int32, optional: true }

function capture(
  columns: Column<string>[],
  raw: Record<string, string> = {},
  context = contextOf(raw),
) {
  const sourceSchema = { type: 'struct', fields: [] } as const
  const definition = { name: 's.1t', columns, primaryKey: ['id'], sourceSchema }
  const table = new CapturedTable(context, definition)
  new TableVersions({ ...context, offset: async () => undefined }).update(table.name, {
    shape: table.shape,
  })
  return (op: 'c' | 'u' | 'd', before: Row<string> | null, after: Row<string> | null) => {
    const records: ConnectRecord[] = []
    table.change(records, op, before, after, {})
    return records
  }
}

const eventOf = (record?: ConnectRecord) => record?.value.value as Record<string, Value>

describe('CapturedTable', () => {
  it('logs the first zero date of a column', () => {
    const context = contextOf({})
    const change = capture([id, { ...n, type: { ...n.type, convert: () => null } }], {}, context)
    for (const key of ['1', '2']) change('c', null, [key, '0000-00-00'])
    expect(context.warnings).toEqual([['zero-date-replaced', 's.1t', 'n']])
  })

  it('joins the parts of the topic and of schema names with topic.delimiter', () => {
    const [record] = capture([id], { 'topic.delimiter': '_' })('c', null, ['1'])
    expect([record?.topic, record?.key.schema?.name]).toEqual(['p_s_1t', 'p_s_1t.Key'])
  })

  it('keeps a null from becoming the default in a converter', () => {
    const [record] = capture([id, { ...n, default: 5 }])('c', null, ['1', null])
    const converter = jsonConverter()
    const read = converter.deserialize('t', converter.serialize('t', record!.value))
    expect(read.value).toMatchObject({ after: { id: 1, n: null } })
    const row = (read.schema as StructSchema).fields[1]?.schema as StructSchema
    expect(initialValueOf(row.fields[1]!.schema)).toBe(5)
  })

  it('gives a key the same bytes whatever the initial value of its column', () => {
    const bytesOf = (column: Column<string>) =>
      jsonConverter().serialize('t', capture([column])('c', null, ['1'])[0]!.key)
    expect(bytesOf({ ...id, initial: 7 })).toEqual(bytesOf(id))
  })

  it('names the values that the log omits in a header', () => {
    const change = capture([id, n])
    const unknown = ([record]: ConnectRecord[]) => unavailableFields(record?.headers)
    expect(unknown(change('u', null, ['1', undefined]))).toEqual(['n'])
    expect(unknown(change('d', ['1', undefined], null))).toEqual(['n'])
    expect(unknown(change('d', ['1', null], null))).toEqual([])
    expect(eventOf(change('u', ['1', undefined], ['1', '2'])[0])['before']).toBeNull()
  })

  it('never invents a key', () => {
    const change = capture([id, n], { 'message.key.columns': 's.1t:n' })
    expect(() => change('d', ['1', undefined], null)).toThrow('omits the key column s.1t.n')
    expect(change('u', ['1', undefined], ['2', '3'])).toMatchObject([{ key: { value: { n: 3 } } }])
  })

  it('detects a change of a date key', () => {
    const type = dateType(contextOf({ 'time.precision.mode': 'connect' }).config)
    const records = capture([{ ...id, type }])('u', ['2020-01-01'], ['infinity'])
    expect(records.map((record) => eventOf(record)?.['op'])).toEqual(['d', undefined, 'c'])
  })

  it.each([
    ['avro', 'p.s._1t.Envelope', '_2a_b_c'],
    ['avro_unicode', 'p.s._u0031t.Envelope', '_u0032a_u002db_u005fc'],
  ])('adjusts names in mode %s', (mode, schemaName, field) => {
    const modes = { 'schema.name.adjustment.mode': mode, 'field.name.adjustment.mode': mode }
    const [record] = capture([id, { ...n, name: '2a-b_c' }], modes)('c', null, ['1', '2'])
    expect(record?.value.schema?.name).toBe(schemaName)
    expect(eventOf(record)['after']).toEqual({ id: 1, [field]: 2 })
  })

  it('rejects columns whose adjusted names collide', () => {
    const columns = [id, { ...n, name: 'a b' }, { ...n, name: 'a-b' }]
    expect(() => capture(columns, { 'field.name.adjustment.mode': 'avro' })).toThrow('a b and a-b')
  })
})

it.each<DataSchema>([
  ...(['boolean', 'int16', 'int64', 'float32', 'bytes', 'date', 'time', 'timestamp'] as const).map(
    (type) => ({ type }),
  ),
  { type: 'decimal', precision: 1, scale: 1 },
])('recognizes the placeholder in an array of $type after a conversion', (items) => {
  const schema = { type: 'array', items } as const
  const converter = jsonConverter()
  const value = unavailableValue(schema, '__unavailable') as Value[]
  const read = converter.deserialize('t', converter.serialize('t', { schema, value }))
  expect(isPlaceholder(read.schema, read.value, '__unavailable')).toBe(true)
  expect(isPlaceholder(schema, unavailableValue(schema, '__unavailablf')!, '__unavailable')).toBe(
    false,
  )
})

it('reports each filter pattern that matches nothing', () => {
  const context = contextOf({
    'table.include.list': 's.a,s.b,a',
    'column.exclude.list': 's.a.secret,s.a.secert',
    'message.key.columns': 's.a:id;s.c:id',
  })
  reportUnmatchedFilters(context, 'schema', [
    { namespace: 's', name: 'a', isCaptured: true, columns: ['id', 'secret'] },
    { namespace: 's', name: 'b', isCaptured: false, columns: [] },
  ])
  expect(context.warnings).toEqual([
    ['filter-unmatched', 'table.include.list', 's.b'],
    ['filter-unmatched', 'table.include.list', 'a'],
    ['filter-unmatched', 'column.exclude.list', 's.a.secert'],
    ['filter-unmatched', 'message.key.columns', 's.c'],
  ])
})
