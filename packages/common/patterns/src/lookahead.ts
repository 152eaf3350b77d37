/**
 * Filters of Debezium and Kafka Connect often exclude names with lookahead, as `shop\.(?!tmp_).*`
 * does. The engine has only lookbehind. But a pattern matches a whole text exactly if the reversed
 * pattern matches the reversed text, and reversing turns lookahead into lookbehind: the example
 * becomes `.*(?<!_pmt)\.pohs`.
 */
import { tokens } from './tokens.ts'

const mirroredAnchors = new Map(Object.entries({ '^': '$', $: '^', '\\A': '\\z', '\\z': '\\A' }))

/** A group that is being read. Each of its alternatives is a list of operands with repetitions. */
interface Group {
  readonly opening: string
  readonly alternatives: string[][]
}

const capturingOpening = /^\((?:\?P?<\w+>)?$/

/** The engine rejects a capturing group inside of a lookbehind. */
export function withoutCaptures(pattern: string): string {
  return split(pattern)
    .map((token) => (capturingOpening.test(token) ? '(?:' : token))
    .join('')
}

export function hasLookahead(pattern: string): boolean {
  return split(pattern).some((token) => token === '(?=' || token === '(?!')
}

/**
 * Returns the reversed pattern, without capturing groups.
 *
 * @throws SyntaxError if the pattern also has lookbehind, or changes flags after its start.
 */
export function reversePattern(pattern: string): string {
  const [flags = ''] = /^\^?\(\?[\w-]+\)/.exec(pattern) ?? []
  const groups: Group[] = [{ opening: '', alternatives: [[]] }]
  const operands = () => groups.at(-1)?.alternatives.at(-1) as string[]
  for (const token of split(pattern.slice(flags.length))) {
    if (token === '|') groups.at(-1)?.alternatives.push([])
    else if (token.startsWith('('))
      groups.push({ opening: reverseOpening(token), alternatives: [[]] })
    else if (token === ')') {
      if (groups.length === 1) throw new SyntaxError('Pattern has an unmatched )')
      const group = groups.pop() as Group
      operands().push(`${group.opening}${reverseGroup(group)})`)
    } else if (/^(?:[*+?]|\{.+)$/.test(token)) {
      const operand = operands().pop()
      if (operand === undefined)
        throw new SyntaxError(`Pattern has nothing to repeat with ${token}`)
      operands().push(operand + token)
    } else operands().push(mirroredAnchors.get(token) ?? asOperand(token))
  }
  if (groups.length > 1) throw new SyntaxError('Pattern has an unmatched (')
  return flags.replace('^', '') + reverseGroup(groups[0] as Group)
}

function reverseGroup({ alternatives }: Group): string {
  return alternatives.map((operands) => operands.toReversed().join('')).join('|')
}

function reverseOpening(opening: string): string {
  if (opening === '(?=' || opening === '(?!') return `(?<${opening.at(-1)}`
  if (opening.endsWith(':')) return opening
  if (capturingOpening.test(opening)) return '(?:'
  throw new SyntaxError(`Pattern with lookahead must not contain ${opening}`)
}

/** Keeps a token from merging with its new neighbors, as `}2{a` would become a repetition. */
function asOperand(token: string): string {
  if (token === '{') return '\\{'
  if (token === '\\' || /^\[\^?\]?$|^\[.*[^\]]$/s.test(token))
    throw new SyntaxError(`Pattern must not end with ${token}`)
  return /^\\[\dxpP]/.test(token) ? `(?:${token})` : token
}

/** Like `tokens`, but the opening of a group is one token, and `\Q...\E` one for each character. */
function split(pattern: string): string[] {
  const opening = /\((?:\?(?:<?[=!]|>|P?<\w+>|[\w-]*[:)]))?/y
  const next = new RegExp(tokens, 'ysu')
  const parts: string[] = []
  for (let index = 0; index < pattern.length;) {
    const syntax = pattern[index] === '(' ? opening : next
    syntax.lastIndex = index
    const [token] = syntax.exec(pattern) as RegExpExecArray
    index += token.length
    if (!token.startsWith('\\Q')) parts.push(token)
    else parts.push(...Array.from(token.slice(2).replace(/\\E$/, ''), quoteCharacter))
  }
  return parts
}

function quoteCharacter(character: string): string {
  return `\\x{${character.codePointAt(0)?.toString(16)}}`
}
