import { describe, expect, it } from 'vitest'
import { compileSchema } from '../compile.ts'
import { Decimal, Temporal } from '../index.ts'
import { codecOf } from '../testing/codecs.ts'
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

  it('rejects remote references and asynchronous schemas', async () => {
    await expect(json({ $ref: 'http://127.0.0.1:1/a.json' })).rejects.toThrow('Invalid JSON')
    await expect(json({ $async: true, type: 'string' })).rejects.toThrow('$async')
  })

  it('treats names as data', async () => {
    const name = '"];throw 1;*/'
    const codec = await json({ properties: { [name]: { type: 'integer' } } })
    const value = { [name]: 1, ['__proto__']: { a: 1 } }
    expect(JSON.stringify(codec.decode(codec.encode(value)))).toBe(JSON.stringify(value))
  })
})
