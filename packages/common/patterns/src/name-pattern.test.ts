import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { compileNamePattern, splitPatterns } from './name-pattern.ts'

/** Patterns that mean the same in JavaScript, in which `openings` start the lookarounds. */
function patterns(openings: readonly string[]): fc.Arbitrary<string> {
  return fc.letrec<Record<'pattern' | 'item', string>>((tie) => {
    const group = (...starts: string[]) =>
      fc.tuple(fc.constantFrom(...starts), tie('pattern')).map((parts) => `${parts.join('')})`)
    const repeated = (operand: fc.Arbitrary<string>) =>
      fc
        .tuple(operand, fc.constantFrom('', '', '*', '+', '?', '*?', '{2}', '{1,2}'))
        .map((parts) => parts.join(''))
    const sequence = fc.array(tie('item'), { maxLength: 3 }).map((items) => items.join(''))
    return {
      pattern: fc.array(sequence, { minLength: 1, maxLength: 2 }).map((all) => all.join('|')),
      item: fc.oneof(
        { maxDepth: 2 },
        repeated(fc.constantFrom('a', 'b', '.', '.', '\\.', '[ab]', '[^a]', '\\w', '😀')),
        fc.constantFrom('^', '$', '\\b', '.*'),
        repeated(group('(', '(?:')),
        group(...openings),
      ),
    }
  }).pattern
}

const names = fc.array(fc.string({ unit: fc.constantFrom(...'abA.😀'), maxLength: 4 }), {
  minLength: 20,
})

it.each([
  ['lookahead', ['(?=', '(?!']],
  ['lookbehind', ['(?<=', '(?<!']],
])('matches the same names as JavaScript, with %s', async (_, openings) => {
  const property = fc.property(
    patterns(openings),
    names,
    fc.boolean(),
    (source, all, ignoresCase) => {
      const expected = new RegExp(`^(?:${source})$`, ignoresCase ? 'iu' : 'u')
      const pattern = compileNamePattern(source, { ignoresCase })
      expect(all.filter((name) => pattern.test(name))).toEqual(
        all.filter((name) => expected.test(name)),
      )
    },
  )
  await fc.assert(property, { numRuns: 300 })
})

it.each([
  ['shop\\.(?!tmp_).*', 'shop.orders', 'shop.tmp_orders'],
  ['^(?!.*_audit$).*$', 'orders_audit_log', 'orders_audit'],
  ['^((?!secret).)*$', 'shop.orders', 'shop.secrets'],
  ['shop.users.(?!(id|name)$).*', 'shop.users.identity', 'shop.users.id'],
  ['.*(?<!_tmp)', 'orders', 'orders_tmp'],
  ['(?i)(?!TMP).*', 'orders', 'tmp'],
  ['(?!x)\\Qa.b\\E+', 'a.bb', 'axb'],
  ['(?!x)}2{a', '}2{a', 'aa'],
  ['caf\\u00e9', 'café', 'cafe'],
  ['orders|payments', 'payments', 'orders2'],
])('%s matches %s, but not %s', (source, included, excluded) => {
  const pattern = compileNamePattern(source)
  expect([included, excluded].filter((name) => pattern.test(name))).toEqual([included])
})

it.each(['(a+)+b', '(?!(a+)+b)(a|aa)+c'])('does not backtrack in %s', (source) => {
  expect(compileNamePattern(source).test('a'.repeat(249))).toBe(false)
})

it.each([
  ['(a)\\1', 'patterns run on RE2, which has no backreferences'],
  ['(?!b)(a)\\1', 'patterns run on RE2, which has no backreferences'],
  ['a*+', 'patterns run on RE2, which has no possessive quantifiers'],
  ['(?>a)', 'patterns run on RE2, which has no atomic groups'],
  ['(?!a).*(?<!b)', 'Pattern with lookahead must not contain (?<!'],
  ['(?!a)b(?i)c', 'Pattern with lookahead must not contain (?i)'],
  ['(?!a', 'unmatched ('],
  ['(?!a))', 'unmatched )'],
  ['*(?!a)', 'nothing to repeat'],
  ['(?!a)][b', 'must not end with [b'],
  ['(?!a)b\\', 'must not end with \\'],
  [`(?!(${'a'.repeat(40)}){1000})`, 'must expand to at most 32768 characters'],
])('rejects %s', (source, message) => {
  expect(() => compileNamePattern(source)).toThrow(message)
})

it('splits a list only at the commas between patterns', () => {
  expect(splitPatterns('a{1,2}, b{3,},,c\\,d')).toEqual(['a{1,2}', 'b{3,}', 'c\\,d'])
})
