import type { SinkRecord } from '@naru/connect-api'
import { parseConfig } from '@naru/connect-api/internal'
import { BSON } from 'mongodb'
import { expect, it } from 'vitest'
import { keys, validate } from './config.ts'
import { operationsOf } from './operations.ts'

const projection = 'document.id.strategy.partial.value.projection'
const configOf = (raw: Record<string, string>) =>
  parseConfig(keys, {
    'connection.uri': 'mongodb://db',
    database: 'd',
    'document.id.strategy': 'PartialValueStrategy',
    [`${projection}.type`]: 'AllowList',
    [`${projection}.list`]: 'sku, shop.id',
    'writemodel.strategy': 'ReplaceOneBusinessKeyStrategy',
    ...raw,
  }).config

/** The operation, as the server would read it. */
function write(value: object, raw: Record<string, string> = {}) {
  const record = {
    key: { schema: null, value: { id: 'k', other: 'o' } },
    value: { schema: null, value },
  }
  const [operation] = operationsOf(record as unknown as SinkRecord, configOf(raw), 5) ?? []
  return BSON.deserialize(BSON.serialize(operation ?? {}))
}

const row = { sku: 'a', shop: { id: 's', name: 'n' }, color: 'red' }
const filter = { sku: { $eq: 'a' }, 'shop.id': { $eq: 's' } }

it('replaces, updates or deletes the document that has the business key', () => {
  expect(write(row)).toEqual({ replaceOne: { filter, replacement: row, upsert: true } })
  const update = {
    $set: { ...row, _modifiedTS: new Date(5) },
    $setOnInsert: { _insertedTS: new Date(5) },
  }
  expect(write(row, { 'writemodel.strategy': 'UpdateOneBusinessKeyTimestampStrategy' })).toEqual({
    updateOne: { filter, update, upsert: true },
  })
  expect(write(row, { 'writemodel.strategy': 'DeleteOneBusinessKeyStrategy' })).toEqual({
    deleteOne: { filter },
  })
})

it('takes _id from the fields of the key that are not blocked', () => {
  const { replaceOne } = write(row, {
    'writemodel.strategy': 'ReplaceOneDefaultStrategy',
    'document.id.strategy': 'PartialKeyStrategy',
    'document.id.strategy.partial.key.projection.type': 'BlockList',
    'document.id.strategy.partial.key.projection.list': 'other',
  })
  expect(replaceOne.filter).toEqual({ _id: { id: 'k' } })
})

it.each([
  [{ color: 'red' }, 'leaves no field'],
  [{ sku: { a: 'b' } }, 'must list the fields within sku'],
  [{ _id: 'text' }, 'must be a document'],
  [{ _id: { $where: 'true' } }, 'must not have the field $where'],
  [{ _id: { a: {} } }, 'must be a document'],
])('rejects %j, whose business key could match other documents', (value, message) => {
  expect(() => write(value)).toThrow(message)
})

it.each([
  [`${projection}.type`, ''],
  [`${projection}.list`, 'shop.*'],
  ['delete.on.null.values', 'true'],
])('rejects %s=%s', (key, value) => {
  expect(validate(configOf({}))).toEqual([])
  expect(validate(configOf({ [key]: value })).at(-1)?.key).toBe(key)
})

it('skips the tombstone of a keyed document only if the config says so', () => {
  const tombstone = {
    key: { schema: null, value: { id: 'k' } },
    value: { schema: null, value: null },
  }
  const apply = (raw: Record<string, string>) => {
    const config = configOf({ 'document.id.strategy': 'FullKeyStrategy', ...raw })
    return operationsOf(tombstone as unknown as SinkRecord, config, 5)
  }
  expect(() => apply({})).toThrow('delete.on.null.values is not set')
  expect(apply({ 'delete.on.null.values': 'false' })).toBeUndefined()
})
