import avsc from 'avsc'
import * as fc from 'fast-check'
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

  it.each([
    ['cdcccc3d', '0.1'],
    ['0400004c', '33554450'],
    // Java reads the shorter 7.038531e-26 as the preceding float.
    ['fe43ae15', '7.0385313e-26'],
  ])('prints the float %s as %s, like Java', async (hex, text) => {
    const codec = await avro({ type: 'float' })
    expect(codec.toJson(framed(hex))).toBe(text)
    expect(codec.fromJson(text)).toEqual(framed(hex))
  })

  it.each(['7.038531E-26', '"7.038531e-26"', '7.03853100000000000001e-26'])(
    'rounds the JSON %s to a float only once',
    async (text) => {
      expect((await avro({ type: 'float' })).fromJson(text)).toEqual(framed('fd43ae15'))
    },
  )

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
    await fc.assert(
      fc.property(fc.bigInt(1n - 10n ** 38n, 10n ** 38n - 1n), (unscaled) => {
        const value = new Decimal(`${unscaled}e-2`)
        expect(codec.decode(codec.fromJson(value.toString()))).toEqual(value)
      }),
    )
  })

  it.each(['1234567.98', '1.5', 'B1vNHg==', '12', '-7', '1e3', '1,5', '.5', 'AQ==', 'EtaH', ''])(
    'rejects the decimal %s in quotes',
    async (text) => {
      const type = { type: 'bytes', logicalType: 'decimal', precision: 10, scale: 2 }
      const codec = await codecOf('AVRO', type)
      expect(() => codec.fromJson(`"${text}"`)).toThrow('a number without quotes')
    },
  )

  it('reads its own JSON of a decimal whose bytes spell a number', async () => {
    const type = { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 }
    const codec = await codecOf('AVRO', type)
    const bytes = codec.encode('32230.93')
    expect(bytes.toString('latin1')).toContain('1.5')
    expect(codec.fromJson(codec.toJson(bytes))).toEqual(bytes)
  })

  it.each([
    [{ ...fixed(4, 'decimal'), precision: 9, scale: 2 }, '1234'],
    [fixed(12, 'duration'), 'P1Y2M3DT4H5S'],
  ])('does not take text of the right length for the bytes of %j', async (type, text) => {
    const codec = await avro(type)
    expect(() => codec.fromJson(`"${text}"`)).toThrow('expected')
  })

  it.each([
    [['int', 'double'], 1.5, { double: 1.5 }],
    [[color, 'string'], 'PINK', { string: 'PINK' }],
    [[record('A', { a: 'int' }), record('B', {})], {}, { B: {} }],
    [['null', 'float'], '1.0', 1],
    ['double', 2n ** 63n - 1n, 2 ** 63],
    [array([]), [], []],
    [['null', { ...color, symbols: [] }], null, null],
  ])('fills in the default of %o', async (type, fallback, a) => {
    const codec = await avro(record('R', {}, { name: 'a', type, default: fallback }))
    expect(codec.decode(codec.encode({}))).toEqual({ a })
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
  it('follow a later rename, and fail instead of rounding a number', async () => {
    const recordOf = (field: object) => ({ type: 'record', name: 'R', fields: [field] })
    const codec = await avro(recordOf({ name: 'total', aliases: ['amount'], type: 'long' }))
    const old = await reader(recordOf({ name: 'amount', type: 'float', default: 0 }))
    expect(codec.decode(codec.encode({ total: 7n }), old)).toEqual({ amount: 7 })
    expect(() => codec.decode(codec.encode({ total: 16_777_217n }), old)).toThrow(
      'exact as a float',
    )
  })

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
    const hostile = await avro(record('R;throw 1;//', { 'a;throw 1;//': 'int' }))
    expect(hostile.decode(hostile.encode({ 'a;throw 1;//': 1 }))).toEqual({ 'a;throw 1;//': 1 })
    const types = { ['__proto__']: { type: 'map', values: 'int' }, constructor: 'int' }
    const codec = await avro(record('constructor', types))
    const text = '{"__proto__":{"__proto__":1},"constructor":2}'
    expect(JSON.stringify(codec.decode(codec.fromJson(text)))).toBe(text)
  })

  it('fails only with SerializationError on random bytes', async () => {
    const codec = await avro(mixed)
    await fc.assert(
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

it('renders decimals as numbers on request', async () => {
  const codec = await avro(record('Price', { net: money, tax: ['null', money], raw: 'bytes' }))
  const json = '{"net":12345678901234567890.12,"tax":{"bytes":0.49},"raw":"1"}'
  expect(codec.render(codec.fromJson(json), 'number')).toBe(json)
})

describe('the default of a logical type', () => {
  const amount = { ...logical('bytes', 'decimal'), precision: 4, scale: 2 }
  const day = logical('int', 'date')

  it.each([
    [amount, 1.5, '1.5'],
    [['null', amount], 0, '0'],
    [day, '2020-01-02', '2020-01-02'],
    [[day, 'string'], '20200102', '20200102'],
  ])('may be a value of %j, unless it is valid otherwise', async (type, fallback, expected) => {
    const schema = record('R', {}, { name: 'n', type, default: fallback })
    const codec = await avro(schema)
    const read = (await avro(record('R', {}))).decode(framed(''), await reader(schema))
    expect(Object.values(read as object).map(String)).toEqual([expected])
    expect(codec.decode(codec.encode({}))).toEqual(read)
  })
})
