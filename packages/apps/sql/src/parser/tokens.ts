import { createToken, type IToken, Lexer, type TokenType } from 'chevrotain'
import { type Span, SqlError } from '../errors.ts'

const category = (name: string, label: string) => createToken({ name, label, pattern: Lexer.NA })

export const Identifier = category('Identifier', 'a name')
export const ComparisonSymbol = category('ComparisonSymbol', 'a comparison')
export const SignSymbol = category('SignSymbol', 'a sign')
export const ProductSymbol = category('ProductSymbol', 'an operator')

const token = (name: string, label: string, pattern: RegExp, ...categories: TokenType[]) =>
  createToken({ name, label, pattern, categories })

const Word = token('Word', 'a name', /\d*[A-Za-z_][\w@]*/, Identifier)
const QuotedName = token('QuotedName', 'a name', /(?:`[^`]*`)+|(?:"[^"]*")+/, Identifier)
export const Text = token('Text', 'a string', /(?:'[^']*')+/)
export const Integer = token('Integer', 'an integer', /\d+(?![\w.])/)
export const Fraction = token(
  'Fraction',
  'a number',
  /(?:\d+\.\d*|\.\d+)(?:e[+-]?\d+)?|\d+e[+-]?\d+(?!\w)/i,
)
export const Variable = token('Variable', 'a variable', /\$\{\w+\}/)

const symbolCategories = {
  '->': [],
  '=>': [],
  ':=': [],
  '::': [],
  '||': [],
  '<>': [ComparisonSymbol],
  '!=': [ComparisonSymbol],
  '<=': [ComparisonSymbol],
  '>=': [ComparisonSymbol],
  '<': [ComparisonSymbol],
  '>': [ComparisonSymbol],
  '=': [ComparisonSymbol],
  '+': [SignSymbol],
  '-': [SignSymbol],
  '*': [ProductSymbol],
  '/': [ProductSymbol],
  '%': [ProductSymbol],
  '(': [],
  ')': [],
  '[': [],
  ']': [],
  ',': [],
  '.': [],
  ';': [],
} satisfies Record<string, TokenType[]>

const wordsOf = (text: string) => text.trim().split(/\s+/)

/** Keywords that must be quoted to be used as names. */
const reservedWords = wordsOf(`
  ALL AND AS BETWEEN BY CASE CAST CREATE DISTINCT DROP ELSE END EXISTS FALSE FROM FULL GROUP
  HAVING IN INNER INSERT INTO IS JOIN LEFT LIKE LIMIT NOT NULL ON OR OUTER RIGHT SELECT STREAM
  TABLE THEN TRUE VALUES WHEN WHERE WINDOW WITH WITHIN
`)

const contextualWords = wordsOf(`
  DESCRIPTOR
  ADD ADVANCE ALTER ARRAY ASSERT AT BEGINNING CHANGES COLUMN CONNECTOR CONNECTORS DEFINE DELETE
  DESCRIBE EMIT ESCAPE EXPLAIN EXTENDED FINAL FUNCTION FUNCTIONS GRACE HEADER HEADERS HOPPING ID
  IF INTERVAL KEY LIST MAP PARTITION PAUSE PERIOD PLUGINS PRIMARY PRINT PROPERTIES QUERIES REPLACE
  RESUME RETENTION RUN SAMPLE SCHEMA SCRIPT SESSION SET SHOW SINK SIZE SOURCE STREAMS STRUCT
  SUBJECT SYSTEM TABLES TERMINATE TIME TIMEOUT TOPIC TOPICS TUMBLING TYPE TYPES UNDEFINE UNSET
  WATERMARK FOR SIMILAR
  SYSTEM_TIME OF HISTORY
  VARIABLES ZONE ASC DESC FIRST LAST NULLS ORDER OVER ROW_NUMBER UNION ILIKE MATCH_RECOGNIZE
  FILTER ROWS RANGE UNBOUNDED PRECEDING CURRENT ROW TO CROSS LATERAL UNNEST ORDINALITY VIEW VIEWS
`)

export const keywords: readonly string[] = [...reservedWords, ...contextualWords]

const symbols = Object.entries(symbolCategories).map(([name, categories]) =>
  createToken({ name, label: `'${name}'`, pattern: name, categories }),
)
const keywordTokens = keywords.map((name, index) =>
  createToken({
    name,
    pattern: Lexer.NA,
    categories: index < reservedWords.length ? [] : [Identifier],
  }),
)

/** The token type of each symbol and keyword. */
export const terminals: ReadonlyMap<string, TokenType> = new Map(
  [...symbols, ...keywordTokens].map((type) => [type.name, type]),
)

const Space = createToken({
  name: 'Space',
  pattern: /\s+|--[^\n]*|\/\*[\s\S]*?\*\//,
  group: Lexer.SKIPPED,
})
const lexed = [Space, Text, QuotedName, Variable, Fraction, Integer, Word, ...symbols]
const categories = [Identifier, ComparisonSymbol, SignSymbol, ProductSymbol]
export const vocabulary = [...lexed, ...keywordTokens, ...categories]

// An unterminated comment ends the scan. Otherwise each `/*` would search the rest of the text.
const UnterminatedComment = token('UnterminatedComment', 'a comment', /\/\*[\s\S]*/)
const lexer = new Lexer([Space, UnterminatedComment, ...lexed.slice(1)], {
  positionTracking: 'onlyOffset',
  recoveryEnabled: false,
})

export function spanOf({ startOffset, endOffset, image }: IToken): Span {
  return { start: startOffset, end: endOffset ?? startOffset + image.length }
}

export const isReserved = ({ image }: IToken) => reservedWords.includes(image.toUpperCase())

export const isQuoted = ({ tokenType }: IToken) => tokenType === QuotedName || tokenType === Text

/** The content of a string or quoted name, or the text of any other token. */
export function unquote(token: IToken): string {
  const quote = token.image.charAt(0)
  return isQuoted(token) ? token.image.slice(1, -1).replaceAll(quote + quote, quote) : token.image
}

/** @param offset The position of `text` in its script. */
export function tokenize(text: string, offset = 0): IToken[] {
  const { tokens, errors } = lexer.tokenize(text)
  const last = tokens.at(-1)
  const start = last?.tokenType === UnterminatedComment ? last.startOffset : errors[0]?.offset
  if (start !== undefined) {
    const found = text.charAt(start)
    const what = found === '/' ? 'comment' : found === "'" ? 'string' : 'quoted name'
    const message = /['"`/]/.test(found) ? `Unterminated ${what}` : `Unexpected character ${found}`
    throw new SqlError('SYNTAX', message, {
      at: { start: offset + start, end: offset + start + 1 },
    })
  }
  for (const token of tokens) {
    token.startOffset += offset
    const keyword = token.tokenType === Word && terminals.get(token.image.toUpperCase())
    if (keyword) Object.assign(token, { tokenType: keyword, tokenTypeIdx: keyword.tokenTypeIdx })
  }
  return tokens
}
