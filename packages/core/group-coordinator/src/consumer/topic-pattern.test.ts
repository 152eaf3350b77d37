import { expandedSize } from '@naru/base'
import fc from 'fast-check'
import { RE2JS, RE2JSException } from 're2js'
import { expect, it } from 'vitest'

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

it("bounds the size of RE2's program, whatever syntax surrounds a repeated group", () => {
  const property = fc.property(syntax, syntax, syntax, (before, inside, after) => {
    const pattern = `${before}(abcdefghijklmnopqrstuvwxyz${inside})${after}{50}`
    expect(programSize(pattern)).toBeLessThanOrEqual(3 * expandedSize(pattern))
  })
  fc.assert(property, { numRuns: 2000 })
})
