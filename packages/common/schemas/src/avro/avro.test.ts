import { describe, expect, it } from 'vitest'
import {
  type CompatibilityLevel,
  checkCompatibility,
  diffSchemas,
  formatSchema,
  parseSchema,
} from '../index.ts'

const parse = (schema: unknown) => parseSchema({ schema: JSON.stringify(schema) })
const record = (fields: object[], name = 'R') => ({ type: 'record', name, fields })
const field = (name: string, type: unknown, more = {}) => ({ name, type, ...more })
const enumOf = (symbols: string, more = {}) => ({
  type: 'enum',
  name: 'E',
  symbols: [...symbols],
  ...more,
})
const fixed = (size: number) => ({ type: 'fixed', name: 'F', size })

describe('parsing', () => {
  it('keeps int64 defaults exact and checks their range', () => {
    const text = (value: bigint) =>
      `{"type":"record","name":"R","fields":[{"name":"a","type":"long","default":${value}}]}`
    const schema = text(2n ** 63n - 1n)
    expect(parseSchema({ schema })).toMatchObject({ canonical: schema, normalized: schema })
    expect(() => parseSchema({ schema: text(2n ** 63n) })).toThrow('R.a must be a valid long')
    expect(parseSchema({ schema: text(2n ** 63n), validate: false }).name).toBe('R')
  })

  it('sorts custom attributes only when normalizing', () => {
    expect(
      parseSchema({ schema: '{"z":1e3,"1":2,"logicalType":"date","type":"int"}' }),
    ).toMatchObject({
      canonical: '{"type":"int","z":1000.0,"1":2,"logicalType":"date"}',
      normalized: '{"type":"int","logicalType":"date","1":2,"z":1000.0}',
    })
  })

  it('inlines references only in the resolved format', () => {
    const inner = { name: 'F', schema: JSON.stringify(fixed(1)) }
    const outer = {
      name: 'R',
      schema: JSON.stringify(record([field('a', 'F')])),
      references: [inner],
    }
    const parsed = parseSchema({ schema: '["R", "F"]', references: [outer, inner] })
    expect(formatSchema(parsed, 'serialized')).toBe('["R","F"]')
    expect(JSON.parse(formatSchema(parsed, 'resolved'))).toEqual([
      record([field('a', fixed(1))]),
      'F',
    ])
  })

  it.each([
    ['Undefined type "X"', 'X'],
    ['Duplicate type int', ['int', 'int']],
    ['must not nest a union', [['int']]],
    ['Duplicate field a', record([field('a', 'int'), field('a', 'int')])],
    ['Cannot redefine type F', record([field('a', fixed(1)), field('b', fixed(2))])],
    ['got "a-b"', record([], 'a-b')],
    ['one of its symbols', enumOf('A', { default: 'B' })],
    ['The size of F', fixed(-1)],
    ['levels deep', record([field('a', 'R', { default: {} })])],
  ])('rejects with: %s', (message, schema) => {
    expect(() => parse(schema)).toThrow(message)
  })
})

describe('compatibility', () => {
  it.each([
    ['int', ['null', 'double'], ''],
    [['int', 'null'], 'long', 'TYPE_MISMATCH /'],
    ['int', ['null'], 'MISSING_UNION_BRANCH /'],
    [fixed(1), fixed(2), 'FIXED_SIZE_MISMATCH /size'],
    [enumOf('AB'), enumOf('A'), 'MISSING_ENUM_SYMBOLS /symbols'],
    [enumOf('AB'), enumOf('A', { default: 'A' }), ''],
    [record([], 'a.R'), record([], 'b.R'), ''],
    [record([]), record([], 'S'), 'NAME_MISMATCH /name'],
    [record([field('a', 'int')]), record([field('b', 'int', { aliases: ['a'] })]), ''],
    [record([]), record([field('a', 'int')]), 'READER_FIELD_MISSING_DEFAULT_VALUE /fields/0'],
  ])('resolves %j against %j', (writer, reader, expected) => {
    expect(
      diffSchemas(parse(writer), parse(reader))
        .map(({ kind, path }) => `${kind} ${path}`)
        .join(),
    ).toBe(expected)
  })

  it.each<[CompatibilityLevel, string, string]>([
    ['NONE', 'null', ''],
    ['BACKWARD', 'double', ''],
    ['BACKWARD', 'int', 'BACKWARD 1'],
    ['BACKWARD_TRANSITIVE', 'double', 'BACKWARD 0'],
    ['FORWARD', 'int', ''],
    ['FORWARD_TRANSITIVE', 'int', 'FORWARD 0'],
    ['FULL', 'long', ''],
    ['FULL', 'double', 'FORWARD 1'],
    ['FULL_TRANSITIVE', 'long', 'BACKWARD 0,FORWARD 0'],
  ])('applies %s to %s after string and long', (level, candidate, expected) => {
    const incompatibilities = checkCompatibility(
      { level },
      parse(candidate),
      ['string', 'long'].map(parse),
    )
    expect(
      incompatibilities.map((entry) => `${entry.direction} ${entry.previousIndex}`).join(),
    ).toBe(expected)
  })

  it('suggests a change to the candidate in either direction', () => {
    const recordWithField = (name: string) => parse(record([field(name, 'int')]))
    const [backward, forward] = checkCompatibility({ level: 'FULL' }, recordWithField('b'), [
      recordWithField('a'),
    ])
    expect(backward?.fix).toContain('Add a default to field b')
    expect(forward?.fix).toContain('Keep field a')
  })

  it('rejects a change of schema type', () => {
    const json = parseSchema({ schemaType: 'JSON', schema: '{}' })
    expect(checkCompatibility({ level: 'BACKWARD' }, json, [parse('int')])).toMatchObject([
      { kind: 'SCHEMA_TYPE_CHANGED' },
    ])
  })
})
