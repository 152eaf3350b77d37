import avsc from 'avsc'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { compileSchema } from '../compile.ts'
import { Decimal, SerializationError, Temporal } from '../index.ts'
import { codecOf, framed } from '../testing/codecs.ts'
import './avro-codec.ts'

const avro = (schema: unknown) => codecOf('AVRO', schema)
const reader = (schema: unknown) => compileSchema({ schema: JSON.stringify(schema) })
const array = (items: unknown) => ({ type: 'array', items })
const record = (name: string, types: object, ...more: object[]) => ({
  type: 'record',
  name,
  fields: [...Object.entries(types).map(([name, type]) => ({ name, type })), ...more],
})
const logical = (type: string, logicalType: string) => ({ type, logicalType })
const fixed = (size: number, logicalType: string) => ({
  type: 'fixed',
  name: 'F',
  size,
  logicalType,
})
const money = { ...logical('bytes', 'decimal'), precision: 38, scale: 2 }
const color = { type: 'enum', name: 'Color', symbols: ['RED', 'BLUE'] }
const mixed = record('Mixed', {
  id: 'long',
  raw: 'bytes',
  ratio: 'double',
  any: array(['null', 'int', 'string', color, array('boolean'), { type: 'map', values: 'int' }]),
})

describe('Avro values', () => {
  it.each([
    ['long', 2n ** 63n - 1n, 'feffffffffffffffff01'],
    ['long', -(2n ** 63n), 'ffffffffffffffffff01'],
    ['bytes', Buffer.from([255]), 'ff'],
    ['double', Number.NEGATIVE_INFINITY, '000000000000f0ff'],
    ['double', -0, '0000000000000080'],
    [money, new Decimal('1.28'), '0080'],
    [money, new Decimal('-1.28'), '80'],
    [{ ...fixed(3, 'decimal'), precision: 2, scale: 2 }, new Decimal('-0.01'), 'ffffff'],
    [logical('int', 'date'), Temporal.PlainDate.from('1969-12-31'), '01'],
    [logical('int', 'time-millis'), Temporal.PlainTime.from('00:00:00.002'), '04'],
    [logical('long', 'timestamp-nanos'), new Temporal.Instant(-1n), '01'],
    [
      logical('long', 'local-timestamp-micros'),
      new Temporal.PlainDateTime(1970, 1, 1, 0, 0, 0, 0, 3),
      '06',
    ],
    [fixed(12, 'duration'), Temporal.Duration.from('P1M2DT0.003S'), '010000000200000003000000'],
    [fixed(16, 'uuid'), '00112233-4455-6677-8899-aabbccddeeff', '00112233445566778899aabbccddeeff'],
    [logical('string', 'date'), 'a', '0261'],
    [['null', 'string', 'long'], 1n, '0402'],
    [['string', money], new Decimal('0.01'), '020201'],
    [[record('A', {}), record('B', {})], { B: {} }, '02'],
  ])('%j has an exact encoding', async (schema, value, hex) => {
    const codec = await avro(schema)
    expect(codec.encode(value)).toEqual(framed(hex))
    expect(codec.decode(framed(hex))).toEqual(value)
    expect(String(codec.decode(framed(hex)))).toBe(String(value))
    expect(codec.fromJson(codec.toJson(framed(hex)))).toEqual(framed(hex))
  })

  it('agrees with plain avsc on the binary and JSON encodings', async () => {
    const codec = await avro(mixed)
    const type = avsc.Type.forSchema(mixed as avsc.Schema, { wrapUnions: true })
    for (let run = 0; run < 100; run++) {
      const value = type.random()
      const data = framed(type.toBuffer(value).toString('hex'))
      expect(codec.toJson(data)).toBe(type.toString(value))
      expect(codec.fromJson(type.toString(value))).toEqual(data)
      expect(codec.encode(codec.decode(data))).toEqual(data)
    }
  })

  it('preserves every digit of a decimal', async () => {
    const codec = await avro(money)
    fc.assert(
      fc.property(fc.bigInt(1n - 10n ** 38n, 10n ** 38n - 1n), (unscaled) => {
        const value = new Decimal(`${unscaled}e-2`)
        expect(codec.decode(codec.fromJson(value.toString()))).toEqual(value)
      }),
    )
  })

  it('fills in exact defaults', async () => {
    const max = 2n ** 63n - 1n
    const codec = await avro(record('R', {}, { name: 'a', type: ['string', 'long'], default: max }))
    expect(codec.decode(codec.encode({}))).toEqual({ a: max })
  })

  it.each([
    ['int', 1.5, ': expected an int32, got 1.5'],
    ['long', 2 ** 53, ': expected an int64'],
    [['null', money], '1.001', ': expected a decimal of precision 38 and scale 2, got 1.001'],
    [money, '1e36', ': expected a decimal of precision 38'],
    [money, '1e999999999', ': expected a decimal of at most 1000 digits'],
    [logical('long', 'timestamp-millis'), new Temporal.Instant(1n), ': expected a whole number'],
    [color, 'PINK', ": expected one of RED, BLUE, got 'PINK'"],
    [['int', 'double'], 1, ': expected {"int": ...} or {"double": ...}, got 1'],
    [record('Item', { sku: 'string' }), {}, '.sku: field is missing'],
    [record('Item', {}), { typo: 1 }, '.typo: Item has no such field'],
  ])('reports the path of an invalid %j', async (type, item, message) => {
    const codec = await avro(record('Order', { items: array(type) }))
    expect(() => codec.encode({ items: [item] })).toThrow(`$.items[0]${message}`)
  })
})

describe('Avro reader schemas', () => {
  it('apply aliases, defaults and promotions', async () => {
    const codec = await avro(record('a.R', { dropped: 'string', old: 'int', color, price: money }))
    const data = codec.encode({ dropped: '', old: 7, color: 'BLUE', price: '1.5' })
    const schema = record(
      'b.R',
      { color: { ...color, symbols: ['RED'], default: 'RED' }, price: { ...money, scale: 4 } },
      { name: 'renamed', type: ['null', 'long'], aliases: ['old'] },
      { name: 'added', type: 'bytes', default: '\u00ff' },
    )
    expect(codec.decode(data, await reader(schema))).toEqual({
      color: 'RED',
      price: new Decimal('1.5'),
      renamed: 7n,
      added: Buffer.from([255]),
    })
    const narrowed = await reader(record('R', { old: 'string' }))
    expect(() => codec.decode(data, narrowed)).toThrow('$.old: cannot read int as string')
  })

  it('prefer an exact union branch to a promotion', async () => {
    const codec = await avro('int')
    expect(codec.decode(codec.encode(1), await reader(['long', 'int']))).toBe(1)
  })
})

describe('hostile Avro', () => {
  let doubling = record('R0', {})
  for (let level = 1; level < 20; level++)
    doubling = record(`R${level}`, { a: doubling, b: doubling.name })

  it.each([
    ['a huge count of empty items', array('null'), 'feffffff0f00', 'expands to more than'],
    ['a huge count without data', array('int'), 'feffffff0f', '$[0]: Cannot read'],
    ['a negative length', 'string', '01', 'Cannot read -1 bytes'],
    ['infinite recursion', record('R', { next: 'R' }), '', 'levels deep'],
    ['exponential expansion', doubling, '', 'expands to more than'],
    ['a huge decimal', money, '7f'.repeat(2000), 'at most 1000 digits'],
    ['trailing bytes', 'int', '0000', 'trailing data'],
  ])('rejects %s', async (_, schema, hex, message) => {
    const codec = await avro(schema)
    expect(() => codec.decode(framed(hex))).toThrow(message)
  })

  it('treats names as data', async () => {
    await expect(avro(record('R', { 'a;throw 1;//': 'int' }))).rejects.toThrow('Invalid AVRO')
    const types = { ['__proto__']: { type: 'map', values: 'int' }, constructor: 'int' }
    const codec = await avro(record('constructor', types))
    const text = '{"__proto__":{"__proto__":1},"constructor":2}'
    expect(JSON.stringify(codec.decode(codec.fromJson(text)))).toBe(text)
  })

  it('fails only with SerializationError on random bytes', async () => {
    const codec = await avro(mixed)
    fc.assert(
      fc.property(fc.uint8Array({ size: 'medium' }), (bytes) => {
        try {
          codec.decode(Buffer.concat([framed(''), bytes]))
        } catch (error) {
          expect(error).toBeInstanceOf(SerializationError)
        }
      }),
    )
  })
})
