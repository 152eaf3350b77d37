import type { RawConfig } from '@naru/connect-api'
import { type DataSchema, nullData, type Value, validateValue } from '@naru/data'
import { describe, expect, it } from 'vitest'
import { buildTransforms } from '../index.ts'

function apply(type: string, options: RawConfig, event: Record<string, Value> | null) {
  const entries = Object.entries({ type, ...options }).map(([k, v]) => [`transforms.t.${k}`, v])
  const config = { transforms: 't', ...Object.fromEntries(entries) }
  const { steps, problems } = buildTransforms(config, 'source')
  expect(problems).toEqual([])
  const envelope = { before: null, after: null, source: { collection: 't' }, ts_ms: 5, ...event }
  const result = steps[0]!.apply({
    topic: 'p.db.t',
    key: { schema: null, value: { id: '7' } },
    value: event === null ? nullData : { schema: null, value: envelope },
  })
  for (const { schema, value } of result ? [result.key, result.value] : [])
    if (schema !== null) validateValue(schema as DataSchema, value)
  return result
}

describe('ExtractNewDocumentState', () => {
  const unwrap = (options: RawConfig, event: Record<string, Value> | null) =>
    apply('io.debezium.connector.mongodb.transforms.ExtractNewDocumentState', options, event)
  const created = (after: string) => ({ op: 'c', after })

  it('types the key and the document, and unites the documents of an array', () => {
    const after =
      '{"_id": 7,"d": 2.0,"p": {"$numberDecimal": "1.10"},"a": [{"x": 1},null,{"y": [[]]}]}'
    const { key, value } = unwrap({}, created(after))!
    expect(key.value).toEqual({ id: 7 })
    expect(value.value).toEqual({
      _id: 7,
      d: 2,
      p: '1.10',
      a: [{ x: 1, y: null }, null, { x: null, y: [[]] }],
    })
    const types = ['int32', 'float64', 'string', 'array']
    expect(value.schema).toMatchObject({ fields: types.map((type) => ({ schema: { type } })) })
  })

  it('flattens arrays of mixed types only as documents, and adds metadata', () => {
    const event = created('{"o": {"m": [1,"a"]}}')
    expect(() => unwrap({}, event)).toThrow('different types')
    const options = {
      'array.encoding': 'document',
      'flatten.struct': 'true',
      'add.fields': 'op,collection',
    }
    const expected = { o_m__0: 1, o_m__1: 'a', __op: 'c', __collection: 't' }
    expect(unwrap(options, event)?.value.value).toEqual(expected)
    expect(() => unwrap(options, created('{"a": {"b": 1},"a_b": 2}'))).toThrow('same name')
  })

  it('gives a partial update its id and removed fields, and rejects a truncation', () => {
    const update = (truncatedArrays: Value) => ({
      op: 'u',
      updateDescription: { updatedFields: '{"a": 1}', removedFields: ['b'], truncatedArrays },
    })
    expect(unwrap({}, update(null))?.value.value).toEqual({ a: 1, b: null, _id: 7 })
    expect(() => unwrap({}, update([{ field: 'c', size: 1 }]))).toThrow('truncated')
  })

  it('gives a deletion and its tombstone the key of the document', () => {
    const tombstone = { key: { value: { id: 7 } }, value: nullData }
    expect(unwrap({}, { op: 'd' })).toMatchObject(tombstone)
    expect(unwrap({}, null)).toBeNull()
    const rewrite = { 'delete.tombstone.handling.mode': 'rewrite-with-tombstone' }
    expect(unwrap(rewrite, { op: 'd' })?.value.value).toEqual({ __deleted: true })
    expect(unwrap(rewrite, null)).toMatchObject(tombstone)
  })
})

it('MongoEventRouter routes an inserted document, with its payload as text or a struct', () => {
  const route = (options: RawConfig, op = 'c') =>
    apply('io.debezium.connector.mongodb.transforms.outbox.MongoEventRouter', options, {
      op,
      after: '{"_id": 7,"aggregatetype": "order","aggregateid": "k","payload": {"a": 1,"b": 2.0}}',
    })
  expect(route({})).toMatchObject({
    topic: 'outbox.event.order',
    key: { value: 'k' },
    value: { value: '{"a": 1, "b": 2.0}' },
    headers: [{ key: 'id', value: 7 }],
    timestamp: 5,
  })
  expect(route({ 'collection.expand.json.payload': 'true' })?.value.value).toEqual({ a: 1, b: 2 })
  expect(route({}, 'd')).toBeNull()
})

it('MongoEventRouter fails at a snapshot whose ids do not order the messages of a key', () => {
  const type = 'io.debezium.connector.mongodb.transforms.outbox.MongoEventRouter'
  const read = (messages: readonly [id: unknown, key: string][], check = 'true') => {
    const config = {
      transforms: 't',
      'transforms.t.type': type,
      'transforms.t.naru.snapshot.order.check': check,
    }
    const [step] = buildTransforms(config, 'source').steps
    for (const [_id, aggregateid] of messages) {
      const after = JSON.stringify({ _id, aggregatetype: 'order', aggregateid, payload: '' })
      const value = { schema: null, value: { op: 'r', after, source: {}, ts_ms: 5 } }
      expect(step?.apply({ topic: 'p.db.t', key: nullData, value })).not.toBeNull()
    }
  }
  const oid = (...parts: [second: number, process: number, counter: number]) => ({
    $oid: [8, 10, 6].map((width, at) => String(parts[at]).padStart(width, '0')).join(''),
  })
  read([
    [1, 'a'],
    [2, 'a'],
  ])
  read([
    [oid(1, 1, 1), 'a'],
    [oid(1, 1, 2), 'a'],
    [oid(1, 2, 1), 'b'],
    [oid(2, 2, 2), 'a'],
  ])
  expect(() =>
    read([
      [oid(1, 1, 1), 'a'],
      [oid(1, 2, 1), 'a'],
    ]),
  ).toThrow('does not give their order')
  expect(() => read([['uuid', 'a']])).toThrow('does not give their order')
  read([['uuid', 'a']], 'false')
})
