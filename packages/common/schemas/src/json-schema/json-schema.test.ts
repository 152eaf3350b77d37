import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { type CompatibilityPolicy, checkCompatibility, diffSchemas, parseSchema } from '../index.ts'

const $schema = 'https://json-schema.org/draft/2020-12/schema'
const [text, integer, number] = [{ type: 'string' }, { type: 'integer' }, { type: 'number' }]
const object = (properties: object, more = {}) => ({ type: 'object', properties, ...more })
const closed = { additionalProperties: false }
const ref = (name: string) => ({ $ref: `#/$defs/${name}` })

function parse(schema: unknown, references: Record<string, unknown> = {}) {
  return parseSchema({
    schemaType: 'JSON',
    schema: typeof schema === 'string' ? schema : JSON.stringify(schema),
    references: Object.entries(references).map(([name, json]) => ({
      name,
      schema: JSON.stringify(json),
    })),
  })
}

function problems(writer: unknown, reader: unknown, policy?: CompatibilityPolicy): string[] {
  return checkCompatibility({ level: 'BACKWARD', policy }, parse(reader), [parse(writer)]).map(
    ({ kind }) => kind,
  )
}

describe('parsing', () => {
  it('keeps numbers, key order and __proto__', () => {
    expect(parse('{ "z": 1.10, "__proto__": { "type": 9007199254740993 } }')).toMatchObject({
      canonical: '{"z":1.10,"__proto__":{"type":9007199254740993}}',
      normalized: '{"__proto__":{"type":9007199254740993},"z":1.10}',
    })
  })

  it.each([
    [{ $ref: '#/$defs/a~1b%20c', $defs: { 'a/b c': integer } }, {}],
    [{ $schema, $ref: '#n', $defs: { a: { $anchor: 'n', ...integer } } }, {}],
    [
      {
        $schema: 'http://json-schema.org/draft-04/schema#',
        $ref: '#n',
        definitions: { a: { id: '#n', ...integer } },
      },
      {},
    ],
    [{ $id: 'https://a.test/x/y', $ref: '../n' }, { 'https://a.test/n': integer }],
    [{ $id: 'urn:a:b', $ref: 'n.json' }, { 'n.json': integer }],
    [{ $ref: 'a#/$defs/n' }, { a: { definitions: { n: { $ref: './b' } } }, b: integer }],
  ])('resolves %j', (schema, references) => {
    expect(diffSchemas(parse(number), parse(schema, references))).toContainEqual({
      kind: 'TYPE_NARROWED',
      path: '#/',
    })
  })

  it.each([
    ['never fetched', { $ref: 'http://127.0.0.1/a' }],
    ['never fetched', { if: { $ref: 'file:///etc/hosts' } }],
    ['no such location', { $ref: '#/constructor' }],
    ['is cyclic', { $defs: { a: ref('b'), b: ref('a') } }],
    ['#/properties/a/type must be a JSON Schema type', object({ a: { type: 'int' } })],
    ['#/minLength must be an integer >= 0', { minLength: -1 }],
    ['a regular expression', { pattern: '(' }],
    ['line 2, column 1', '{"a":\n}'],
  ])('rejects with: %s', (message, schema) => {
    expect(() => parse(schema)).toThrow(message)
  })
})

describe('compatibility', () => {
  it.each([
    ['TYPE_CHANGED', { type: ['string', 'null'] }, text],
    ['TYPE_CHANGED', { $schema, properties: {} }, { $schema, maxProperties: 4 }],
    ['MAXIMUM_DECREASED', '{"maximum":9007199254740993}', '{"maximum":9007199254740992}'],
    ['EXCLUSIVE_MINIMUM_ADDED', { minimum: 3 }, { minimum: 3, exclusiveMinimum: true }],
    ['MULTIPLE_OF_EXPANDED', { multipleOf: 0.1 }, { multipleOf: 0.3 }],
    ['PATTERN_ADDED', text, { ...text, pattern: '^a' }],
    ['ENUM_ARRAY_NARROWED', '{"enum":[10,2]}', '{"enum":[1.0e1]}'],
    ['NOT_TYPE_EXTENDED', { not: integer }, { not: number }],
    ['SUM_TYPE_NARROWED', { anyOf: [number, integer, text] }, { anyOf: [integer, number] }],
    ['REQUIRED_ATTRIBUTE_ADDED', object({ a: text }), object({ a: text }, { required: ['a'] })],
    ['DEPENDENCY_ARRAY_ADDED', object({}), object({}, { dependencies: { a: ['b'] } })],
    ['ITEM_ADDED_TO_OPEN_CONTENT_MODEL', { items: [text] }, { $schema, prefixItems: [text, text] }],
    ['ADDITIONAL_ITEMS_REMOVED', { items: [text] }, { $schema, prefixItems: [text], items: false }],
    ['COMBINED_TYPE_SUBSCHEMAS_CHANGED', { ...text, enum: ['a', 'b'] }, { ...text, enum: ['a'] }],
  ])('reports %s in one direction only', (kind, wide, narrow) => {
    expect(problems(wide, narrow)).toEqual([kind])
    expect(problems(wide, narrow, 'LENIENT')).toEqual([kind])
    expect(problems(narrow, wide)).toEqual([])
  })

  it.each([
    ['OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL', object({}), object({ a: text })],
    ['PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL', object({ a: text }, closed), object({}, closed)],
    [
      'UNEVALUATED_PROPERTIES_REMOVED',
      object({}),
      object({}, { $schema, unevaluatedProperties: false }),
    ],
  ])('allows %s only when lenient', (kind, writer, reader) => {
    expect(problems(writer, reader)).toEqual([kind])
    expect(problems(writer, reader, 'LENIENT')).toEqual([])
    expect(problems(reader, writer)).toEqual([])
  })

  it('revises results that relied on a recursive type being compatible', () => {
    const version = (value: object) =>
      object(
        { first: { anyOf: [ref('a'), true] }, second: ref('b') },
        { $defs: { a: object({ b: ref('b'), value }), b: object({ a: ref('a') }) } },
      )
    const writer = { ...version(number), properties: { first: ref('a'), second: ref('b') } }
    expect(problems(writer, version(integer))).toContain('TYPE_NARROWED')
  })

  it('matches patternProperties without backtracking', () => {
    const rest = { patternProperties: { '^(a+)+$': integer }, ...closed }
    const adding = (name: string) => problems(object({}, rest), object({ [name]: text }, rest))
    expect(adding(`${'a'.repeat(200)}!`)).toEqual([])
    expect(adding('aaa')).toContain('PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL')
  })

  it.each([
    ['must use RE2 syntax', '^(?!x)'],
    ['too complex', 'a{1000}'.repeat(1000)],
  ])('rejects a pattern that it cannot match safely: %s', (message, pattern) => {
    const rest = { patternProperties: { [pattern]: text } }
    expect(() => problems(object({}, rest), object({ a: text }, rest))).toThrow(message)
  })

  it('pairs up alternatives whenever that is possible', async () => {
    const bounds = fc.uniqueArray(fc.nat(9), { minLength: 5, maxLength: 5 })
    const anyOf = (list: number[]) => ({ anyOf: list.map((maximum) => ({ maximum })) })
    await fc.assert(
      fc.property(bounds, bounds, (writer, reader) => {
        const fits = writer.toSorted().every((bound, index) => bound <= reader.toSorted()[index]!)
        expect(problems(anyOf(writer), anyOf(reader)).length === 0).toBe(fits)
      }),
      { seed: 1 },
    )
  })
})
