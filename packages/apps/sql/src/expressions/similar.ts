/**
 * Translates the pattern of `SIMILAR TO` to RE2, with the meaning that it has in PostgreSQL: the
 * wildcards of `LIKE`, the operators `| * + ? {m,n} ( )`, and lists of characters in brackets. A
 * dot is an ordinary character. DuckDB differs, in that it takes a plain regular expression.
 */
import { quotePattern } from '@naru/patterns'
import { EvaluationError } from '../errors.ts'

const operators: Readonly<Record<string, string>> = { '%': '.*', _: '.', '(': '(?:' }

/** @throws EvaluationError if an escape or a list is incomplete. RE2 checks the rest. */
export function translateSimilar(pattern: string, escapeCharacter = '\\'): string {
  const characters = [...pattern]
  let position = 0

  const take = (expected: string): string => {
    const character = characters[position++]
    if (character !== undefined) return character
    throw new EvaluationError(`The pattern of SIMILAR TO ends before ${expected}: '${pattern}'`)
  }

  /** Apart from classes such as `\d`, engines disagree on an escaped letter, digit or quote. */
  const escaped = (): string => {
    const character = take('the escaped character')
    if (/[dswDSW]/.test(character)) return `\\${character}`
    if (!/[a-z0-9"]/i.test(character)) return literal(character)
    throw new EvaluationError(
      `SIMILAR TO can escape an operator, or one of the classes d, s, w, D, S and W, got ${character}`,
    )
  }

  /** A `]` that comes first is a member, and so is the one that ends a class like `[:alpha:]`. */
  const list = (): string => {
    const negation = characters[position] === '^' ? take('^') : ''
    let members = ''
    for (let next = take(']'); next !== ']' || members === ''; next = take(']')) {
      if (next === escapeCharacter) members += escaped()
      else if (next === '[' && characters[position] === ':') members += namedClass()
      else if (next === '[') throw nestedList(pattern)
      else members += next === '-' ? next : literal(next)
    }
    return `[${negation}${members}]`
  }

  const namedClass = (): string => {
    let text = '['
    while (!text.endsWith(':]')) text += take(':]')
    return text.toLowerCase()
  }

  let source = ''
  while (position < characters.length) {
    const next = take('a character')
    if (next === escapeCharacter) source += escaped()
    else if (next === '[') source += list()
    else source += operators[next] ?? ('|*+?{})'.includes(next) ? next : quotePattern(next))
  }
  return source
}

/**
 * PostgreSQL reads `[.a.]` and `[=a=]` in a list as `a`. After any other `[` in a list, it takes
 * the following wildcards literally.
 */
const nestedList = (pattern: string) =>
  new EvaluationError(`In a list of SIMILAR TO, [ must be escaped, got '${pattern}'`)

/** Stands for the character itself, both within a list and outside of one. */
const literal = (character: string) => `\\x{${character.codePointAt(0)?.toString(16)}}`
