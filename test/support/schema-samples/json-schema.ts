import { Decimal, Temporal } from '@naru/serdes'
import {
  Choices,
  type Input,
  int64s,
  integer,
  listOf,
  literal,
  objectOf,
  oddNames,
  type Sample,
  texts,
} from './sample.ts'

const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown }
const amount = (text: string): Input => [new Decimal(text), text]
const text = (keywords: object) => ({ type: 'string', ...keywords })

const leaves: [schema: object, valid: Input[], invalid: Input[]][] = [
  [{ $async: true, nullable: true, type: 'boolean' }, [literal(true)], [literal(null)]],
  [{ type: 'integer', format: 'int64' }, int64s, [integer(2n ** 63n), literal(0.5)]],
  [{ type: 'integer' }, [integer(10n ** 30n)], [amount('9007199254740992.5')]],
  [{ maximum: 2 ** 53 }, [integer(2n ** 53n)], [integer(2n ** 53n + 1n)]],
  [{ enum: [rawJSON('9007199254740993')] }, [integer(2n ** 53n + 1n)], [integer(2n ** 53n)]],
  [{ multipleOf: 0.01 }, [amount('12345678901234567.89')], [amount('12345678901234567.891')]],
  [text({ format: 'unknown', 'x-rule': { $ref: 'nowhere' } }), texts, [literal(1)]],
  [text({ pattern: '(?i)^(?=a)\\w\\s\\z' }), [literal('A ')], [literal('B ')]],
  [text({ pattern: '^[\\w-.]\\-\\p{L}\\p{XDigit}$' }), [literal('.-éf')], [literal('.-p{L}f')]],
  [
    text({ format: 'date-time' }),
    [[new Temporal.Instant(0n), '"1970-01-01T00:00:00Z"'], literal('2025-03-01T17:31:00.10+02:00')],
    [literal('2025-03-01T17:31:00')],
  ],
  [
    text({ contentEncoding: 'base64' }),
    [[Buffer.from([255]), '"/w=="'], literal('_w'), literal('not base64!')],
    [literal(1)],
  ],
]

const dialects = [
  undefined,
  'https://example.com/unknown',
  ...['04', '06', '07'].map((draft) => `http://json-schema.org/draft-${draft}/schema#`),
  ...['2019-09', '2020-12'].map((draft) => `https://json-schema.org/draft/${draft}/schema`),
]
const names = [...oddNames, '', '$ref', 'a/b~c', '%', 'properties']

/** An object schema of any draft, with references of every kind, and a value for it. */
export function jsonSchemaSample(seed: string): Sample {
  const choices = new Choices(seed)
  const $schema = choices.pick(dialects)
  const idKey = $schema?.includes('04') ? 'id' : '$id'
  const references: { name: string; schema: string }[] = []

  function object(depth: number): [object, () => Input] {
    const members = choices.some(names, 4).map((name) => [name, any(depth + 1)] as const)
    const properties = Object.fromEntries(members.map(([name, [schema]]) => [name, schema]))
    const input = () => objectOf(members.map(([name, [, member]]) => [name, member()] as const))
    return [{ type: 'object', properties, required: members.map(([name]) => name) }, input]
  }

  function any(depth: number): [object, () => Input] {
    const kind = choices.below(depth > 3 ? 1 : 8)
    if (kind < 3) {
      const [schema, valid, invalid] = choices.pick(leaves)
      return [schema, () => choices.input(valid, invalid)]
    }
    if (kind === 3) return object(depth)
    const [schema, input] = any(depth + 1)
    if (kind === 4) return [{ type: 'array', items: schema }, () => listOf([input(), input()])]
    if (kind === 5) {
      const name = `${choices.pick(['', '../', 'urn:x:'])}file${references.length}.json`
      // A registry also parses this document on its own, where `id` works only in draft 4.
      const document = idKey === 'id' ? { $schema, ...schema } : schema
      references.push({ name, schema: JSON.stringify(document) })
      return [{ $ref: name }, input]
    }
    // Inlined fragments repeat their identifier.
    const fragment = {
      [idKey]: `/fragment/${depth}`,
      definitions: { 'a/%': schema },
      properties: { own: { $ref: '#/definitions/a~1%25' }, self: { $ref: '#' } },
    }
    const own = () => objectOf([['own', input()]])
    return [fragment, kind === 6 ? own : () => objectOf([['self', own()]])]
  }

  const [root, input] = object(0)
  const [value, json] = input()
  const schema = JSON.stringify({ $schema, ...root })
  return {
    source: { schemaType: 'JSON', schema, references },
    value,
    json,
    isValid: choices.isValid,
  }
}

const keys = ['a', 'b', 'ab']

/** Any small JSON value. */
export function randomJson(choices: Choices, depth = 0): unknown {
  const kind = choices.below(depth > 1 ? 1 : 3)
  if (kind === 0) return choices.pick([null, true, 0, 1, 2.5, -3, '', 'a', 'b😀'])
  const members = choices.some(keys, 3).map((key) => [key, randomJson(choices, depth + 1)] as const)
  return kind === 1 ? Object.fromEntries(members) : members.map(([, value]) => value)
}

/** A schema of draft 7 or 2020-12 that combines keywords at random. */
export function randomKeywords(choices: Choices, isModern: boolean, depth = 0): unknown {
  if (depth > 2 || (depth > 0 && choices.below(8) === 0)) return choices.below(3) > 0
  const schema = () => randomKeywords(choices, isModern, depth + 1)
  const list = () => Array.from({ length: 1 + choices.below(2) }, schema)
  const map = () => Object.fromEntries(choices.some(keys, 2).map((key) => [key, schema()]))
  const count = () => choices.below(3)
  const types = ['null', 'boolean', 'integer', 'number', 'string', 'array', 'object']
  const modern = {
    prefixItems: list,
    minContains: count,
    maxContains: count,
    dependentSchemas: map,
    dependentRequired: () => ({ a: ['b'] }),
  }
  const keywords: Record<string, () => unknown> = {
    ...fill(['not', 'if', 'then', 'else', 'contains', 'propertyNames'], schema),
    ...fill(['additionalProperties', 'items'], schema),
    ...fill(['allOf', 'anyOf', 'oneOf'], list),
    ...fill(['properties', 'patternProperties'], map),
    ...fill(['minimum', 'maximum', 'exclusiveMinimum', 'exclusiveMaximum'], count),
    ...fill(
      ['Length', 'Items', 'Properties'].flatMap((unit) => [`min${unit}`, `max${unit}`]),
      count,
    ),
    type: () => [...new Set([choices.pick(types), ...choices.some(types, 3)])],
    enum: () => [randomJson(choices, 1), 'c'],
    const: () => randomJson(choices, 1),
    required: () => choices.some(keys, 2),
    multipleOf: () => choices.pick([0.5, 2]),
    pattern: () => choices.pick(['^a', '^..$']),
    uniqueItems: () => true,
    ...(isModern ? modern : { items: list, additionalItems: schema, dependencies: map }),
  }
  const chosen = choices.some(Object.entries(keywords), 5)
  return Object.fromEntries(chosen.map(([keyword, generate]) => [keyword, generate()]))
}

function fill(keywords: readonly string[], generate: () => unknown) {
  return Object.fromEntries(keywords.map((keyword) => [keyword, generate]))
}
