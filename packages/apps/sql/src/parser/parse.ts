import type { IToken } from 'chevrotain'
import { didYouMean, locate, type Span, SqlError } from '../errors.ts'
import type { Statement } from './ast.ts'
import { StatementGrammar } from './statement-grammar.ts'
import { syntaxError } from './syntax-errors.ts'
import { isQuoted, spanOf, tokenize, Variable } from './tokens.ts'

const maxScriptLength = 4 << 20
/** A quoted text, a comment, a word, a symbol, or the end. */
const roughToken = /'[^']*'|`[^`]*`|"[^"]*"|--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|\w+|\S|$/g

type Variables = Readonly<Record<string, unknown>>

let grammar: StatementGrammar | undefined

/**
 * Parses statements that end with semicolons; the last one may lack it. `${name}` stands for one
 * of `variables` or of those that earlier statements `DEFINE`, in any case.
 */
export function parseScript(script: string, variables?: Variables): Statement[] {
  return [...statementsOf(script, variables)]
}

/** Like `parseScript`, one statement at a time. `maxTokens` bounds the time that each takes. */
export function* statementsOf(
  script: string,
  variables: Variables = {},
  maxTokens = Infinity,
): Generator<Statement> {
  checkLength(script.length)
  const defined = new Map(Object.entries(variables).map(([k, v]) => [k.toUpperCase(), String(v)]))
  let length = script.length
  const lookUp = (name: string) => {
    const value = defined.get(name.toUpperCase())
    length += value?.length ?? 0
    checkLength(length)
    return value
  }
  for (const original of splitAtSemicolons(script, maxTokens)) {
    const tokens = original.map((token) => substitute(token, lookUp, defined))
    const statement = parseTokens(tokens, script)
    if (statement.kind === 'define') defined.set(statement.name.toUpperCase(), statement.value)
    if (statement.kind === 'undefine') defined.delete(statement.name.toUpperCase())
    yield statement
  }
}

/** Parses exactly one statement. */
export function parseStatement(text: string, variables?: Variables): Statement {
  return onlyStatement(parseScript(text, variables))
}

/** Parses the `text` of a statement for use in another, where all of it has the position `at`. */
export function parseEmbedded(text: string, at: Span): Statement {
  const [tokens = []] = splitAtSemicolons(text, Infinity)
  const moved = tokens.map((token) => ({ ...token, startOffset: at.start, endOffset: at.end }))
  return { ...parseTokens(moved, ''), text }
}

export function onlyStatement([statement, extra]: readonly Statement[]): Statement {
  if (statement !== undefined && extra === undefined) return statement
  throw new SqlError('SYNTAX', 'Expected exactly one statement', { at: extra?.at })
}

/**
 * Rejects Flink's hints that change a result, which would be ignored as comments. The parser itself
 * accepts them, because a stored query may have one.
 */
export function checkQueryHints(script: string, { at }: Statement): void {
  const source = script.slice(at.start, at.end)
  if (!source.includes('/*+') && !script.slice(at.end).trimStart().startsWith('/*+')) return
  // A hint can follow the last token of its statement.
  for (const { 0: text, index } of script.slice(at.start).matchAll(roughToken)) {
    if (text === ';') return
    const name = text.startsWith('/*+') && /\b(STATE_TTL|OPTIONS)\s*\(/i.exec(text)?.[1]
    if (!name) continue
    throw new SqlError('SYNTAX', `The hint ${name} is not supported`, {
      at: { start: at.start + index, end: at.start + index + text.length },
      hint: 'Set a property such as STATE_TTL or START_FROM in the WITH clause of the query.',
    })
  }
}

function checkLength(length: number): void {
  if (length <= maxScriptLength) return
  throw new SqlError('LIMIT_EXCEEDED', `A script must have at most ${maxScriptLength} characters`)
}

/** Tokenizes one statement at a time, because the lexer cannot pause or stop early. */
function* splitAtSemicolons(script: string, maxTokens: number): Generator<IToken[]> {
  let [start, count] = [0, 0]
  for (const { 0: text, index } of script.matchAll(roughToken)) {
    if (++count > maxTokens) {
      const message = `A statement must have at most ${maxTokens} words and symbols`
      throw new SqlError('LIMIT_EXCEEDED', message, { at: { start: index, end: index + 1 } })
    }
    if (text !== ';' && text !== '') continue
    const tokens = tokenize(script.slice(start, index), start)
    start = index + 1
    if (tokens.length === 0) continue
    count = 0
    yield tokens
  }
}

/** A variable stands for one name or literal, or for part of a quoted one. It cannot add syntax. */
function substitute(
  token: IToken,
  lookUp: (name: string) => string | undefined,
  defined: ReadonlyMap<string, string>,
): IToken {
  const at = spanOf(token)
  if (isQuoted(token)) {
    const quote = token.image.charAt(0)
    const image = token.image.replace(
      /\$\{(\w+)\}/g,
      (reference, name) => lookUp(name)?.replaceAll(quote, quote + quote) ?? reference,
    )
    return image === token.image ? token : { ...token, image, endOffset: at.end }
  }
  if (token.tokenType !== Variable) return token
  const name = token.image.slice(2, -1)
  const value = lookUp(name)
  if (value === undefined) {
    const hint = didYouMean(name, defined.keys()) ?? `Define it with DEFINE ${name} = '...'.`
    throw new SqlError('SYNTAX', `Variable ${name} is not defined`, { at, hint })
  }
  const [first, ...rest] = tokenize(value)
  const isNegative =
    first?.image === '-' && rest.length === 1 && /^[\d.]/.test(rest[0]?.image ?? '')
  const replacement = isNegative ? rest.pop() : first
  if (replacement === undefined || rest.length > 0 || !/^[\w.'"`]/.test(replacement.image)) {
    const message = `Variable ${name} must be one name or literal, got ${value.slice(0, 40)}`
    throw new SqlError('SYNTAX', message, { at })
  }
  const image = (isNegative ? '-' : '') + replacement.image
  return { ...replacement, image, startOffset: at.start, endOffset: at.end }
}

function parseTokens(tokens: IToken[], script: string): Statement {
  const spans = tokens.map(spanOf)
  const at = { start: spans[0]?.start ?? 0, end: spans.at(-1)?.end ?? 0 }
  grammar ??= new StatementGrammar()
  const parser = grammar
  parser.input = tokens
  parser.nesting = 0
  parser.repeatedNodes = 0
  parser.namedQueries = []
  const body = locate(at, () => parser.statement())
  const [error] = parser.errors
  if (error !== undefined) {
    throw syntaxError(error.message, error.token, tokens, { start: at.end, end: at.end + 1 })
  }
  const parts = tokens.map(
    ({ image, startOffset }, index) =>
      script.slice(spans[index - 1]?.end ?? startOffset, startOffset) + image,
  )
  return { ...body, text: `${parts.join('')};`, at }
}
