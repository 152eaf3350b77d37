/** Patterns come from clients, so they run only on RE2, which matches in linear time. */

import type { RE2JS } from 're2js'
import { getOrCreate } from '../collections.ts'
import { unexpected } from '../json.ts'
import { loadRe2 } from '../libraries.ts'
import { abbreviate, type Budget, invalid } from '../limits.ts'

const maxPatternLength = 8192
/** RE2's own limit on the product of nested repetition counts. */
const maxRepetitions = 1000

export function validatePattern(pattern: string, subject: string): string {
  if (pattern.length > maxPatternLength) {
    unexpected(subject, `at most ${maxPatternLength} characters`, pattern)
  }
  // Schemas written for Java validators often start with inline flags.
  const body = pattern.replace(/^\^?\(\?[imsux]+\)/, '')
  // Without the `u` flag, which is costly to parse, a range of astral characters seems reversed.
  const basic = body.replace(/\\u\{[\da-f]+\}|[\u{10000}-\u{10ffff}]/giu, '\\w')
  try {
    RegExp(basic)
    return pattern
  } catch {
    return unexpected(subject, 'a regular expression', pattern)
  }
}

export type PatternMatcher = (pattern: string, name: string) => boolean

export function patternMatcher(budget: Budget): PatternMatcher {
  const programs = new Map<string, RE2JS>()
  return (pattern, name) => {
    const program = getOrCreate(programs, pattern, () => compile(pattern, budget))
    budget.spend(4 + (program.programSize() * (name.length + 1)) / 8)
    return program.matcher(name).find()
  }
}

function compile(pattern: string, budget: Budget): RE2JS {
  const repetitions = pattern
    .matchAll(/\{(\d+)(?:,(\d*))?\}/g)
    .reduce((product, [, min, max]) => product * Math.max(1, Number(max || min)), 1)
  // Unicode classes and case folding expand to large tables.
  const stepsPerCharacter = /\\p|\(\?[a-z]*i/i.test(pattern) ? 10_000 : 100
  budget.spend(pattern.length * (stepsPerCharacter + 10 * Math.min(repetitions, maxRepetitions)))
  const re2 = loadRe2()
  try {
    return re2.RE2JS.compile(re2.RE2JS.translateRegExp(pattern))
  } catch (error) {
    if (!(error instanceof re2.RE2JSException)) throw error
    return invalid(
      `patternProperties key ${abbreviate(pattern)} must use RE2 syntax, without lookarounds or backreferences, to be matched against added or removed properties`,
    )
  }
}
