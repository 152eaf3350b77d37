import type { StandardSchemaV1 } from '@standard-schema/spec'
import * as fc from 'fast-check'
import * as v from 'valibot'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { defineTopic, ValidationError, validatedJson } from '../index.ts'

const context = { topic: 'orders', isKey: false }

async function write(schema: StandardSchemaV1, value: unknown, isKey = false): Promise<string> {
  return String(await validatedJson(schema).serialize(value, { ...context, isKey }))
}

async function read(schema: StandardSchemaV1, text: string | Buffer): Promise<unknown> {
  return validatedJson(schema).deserialize(Buffer.from(text), context)
}

describe('validatedJson', () => {
  it('reads back any value exactly, or rejects it when it is written', async () => {
    const options = { withBigInt: true, withMap: true, withSet: true, withTypedArray: true }
    // JSON has one kind of integer and no undefined field, and its objects have a prototype.
    const plain = (value: unknown): unknown => {
      if (typeof value === 'bigint')
        return Number.isSafeInteger(Number(value)) ? Number(value) : value
      if (Array.isArray(value)) return value.map(plain)
      expect(value instanceof Map || value instanceof Set).toBe(false)
      if (typeof value !== 'object' || value === null) return value === 0 ? 0 : value
      const entries = Object.entries(value).filter(([, item]) => item !== undefined)
      return Object.fromEntries(entries.map(([name, item]) => [name, plain(item)]))
    }
    await fc.assert(
      fc.property(fc.anything(options), fc.boolean(), async (value, isKey) => {
        const text = await write(z.unknown(), value, isKey).catch((error) => error)
        if (typeof text !== 'string') expect(text).toBeInstanceOf(ValidationError)
        else expect(await read(z.unknown(), text)).toEqual(plain(value))
      }),
      { numRuns: 500 },
    )
  })

  it.each<[string, StandardSchemaV1, unknown, string, unknown]>([
    ['drops unknown fields', z.object({ a: z.int() }), { a: 1, secret: 2 }, '{"a":1}', { a: 1 }],
    ['stores defaults', v.object({ a: v.optional(v.number(), 7) }), {}, '{"a":7}', { a: 7 }],
    ['transforms once', z.number().transform((euros) => euros * 100), 2, '2', 200],
    [
      'drops unknown fields beside a transform',
      z.array(z.object({ a: z.int().transform((a) => a * 2) })),
      [{ a: 1, secret: 2 }],
      '[{"a":1}]',
      [{ a: 2 }],
    ],
    [
      'keeps the fields that a transform renames',
      z.object({ a: z.int() }).transform(({ a }) => ({ b: a })),
      { a: 1 },
      '{"a":1}',
      { b: 1 },
    ],
    [
      'transforms to a Set',
      z.array(z.int()).transform((a) => new Set(a)),
      [1],
      '[1]',
      new Set([1]),
    ],
    ['keeps a date', z.coerce.date(), new Date(5), '"1970-01-01T00:00:00.005Z"', new Date(5)],
    ['keeps a bigint', z.coerce.bigint(), 2n ** 60n + 24n, `${2n ** 60n + 24n}`, 2n ** 60n + 24n],
    ['keeps a large double', z.number(), 2 ** 60, '1.152921504606847e+18', 2 ** 60],
    ['awaits a schema', z.string().transform(async (s) => `${s}!`), 'hi', '"hi"', 'hi!'],
  ])('%s', async (_, schema, value, text, result) => {
    expect(await write(schema, value)).toBe(text)
    expect(await read(schema, text)).toEqual(result)
  })

  it('stores a generated default, so that all consumers read the same one', async () => {
    let next = 0
    const id = z.int().default(() => next++)
    expect(await write(z.object({ id }), {})).toBe('{"id":0}')
    const cents = z.int().transform((euros) => euros * 100)
    await expect(write(z.object({ id, cents }), { cents: 1 })).rejects.toThrow('results differ')
  })

  it.each<[StandardSchemaV1, unknown, string]>([
    [z.object({ a: z.array(z.int()) }), { a: ['x'] }, 'a.0: Invalid input: expected number'],
    [v.object({ a: v.string() }), { a: 1 }, 'a: Invalid type: Expected string but received 1'],
    [z.array(z.int()), ['a', 'b', 'c', 'd', 'e'], 'received string; 2 more'],
    [z.date(), new Date(0), 'expected date, received string'],
    [z.object({ a: z.number().nullable() }), { a: Number.NaN }, 'field a must be representable'],
    [z.coerce.date(), new Date(Number.NaN), 'got Invalid Date'],
  ])('rejects a value that a consumer could not read: %#', async (schema, value, message) => {
    const written = write(schema, value)
    await expect(written).rejects.toThrow(message)
    await expect(written).rejects.toThrow('Invalid value for topic orders: ')
  })

  it.each([['{'], ['9007199254740993'], [Buffer.from([0x22, 0xff, 0x22])]])(
    'rejects the stored value %s instead of changing it',
    (text) => expect(read(z.number().or(z.string()), text)).rejects.toThrow(ValidationError),
  )

  it('gives equal keys equal bytes', async () => {
    const schema = z.record(z.string(), z.unknown())
    expect(await write(schema, { b: { d: 1, c: 2 }, a: 3 }, true)).toBe('{"a":3,"b":{"c":2,"d":1}}')
  })
})

describe('defineTopic', () => {
  it('stores the keys of a string schema without quotes', () => {
    const { keySerde } = defineTopic('users', { key: z.string().toLowerCase(), value: z.int() })
    expect(String(keySerde.serialize('Ada', context))).toBe('ada')
    expect(() => keySerde.serialize({} as never, context)).toThrow('use validatedJson(schema)')
  })

  it.each([
    ['a b', { value: z.int() }, 'Topic name must contain only'],
    ['a', {}, 'value must be a Standard Schema or a serde, got undefined'],
    ['a', { value: z.int(), keys: z.string() }, 'must be key or value, got keys'],
  ])('rejects an invalid definition: %#', (name, definition, message) => {
    expect(() => defineTopic(name, definition as never)).toThrow(message)
  })
})
