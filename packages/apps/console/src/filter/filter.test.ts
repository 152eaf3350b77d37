import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { detectText } from '../records/payloads.ts'
import { Decimal } from './decimal.ts'
import { type Candidate, evaluate } from './evaluate.ts'
import { parseFilter } from './parser.ts'

const text = (content: string) => detectText(Buffer.from(content))
const order: Candidate = {
  partition: 2,
  offset: 9007199254740993n,
  timestamp: 1000n,
  key: text('42'),
  value: text(
    '{"id":9223372036854775807,"total":0.10,"quoted":"9007199254740993","note":null,"paid":true,"a b":{"items":[{"sku":"tea"},{"sku":"milk"}]}}',
  ),
  headers: [
    { key: 'x-try', value: Buffer.from('1') },
    { key: 'x-try', value: Buffer.from('2') },
    { key: 'empty', value: null },
  ],
}
const test = (filter: string, changes: Partial<Candidate> = {}) =>
  evaluate(parseFilter(filter), { ...order, ...changes })

it.each([
  ['value.id = 9223372036854775807', true],
  ['value.id = 9223372036854775806', false],
  ['value.total = 1e-1 and value.total < 0.10000000000000000001', true],
  ['value.quoted > 9007199254740992 and offset > 9007199254740992', true],
  ['value["a b"].items[*].sku = "milk" and value["a b"].items[0].sku startswith "te"', true],
  ['value["a b"].items[2] exists or value["a b"].items.length exists', false],
  ['value.note = null and value.note exists and value.paid = true', true],
  ['value.missing != 1 or value.missing = null', false],
  ['value.constructor exists or value.__proto__ exists or value.id.compare exists', false],
  ['key = 42 and key = "42" and value contains "\\"paid\\""', true],
  ['header.x-try = 2 and header["empty"] = null and not header.other exists', true],
  ['partition = 2 or partition = 3 and timestamp < 0', true],
  ['(partition = 2 OR partition = 3) AND timestamp < 0', false],
])('%s is %s', (filter, expected) => {
  expect(test(filter)).toBe(expected)
})

it('compares binary data only with its hex string', () => {
  const key = text('\x00\x10')
  expect([test('key = 10', { key }), test('key = "0010"', { key })]).toEqual([undefined, true])
})

it.each([
  ['value contains "ERROR" and header.h contains "ERROR"', '\x1b[31mERROR\x1b[0m'],
  ['value startswith "8=FIX" and value startswith "383d"', '8=FIX.4.4\x0135=D\x01'],
  ['value.id = 1', '{"id":1,"note":"\x7f\x85"}'],
  ['value.id = 1', '\uFEFF{"id":1}'],
  ['value = true and header.h = true and header.h != false', 'true'],
])('%s matches %j', (filter, content) => {
  const headers = [{ key: 'h', value: Buffer.from(content) }]
  expect(test(filter, { value: text(content), headers })).toBe(true)
})

it('finds tombstones', () => {
  expect([test('value = null', { value: null }), test('value = null')]).toEqual([true, false])
})

it.each([
  ['a failed schema lookup', { ...text('00'), problem: 'The registry does not respond' }],
  ['a document that is too large', text(`[${'1,'.repeat(1 << 20)}1]`)],
  ['a document that is too deep', text('['.repeat(200_000) + ']'.repeat(200_000))],
])('has no result for %s, unless other conditions decide', (_, value) => {
  const filters = ['value.a = 1', 'not value.a = 1', 'value.a = 1 or key = 42']
  expect(filters.map((filter) => test(filter, { value }))).toEqual([undefined, undefined, true])
})

it.each([
  [
    'total > 1',
    "column 1: expected one of key, value, header, partition, offset, timestamp, got 't",
  ],
  ['value.a == 1', 'column 9: expected one of =, !='],
  ['value.a = tea', 'column 11: expected a number, a string in double quotes'],
  ['value.a = "\\x"', 'the escapes of JSON'],
  ['value.a contains 1', 'expected a string'],
  ['value.a < null', 'expected a number or a string'],
  ['offset = "1"', 'a comparison of offset with a number'],
  ['header = "a"', 'the name of a header'],
  ['(key = 1', 'got the end'],
  ['key = 1 key', 'column 9: expected "and", "or" or the end'],
  [Array(17).fill('key = 1').join(' or '), 'at most 16 conditions'],
])('rejects %s', (filter, message) => {
  expect(() => parseFilter(filter)).toThrow(message)
})

it('evaluates or rejects any sequence of tokens', async () => {
  const tokens = 'key value header offset . a [ ] * 0 ( ) not and or = < exists "a" " \\ -1.5 null'
  const filters = fc.array(fc.constantFrom(...tokens.split(' ')), { maxLength: 8 })
  const property = fc.property(filters, (words) => {
    try {
      test(words.join(' '))
    } catch (error) {
      expect(error).toMatchObject({ statusCode: 400 })
    }
  })
  await fc.assert(property, { numRuns: 1000 })
})

it('orders decimals as integer arithmetic does', async () => {
  const digits = fc.oneof(fc.bigInt({ min: -20n, max: 20n }), fc.bigInt())
  const number = fc.tuple(digits, fc.integer({ min: -3, max: 3 }), fc.stringMatching(/^\d{1,2}$/))
  const read = ([integer, exponent, fraction]: [bigint, number, string]) => ({
    decimal: Decimal.parse(`${integer}.${fraction}e${exponent}`) as Decimal,
    scaled: BigInt(`${integer}${fraction.padEnd(2, '0')}`) * 10n ** BigInt(exponent + 3),
  })
  const property = fc.property(number.map(read), number.map(read), (a, b) => {
    expect(Math.sign(a.decimal.compare(b.decimal)) + 0).toBe(Math.sign(Number(a.scaled - b.scaled)))
  })
  await fc.assert(property, { numRuns: 1000 })
})
