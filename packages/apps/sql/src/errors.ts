import { distance as levenshtein } from 'fastest-levenshtein'

/** Why a statement was rejected. Codes are stable; the wording of messages is not. */
export type ErrorCode =
  | 'SYNTAX'
  | 'LIMIT_EXCEEDED'
  | 'UNKNOWN_SOURCE'
  | 'UNKNOWN_COLUMN'
  | 'UNKNOWN_FIELD'
  | 'UNKNOWN_FUNCTION'
  | 'UNKNOWN_TYPE'
  | 'UNKNOWN_TOPIC'
  | 'UNKNOWN_QUERY'
  | 'AMBIGUOUS_COLUMN'
  | 'DUPLICATE_NAME'
  | 'RESERVED_NAME'
  | 'ALREADY_EXISTS'
  | 'IN_USE'
  | 'READ_ONLY'
  | 'WRONG_SOURCE_KIND'
  | 'TYPE_MISMATCH'
  | 'UNTYPED_NULL'
  | 'INVALID_TYPE'
  | 'INVALID_CAST'
  | 'INVALID_VALUE'
  | 'INVALID_ARGUMENT'
  | 'NO_MATCHING_SIGNATURE'
  | 'INVALID_LAMBDA'
  | 'MISPLACED_FUNCTION'
  | 'INVALID_AGGREGATION'
  | 'INVALID_WINDOW'
  | 'INVALID_JOIN'
  | 'INVALID_KEY'
  | 'KEY_NOT_PROJECTED'
  | 'NO_VALUE_COLUMNS'
  | 'INVALID_HEADER_COLUMN'
  | 'INVALID_TIMESTAMP_COLUMN'
  | 'INVALID_PROPERTY'
  | 'INVALID_QUERY'
  | 'FORMAT_MISMATCH'
  | 'SCHEMA_MISMATCH'
  | 'SCHEMA_NOT_FOUND'
  | 'TOPIC_MISMATCH'
  | 'TOPIC_NOT_EMPTY'
  | 'INCOMPLETE_TABLE'
  | 'INCOMPATIBLE_UPGRADE'

/** A range of the statement's text, in UTF-16 code units. `end` is exclusive. */
export interface Span {
  readonly start: number
  readonly end: number
}

export interface SqlErrorDetails {
  readonly at?: Span | undefined
  /** How the user can fix the error. */
  readonly hint?: string | undefined
}

/** A statement is invalid. */
export class SqlError extends Error {
  override readonly name = 'SqlError'
  readonly code: ErrorCode
  readonly hint: string | undefined
  at: Span | undefined

  constructor(code: ErrorCode, message: string, { at, hint }: SqlErrorDetails = {}) {
    super(message)
    this.code = code
    this.at = at
    this.hint = hint
  }

  /** The one-based line and column within `text`, the script that was parsed. */
  position(text: string): { line: number; column: number } {
    const lines = text.slice(0, this.at?.start ?? 0).split('\n')
    return { line: lines.length, column: (lines.at(-1) as string).length + 1 }
  }

  /** The message with its position, an excerpt of `text`, a caret and the hint. */
  describe(text: string): string {
    const hint = this.hint === undefined ? [] : [`Hint: ${this.hint}`]
    if (this.at === undefined) return [this.message, ...hint].join('\n')
    const { line, column } = this.position(text)
    const skipped = Math.max(0, column - 1 - excerptWidth / 2)
    const excerpt = (text.split('\n')[line - 1] as string).slice(skipped, skipped + excerptWidth)
    const indent = column - 1 - skipped
    const width = Math.max(1, Math.min(this.at.end - this.at.start, excerpt.length - indent))
    return [
      `line ${line}:${column}: ${this.message}`,
      `  ${excerpt.replace(/\s/g, ' ').trimEnd()}`,
      `  ${' '.repeat(indent)}${'^'.repeat(width)}`,
      ...hint,
    ].join('\n')
  }
}

const excerptWidth = 120

/** An operator or a function cannot process a value. The expression then yields NULL. */
export class EvaluationError extends Error {
  override readonly name = 'EvaluationError'
}

/** Runs `action`, and gives any `SqlError` without a position that of `at`. */
export function locate<T>(at: Span, action: () => T): T {
  try {
    return action()
  } catch (error) {
    if (error instanceof SqlError) error.at ??= at
    throw error
  }
}

/** `Did you mean X?` if one of `candidates` is close to `name`. */
export function didYouMean(name: string, candidates: Iterable<string>): string | undefined {
  let best: string | undefined
  let bestDistance = Math.floor(Math.min(name.length, 9) / 3) + 1
  for (const candidate of candidates) {
    if (name.length > 64 || Math.abs(candidate.length - name.length) >= bestDistance) continue
    const distance = editDistance(name.toUpperCase(), candidate.toUpperCase())
    if (distance < bestDistance) [best, bestDistance] = [candidate, distance]
  }
  return best === undefined ? undefined : `Did you mean ${best}?`
}

/** The Levenshtein distance, except that one swap of adjacent letters counts as a single edit. */
function editDistance(a: string, b: string): number {
  let distance = levenshtein(a, b)
  for (let i = 1; i < a.length; i++) {
    const swapped = a.slice(0, i - 1) + a.charAt(i) + a.charAt(i - 1) + a.slice(i + 1)
    distance = Math.min(distance, 1 + levenshtein(swapped, b))
  }
  return distance
}
