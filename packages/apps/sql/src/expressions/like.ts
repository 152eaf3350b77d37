/** `LIKE`, `ILIKE` and `SIMILAR TO`, which are translated to RE2 to bound the time of a match. */
import { compilePattern, type Pattern, quotePattern } from '@naru/patterns'
import type { Typed } from '../analyzer/typed.ts'
import { SqlError } from '../errors.ts'
import { memoizeLast } from '../functions/builders.ts'
import { checkpoint } from '../functions/limits.ts'
import { checkPatternLength, matcherOf } from '../functions/scalar/regexp.ts'
import { translateSimilar } from './similar.ts'

type Like = Extract<Typed, { kind: 'like' }>

/**
 * Returns a matcher that keeps its last pattern compiled.
 *
 * @throws SqlError if the pattern of `SIMILAR TO` is a malformed literal.
 */
export function likeMatcher(node: Like): (text: string, pattern: string) => boolean {
  const compiled = memoizeLast((pattern) => compile(pattern, node))
  const [, literal] = node.operands
  if (node.operator === 'SIMILAR TO' && literal?.kind === 'constant' && literal.value !== null) {
    try {
      compiled(literal.value as string)
    } catch (error) {
      throw new SqlError('INVALID_ARGUMENT', (error as Error).message, { at: literal.syntax.at })
    }
  }
  return (text, pattern) => {
    checkpoint()
    return matcherOf(compiled(pattern), text).matches()
  }
}

function compile(pattern: string, node: Like): Pattern {
  checkPatternLength(pattern)
  const translate = node.operator === 'SIMILAR TO' ? translateSimilar : translateLike
  const ignoresCase = node.operator === 'ILIKE'
  return compilePattern(translate(pattern, node.escape), { isDotAll: true, ignoresCase })
}

function translateLike(pattern: string, escapeCharacter: string | undefined): string {
  let source = ''
  let isEscaped = false
  for (const character of pattern) {
    if (!isEscaped && character === escapeCharacter) {
      isEscaped = true
      continue
    }
    const wildcard = isEscaped ? undefined : { '%': '.*', _: '.' }[character]
    source += wildcard ?? quotePattern(character)
    isEscaped = false
  }
  return source
}
