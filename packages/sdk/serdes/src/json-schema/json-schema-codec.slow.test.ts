import { parseSchema } from '@naru/schemas'
import { describe, expect, it } from 'vitest'
import { compileSchema } from '../compile.ts'
import { Decimal, Temporal } from '../index.ts'
import { codecOf, framed } from '../testing/codecs.ts'
import './json-schema-codec.ts'

const json = (schema: unknown) => codecOf('JSON', schema)

describe('JSON Schema values', () => {
  it.each([
    [{}, 2n ** 63n - 1n, '9223372036854775807'],
    [{}, new Decimal('1234567890.0123456789'), '1234567890.0123456789'],
    [{ pattern: '^\\s\\p{L}$' }, '\u00a0é', '"\u00a0é"'],
    [{}, 0.1 + 0.2, '0.30000000000000004'],
    [{ multipleOf: 0.01, 'x-unknown': 1 }, 19.99, '19.99'],
    [{ type: 'integer', 'connect.type': 'int64' }, 1n, '1'],
    [{ type: ['null', 'number'], format: 'decimal' }, new Decimal('1.5'), '1.5'],
    [{ type: 'string', contentEncoding: 'base64' }, Buffer.from([255]), '"/w=="'],
    [{ type: 'string', format: 'date-time' }, new Temporal.Instant(0n), '"1970-01-01T00:00:00Z"'],
    [
      { type: 'integer', title: 'org.apache.kafka.connect.data.Date' },
      new Temporal.PlainDate(1970, 1, 2),
      '1',
    ],
  ])('%j has an exact encoding', async (item, value, text) => {
    const items = { anyOf: [{ type: 'null' }, { $ref: '#/definitions/item' }] }
    const codec = await json({ items, definitions: { item } })
    const data = codec.encode([value])
    expect(data.toString('utf8', 5)).toBe(`[${text}]`)
    expect(codec.decode(data)).toEqual([value])
    expect(codec.fromJson(codec.toJson(data))).toEqual(data)
  })

  it.each([
    [{ type: 'integer' }, 'x', ': must be integer, got "x"'],
    [{ required: ['sku'] }, {}, '.sku: must have required property'],
    [{ additionalProperties: false }, { typo: 1 }, '.typo: must NOT have additional'],
    [{ multipleOf: 86_400_000 }, 86_400_001, ': must be a multiple of 86400000'],
    [{ format: 'uuid' }, 'x', ': must match format "uuid"'],
    [{}, Number.NaN, ': expected a JSON value, got NaN'],
    [{}, new Date(Number.NaN), ': expected a JSON value'],
    [{}, undefined, ': expected a JSON value'],
    [{}, { a: /b/ }, '.a: expected a JSON value'],
  ])('reports the path of a violation of %j', async (items, item, message) => {
    const codec = await json({ properties: { list: { items } } })
    expect(() => codec.encode({ list: [item] })).toThrow(`$.list[0]${message}`)
  })

  it.each([
    ['http://json-schema.org/draft-04/schema#', { items: { minimum: 1, exclusiveMinimum: true } }],
    ['http://json-schema.org/draft-06/schema#', { items: { exclusiveMinimum: 1 } }],
    ['https://json-schema.org/draft/2019-09/schema', { unevaluatedItems: { const: 2 } }],
    ['https://json-schema.org/draft/2020-12/schema', { prefixItems: [{ const: 2 }] }],
  ])('supports %s', async ($schema, keywords) => {
    const codec = await json({ $schema, ...keywords })
    expect(codec.decode(codec.encode([2]))).toEqual([2])
    expect(() => codec.encode([1])).toThrow('$[0]')
  })

  it.each([undefined, 'https://example.com/list.json'])(
    'resolves references from %s',
    async ($id) => {
      const references = [
        { name: 'id.json', schema: '{"type":"integer","format":"int64","minimum":1}' },
      ]
      const codec = await codecOf('JSON', { $id, items: { $ref: 'id.json' } }, { references })
      expect(codec.decode(codec.encode([1]))).toEqual([1n])
      expect(() => codec.encode([0])).toThrow('$[0]: must be >= 1')
    },
  )

  it.each([
    [{ format: 'date-time' }, '2025-03-01T12:00:00.123456'],
    [{ format: 'date-time' }, ''],
    [{ format: 'date' }, '2025-03-01T12:00'],
    [{ format: 'date' }, '2025-02-30'],
    [{ contentEncoding: 'base64' }, 'not base64!'],
    [{ contentEncoding: 'base64' }, 'abcde'],
  ])('leaves text that does not match %o as it is', async (annotation, text) => {
    const codec = await codecOf('JSON', { type: 'string', ...annotation })
    expect(codec.decode(framed(Buffer.from(`"${text}"`).toString('hex')))).toBe(text)
  })

  it.each([
    [{ type: 'integer', format: 'int64' }, '1e+30'],
    [{ type: 'number', format: 'decimal' }, '"x"'],
    [{ type: 'integer', title: 'org.apache.kafka.connect.data.Time' }, '-1'],
    [{ type: 'string', format: 'date-time' }, '"2016-12-31T23:59:60Z"'],
    [{ pattern: '(', multipleOf: 0, allOf: [{ $ref: '#' }] }, '1'],
  ])('reads what another writer has stored under %j', async (schema, text) => {
    const data = framed(Buffer.from(text).toString('hex'))
    expect((await json(schema)).decode(data)).toEqual(JSON.parse(text))
  })

  it('prints the stored text on one line', async () => {
    const data = framed(Buffer.from('{ "b \\" ": 1.0,\n"1": [ 1E2 ] }').toString('hex'))
    expect((await json({})).toJson(data)).toBe('{"b \\" ":1.0,"1":[1E2]}')
  })

  it('counts only the properties of matching subschemas as evaluated', async () => {
    const codec = await json({
      $schema: 'https://json-schema.org/draft/2020-12/schema',
      anyOf: [{ properties: { a: { const: 1 } } }, { $ref: '#/$defs/b' }],
      $defs: { b: { properties: { b: true } } },
      unevaluatedProperties: false,
    })
    codec.encode({ a: 1, b: 1 })
    expect(() => codec.encode({ a: 2, b: 1 })).toThrow('$.a: must NOT have additional')
  })

  it.each([
    ['2019-09', { $recursiveAnchor: true }, { $recursiveRef: '#' }],
    ['2020-12', { $dynamicAnchor: 'node' }, { $dynamicRef: '#node' }],
  ])(
    'resolves a dynamic reference of draft %s to the outermost anchor',
    async (draft, anchor, child) => {
      const references = [
        { name: 'tree', schema: JSON.stringify({ ...anchor, properties: { child } }) },
      ]
      const $schema = `https://json-schema.org/draft/${draft}/schema`
      const schema = { $schema, ...anchor, $ref: 'tree', required: ['id'] }
      const codec = await codecOf('JSON', schema, { references })
      codec.encode({ id: 1, child: { id: 2 } })
      expect(() => codec.encode({ id: 1, child: {} })).toThrow('$.child.id')
    },
  )

  it.each([
    ['(?x) ^a b # comment', 'ab', 'a b'],
    ['^(?s)(?=a).\\Q.*\\E.\\Z', 'a.*\n', 'abc\n'],
    ['^\\h\\p{IsLatin}[\\p{Punct}]\\pL{1}}$', '\té!é}', '\tж!é}'],
    ['^\\h\\Z', ' ', 'hZ'],
    ['^[^]$', '\n', ''],
  ])('matches the pattern %s', async (pattern, valid, invalid) => {
    const codec = await json({ pattern })
    codec.encode(valid)
    expect(() => codec.encode(invalid)).toThrow('must match pattern')
  })

  it.each([
    [{ pattern: 'a++' }, 'must be a regular expression'],
    [{ patternProperties: { '\\p{InGreek}': true } }, 'must be a regular expression'],
    [{ multipleOf: 0 }, 'must be a number > 0'],
    [{ anyOf: [{ type: 'null' }, { $ref: '#' }] }, 'leads back to its own schema'],
  ])('cannot register %j, which no value can be checked against', (schema, reason) => {
    expect(() => parseSchema({ schemaType: 'JSON', schema: JSON.stringify(schema) })).toThrow(
      reason,
    )
  })

  it('validates with each copy of a fragment whose $id is repeated', async () => {
    const fragment = (type: string) => ({
      $id: '/fragment/1',
      properties: { id: { $ref: '#/definitions/id' } },
      definitions: { id: { type } },
    })
    const properties = { a: fragment('string'), default: fragment('integer') }
    const codec = await codecOf('JSON', { $id: '/edit/1', properties })
    codec.encode({ a: { id: 'x' }, default: { id: 1 } })
    expect(() => codec.encode({ default: { id: 'x' } })).toThrow('must be integer')
  })

  it('resolves a file that is reached by two relative paths', async () => {
    const base = 'https://example.com/schema'
    const unit = JSON.stringify({ $id: `${base}/core/unit.json`, type: 'string' })
    const size = JSON.stringify({ $id: `${base}/core/size.json`, items: { $ref: 'unit.json' } })
    const references = [
      {
        name: '../core/size.json',
        schema: size,
        references: [{ name: 'unit.json', schema: unit }],
      },
      { name: '../core/unit.json', schema: unit },
    ]
    const properties = { a: { $ref: '../core/size.json' }, b: { $ref: '../core/unit.json' } }
    const schema = { $id: `${base}/alerts/alert.json`, properties }
    const codec = await codecOf('JSON', schema, { references })
    codec.encode({ a: ['m'], b: 'm' })
    expect(() => codec.encode({ a: [1] })).toThrow('must be string')
  })

  it('validates against a reader schema', async () => {
    const codec = await json({})
    const reader = await compileSchema({ schemaType: 'JSON', schema: '{"required":["id"]}' })
    expect(() => codec.decode(codec.encode({}), reader)).toThrow('$.id')
  })
})

describe('hostile JSON Schema', { timeout: 30_000 }, () => {
  const attack = `${'a'.repeat(100)}!`

  it('matches patterns without backtracking', async () => {
    const codec = await json({ pattern: '^(a+)+$' })
    expect(() => codec.encode(attack)).toThrow('must match pattern')
  })

  it('interrupts patterns that need backtracking', async () => {
    const codec = await json({ pattern: '^(?=a)(a+)+$' })
    expect(() => codec.encode(attack)).toThrow('validation took more than')
    expect(codec.decode(codec.encode('aa'))).toBe('aa')
  })

  it('interrupts exponential references', async () => {
    const codec = await json({ items: { allOf: [{ $ref: '#' }, { $ref: '#' }] } })
    expect(() => codec.fromJson('['.repeat(60) + ']'.repeat(60))).toThrow('validation took more')
    expect(() => codec.fromJson('['.repeat(999) + ']'.repeat(999))).toThrow('levels deep')
  })

  it('rejects remote references', async () => {
    await expect(json({ $ref: 'http://127.0.0.1:1/a.json' })).rejects.toThrow('Invalid JSON')
  })

  it('treats names as data', async () => {
    const name = '"];throw 1;*/'
    const codec = await json({ properties: { [name]: { type: 'integer' } } })
    const value = { [name]: 1, ['__proto__']: { a: 1 } }
    expect(JSON.stringify(codec.decode(codec.encode(value)))).toBe(JSON.stringify(value))
  })
})
