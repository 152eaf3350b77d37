import * as fc from 'fast-check'
import { RE2JS, RE2JSException } from 're2js'
import { expect, it } from 'vitest'
import { compilePattern, quotePattern } from './compile.ts'
import { expandedSize } from './pattern-size.ts'

const repetitions = '* + ? {1} {0,1} {2,} {01} (?i) \\Q\\E'.split(' ')
const classParts = '[ [ ] ^ - +- [:a:] [:word:] \\d \\pL \\x41 \\101 \\ 😀'.split(' ')
const groupParts = '( (?: (?P<n> ) | \\Q \\E \\x{29} \\p{L} a'.split(' ')
const syntax = fc.oneof(
  ...[repetitions, classParts, [...repetitions, ...classParts, ...groupParts]].map((parts) =>
    fc.string({ unit: fc.constantFrom(...parts), maxLength: 5 }),
  ),
  fc.constant(''),
)

/** Returns 0 for an invalid pattern. */
function programSize(pattern: string): number {
  try {
    return RE2JS.compile(pattern).programSize()
  } catch (error) {
    if (error instanceof RE2JSException) return 0
    throw error
  }
}

it("bounds the size of RE2's program, whatever syntax surrounds a repeated group", async () => {
  const property = fc.property(syntax, syntax, syntax, (before, inside, after) => {
    const pattern = `${before}(abcdefghijklmnopqrstuvwxyz${inside})${after}{50}`
    expect(programSize(pattern)).toBeLessThanOrEqual(3 * expandedSize(pattern))
  })
  await fc.assert(property, { numRuns: 2000 })
})

it('matches exactly the text that it has quoted', async () => {
  const property = fc.property(fc.string(), fc.string(), (text, other) => {
    const pattern = compilePattern(quotePattern(text))
    expect([pattern.matches(text), pattern.matches(other)]).toEqual([true, other === text])
  })
  await fc.assert(property)
})

it('builds no one-pass automaton for a large anchored pattern, and keeps its meaning', () => {
  const letters = Array.from({ length: 400 }, (_, index) => String.fromCodePoint(0x4e00 + index))
  const pattern = compilePattern(`^(${letters.join('?')})$`)
  expect(pattern.re2()).toHaveProperty('onepass', null)
  const last = letters.at(-1) as string
  expect(pattern.exec(last)?.[1]).toBe(last)
  expect(['', 'x', `x${last}`].filter((text) => pattern.test(text))).toEqual([])
})

it.each([
  ['a(?!b)', 'patterns run on RE2, which has no lookahead'],
  ['(?<=a)b', 'patterns run on RE2, which has no lookbehind'],
  [`^(${'a'.repeat(100)}`, 'missing closing ): `^(aaa'],
])('explains why it rejects %s', (source, message) => {
  expect(() => compilePattern(source)).toThrow(message)
})
