import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  checkCompatibility,
  formatSchema,
  InvalidSchemaError,
  type ParsedSchema,
  parseSchema,
  type ResolvedReference,
  type SchemaType,
  schemaLimits,
  schemaTypes,
} from './index.ts'

const times = <T>(length: number, make: (index: number) => T) =>
  Array.from({ length }, (_, index) => make(index))
const json = (schema: unknown) =>
  parseSchema({ schemaType: 'JSON', schema: JSON.stringify(schema) })

describe('limits', { timeout: 60_000 }, () => {
  it.each<[SchemaType, string, string]>([
    ['AVRO', '', '['],
    ['JSON', '', '{"not":'],
    ['PROTOBUF', '', 'message M {'],
    ['PROTOBUF', 'option a = ', '{a:'],
  ])('reject deep nesting in %s: %s%s', (schemaType, prefix, level) => {
    expect(() => parseSchema({ schemaType, schema: prefix + level.repeat(50_000) })).toThrow(
      'levels deep',
    )
  })

  it('reject oversized text', () => {
    expect(() => json('é'.repeat(schemaLimits.maxSchemaBytes / 2))).toThrow('at most 2097152 bytes')
  })

  it('reject a schema whose normalized text could not be parsed again', () => {
    const schema = `${'message M {'.repeat(10)} option (a)${'.b'.repeat(250)} = 1; ${'}'.repeat(10)}`
    expect(() => parseSchema({ schemaType: 'PROTOBUF', schema })).toThrow('levels deep')
  })

  it('reject cyclic references, and visit shared ones once', () => {
    const leaves: ResolvedReference[] = []
    let references = leaves
    for (let level = 0; level < 60; level++) {
      references = times(2, (index) => ({ name: `${level}.${index}`, schema: '"int"', references }))
    }
    expect(parseSchema({ schema: '"int"', references }).canonical).toBe('"int"')
    leaves.push(...references)
    expect(() => parseSchema({ schema: '"int"', references })).toThrow('is cyclic')
  })

  it('cap the report for a type that is used exponentially often', () => {
    const version = (type: string) => {
      const levels = times(60, (index) => ({
        items: times(2, () => ({ $ref: `#/levels/${index + 1}` })),
      }))
      return json({ $ref: '#/levels/0', levels: [...levels, { type }] })
    }
    expect(
      checkCompatibility({ level: 'FULL' }, version('null'), [version('string')]),
    ).toHaveLength(schemaLimits.maxIncompatibilities)
  })

  it('allow a large union to grow, but end a quadratic search', () => {
    const union = (size: number, first: number) =>
      json({ oneOf: times(size, (index) => ({ const: first + index })) })
    const check = (candidate: ParsedSchema) =>
      checkCompatibility({ level: 'BACKWARD' }, candidate, [union(2000, 1)])
    expect(check(union(2001, 0))).toEqual([])
    expect(() => check(union(2000, 5000))).toThrow('too complex')
  })
})

describe('mutated schemas', { timeout: 60_000 }, () => {
  const samples = {
    AVRO: `{"type":"record","name":"a.R","aliases":["S"],"__proto__":{"x":1},"fields":[
      {"name":"__proto__","type":["null","R",{"type":"map","values":"long"}],"default":null},
      {"name":"e","type":{"type":"enum","name":"E","namespace":"","symbols":["A"],"default":"A"}},
      {"name":"f","type":{"type":"fixed","name":"F","size":2},"order":"ignore","doc":"E"}]}`,
    JSON: `{"$schema":"https://json-schema.org/draft/2020-12/schema","type":["object","null"],
      "properties":{"__proto__":{"$ref":"#"},"a":{"prefixItems":[true],"items":false}},
      "patternProperties":{"^a":{"oneOf":[{"enum":[1,"b"]},{"not":{"multipleOf":0.5}}]}},
      "required":["a"],"additionalProperties":{"maxLength":3}}`,
    PROTOBUF: `syntax = "proto2"; package a.b; option java_package = "c"; option (x).y = {z: [1, 2]};
      message __proto__ { optional E e = 1 [default = A]; map<string, __proto__> m = 2;
        oneof o { bytes b = 3; } reserved 5 to 7; extensions 9; repeated group G = 4 {} }
      enum E { A = 0; } extend __proto__ { optional bool constructor = 9; }`,
  }
  const edits = fc.array(fc.tuple(fc.nat(), fc.nat()), { minLength: 1, maxLength: 2 })
  const runs = { seed: 1, numRuns: 500, unbiased: true }

  function mutate<T>(items: T[], replacements: [number, number][]): T[] {
    return replacements.reduce(
      (result, [to, from]) => result.with(to % items.length, items[from % items.length]!),
      items,
    )
  }

  function expectRejectedOrStable(original: ParsedSchema, schema: string): void {
    const { schemaType } = original
    let parsed: ParsedSchema
    try {
      parsed = parseSchema({ schemaType, schema })
      checkCompatibility({ level: 'FULL' }, parsed, [original])
    } catch (error) {
      if (error instanceof InvalidSchemaError) return
      throw error
    }
    for (const form of ['canonical', 'normalized'] as const) {
      const reparsed = parseSchema({ schemaType, schema: parsed[form] })
      expect(reparsed[form]).toBe(parsed[form])
      expect(checkCompatibility({ level: 'FULL' }, reparsed, [parsed]), schema).toEqual([])
    }
  }

  it.each(schemaTypes)(
    'are rejected or have stable, equivalent texts in %s',
    async (schemaType) => {
      const original = parseSchema({ schemaType, schema: samples[schemaType] })
      const tokens = samples[schemaType].match(/"[^"]*"|\w+|\S/g)!
      const print = (list: string[]) => list.join(schemaType === 'PROTOBUF' ? ' ' : '')
      await fc.assert(
        fc.property(edits, (changes) =>
          expectRejectedOrStable(original, print(mutate(tokens, changes))),
        ),
        runs,
      )
    },
  )

  it('are rejected or have stable, equivalent texts as descriptors', async () => {
    const original = parseSchema({ schemaType: 'PROTOBUF', schema: samples.PROTOBUF })
    const bytes = [...Buffer.from(formatSchema(original, 'serialized'), 'base64')]
    await fc.assert(
      fc.property(edits, (changes) =>
        expectRejectedOrStable(original, Buffer.from(mutate(bytes, changes)).toString('base64')),
      ),
      runs,
    )
  })
})
