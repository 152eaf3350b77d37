import { expect, it } from 'vitest'
import { guessRenames, renameColumns } from './kept-indexes.ts'

/** A name in capitals has another type. */
const fieldsOf = (names: string) =>
  [...names].map((name) => ({ name, type: { kind: name < 'a' ? 'string' : 'int32' } as const }))

it.each([
  ['abc', 'axc', ['bx']],
  ['abc', 'xyc', ['ax', 'by']],
  ['ab', 'axy', ['bx']],
  ['abc', 'acx', []],
  ['ab', 'aX', []],
  ['ab', 'ba', []],
])('takes the change from %s to %s for the renames %j', (before, after, expected) => {
  expect(guessRenames(fieldsOf(before), fieldsOf(after)).map((it) => it.join(''))).toEqual(expected)
})

it.each([
  ['USING btree (id, text DESC)', 'USING btree (id, [last] DESC)'],
  [
    "USING btree (text(text)) WHERE (text <> 'text'::text)",
    "USING btree (text([last])) WHERE ([last] <> 'text'::text)",
  ],
  ['USING btree (context, "Text", "a""b")', 'USING btree (context, [last], [c])'],
  ['(`text`(10),`btree`)', '([last](10),[c])'],
])('renames only the columns in %s', (definition, expected) => {
  const renames = [
    ['text', 'middle'],
    ['middle', 'last'],
    ['a"b', 'c'],
    ['btree', 'c'],
  ] as const
  expect(renameColumns(definition, renames, (name) => `[${name}]`)).toBe(expected)
})
