import {
  batchHeaderBytes,
  encodeBatch,
  type Record,
  RecordValidator,
  readBatchHeader,
  slicesOf,
} from '@naru/records'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { AcceptedIds } from './accepted-ids.ts'
import { recordNamesOf } from './record-names.ts'
import { indexesOf, SchemaIds } from './schema-ids.ts'
import { problemOf } from './subject-rule.ts'

function scan(records: readonly Record[], chunkBytes: number): SchemaIds {
  const batch = encodeBatch(records)
  const observer = new SchemaIds({ key: 'topic', value: 'topic' })
  const rules = {
    produceVersion: 9,
    maxMessageBytes: 1 << 30,
    requiresKeys: false,
    timestamps: undefined,
    observer,
  }
  const { scanner } = new RecordValidator(readBatchHeader(batch), rules)
  for (const chunk of slicesOf(batch.subarray(batchHeaderBytes), chunkBytes)) scanner.write(chunk)
  scanner.end()
  return observer
}

/** The oracle, which works on whole records. */
function idOf(record: Record, part: 'key' | 'value') {
  const data = record[part]
  if (data === null) return 'none'
  const header = record.headers.findLast(({ key }) => key === `__${part}_schema_id`)?.value
  const hex = (header ?? data).toString('hex')
  if (header && /^01.{32}/.test(hex)) return hex.slice(2, 34)
  return /^00[0-7].{7}/.test(hex) ? String(Number.parseInt(hex.slice(2, 10), 16)) : 'malformed'
}

it('finds the id of every key and value, wherever the chunks of a batch end', async () => {
  const byte = fc.constantFrom(0, 0, 0, 1, 255)
  const field = fc.option(
    fc.array(byte, { maxLength: 40, size: 'max' }).map((bytes) => Buffer.from(bytes)),
  )
  const key = fc.constantFrom('__key_schema_id', '__value_schema_id', '__value_schema_ie', '')
  const headers = fc.array(fc.record({ key, value: field }), { maxLength: 3 })
  const record = fc.record({ key: field, value: field, headers, timestamp: fc.constant(0n) })
  const batch = fc.array(record, { minLength: 1 })
  await fc.assert(
    fc.property(batch, fc.integer({ min: 1, max: 300 }), (records, chunkBytes) => {
      const { uses, malformed } = scan(records, chunkBytes)
      const found = [
        ...uses.flatMap((use) =>
          indexesOf(use).map((index) => `${index} ${String(use.id).replaceAll('-', '')}`),
        ),
        ...malformed.map(({ index }) => `${index} malformed`),
      ]
      const expected = records
        .flatMap((each, index) => [
          `${index} ${idOf(each, 'key')}`,
          `${index} ${idOf(each, 'value')}`,
        ])
        .filter((entry) => !entry.endsWith('none'))
      expect(found.sort()).toEqual(expected.sort())
    }),
    { numRuns: 500 },
  )
})

it('bounds the distinct ids of a batch', () => {
  const records = Array.from({ length: 3_000 }, (_, id) => {
    const value = Buffer.from([0, 0, 0, id >> 8, id & 255])
    return { key: null, value, headers: [], timestamp: 0n }
  })
  const { uses, malformed } = scan(records, 1 << 20)
  expect([uses.length, malformed.length, malformed[0]?.index]).toEqual([1_000, 1_000, 1_000])
})

it.each([
  ['topic', 'orders-value', true],
  ['topic', 'orders-key', false],
  ['topic', 'shop.Order', false],
  ['record', 'shop.Order', true],
  ['record', 'orders-value', false],
  ['topic-record', 'orders-shop.Order', true],
  ['topic-record', 'orders-eu-shop.Order', false],
  ['topic-record', 'orders-value', false],
] as const)('with the strategy %s, the subject %s is valid: %s', (strategy, subject, isValid) => {
  const registration = { subjects: ['other', subject], recordNames: ['shop.Order'] }
  const problem = problemOf({ topic: 'orders', part: 'value', strategy }, 1, registration)
  expect(problem === undefined).toBe(isValid)
})

it.each([
  ['AVRO', '{"type":"record","name":"A","namespace":"x.y","fields":[]}', ['x.y.A']],
  ['AVRO', '{"type":"record","name":"z.A","namespace":"x","fields":[]}', ['z.A']],
  ['AVRO', '["null","string"]', []],
  ['JSON', '{"title":"Order"}', ['Order']],
  ['JSON', 'true', []],
  [
    'PROTOBUF',
    `// message No {
     option (o) = { message: "message No {" }; /* } */
     message A { string message = 1; enum E { X = 0; } message B {} oneof c { int32 package = 2; } }
     package p.q;
     message C{}`,
    ['p.q.A', 'p.q.A.B', 'p.q.C'],
  ],
])('finds the record names of the %s schema %s', (schemaType, schema, names) => {
  expect(recordNamesOf(schemaType, schema)).toEqual(names)
})

it('evicts the id that was confirmed least recently', () => {
  const ids = new AcceptedIds({ capacity: 2, refreshMs: 10 })
  ids.add('used', 0)
  ids.add('idle', 1)
  expect([ids.check('used', 10), ids.check('used', 11)]).toEqual(['stale', 'fresh'])
  ids.add('new', 12)
  expect([ids.check('used', 12), ids.check('idle', 12)]).toEqual(['fresh', 'missing'])
})
