/**
 * Topic patterns use RE2 (KIP-848), which matches in linear time; a backtracking RegExp would let a
 * client block the event loop. The library is loaded lazily with `createRequire`, because a dynamic
 * import would make the state machine asynchronous.
 */
import { createRequire } from 'node:module'
import type { RE2JS } from 're2js'

export interface TopicPattern {
  /** Whether the pattern matches the entire name. */
  matches(name: string): boolean
}

/** Compiling and matching take time and memory in proportion to the expanded size. */
const maxExpandedSize = 32_768

/** A quoted literal or flags, an escape, a class, a counted repetition or a single character. */
const tokens =
  /(\\Q.*?(?:\\E|$)|\(\?[\w-]*\))|\\[pPx]\{[^}\\]*\}|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]?|\{(\d+)(?:,(\d*))?\}|./gs

const load = createRequire(import.meta.url)
let loaded: typeof import('re2js') | undefined

/** Throws for an invalid pattern. */
export function compilePattern(pattern: string): TopicPattern {
  return compile(pattern)
}

/** Returns an error message, or undefined if the pattern is valid. */
export function validatePattern(pattern: string, maxSize = maxExpandedSize): string | undefined {
  const size = expandedSize(pattern)
  if (size > maxSize) {
    return `Pattern must expand to at most ${maxSize} characters, got ${size}`
  }
  try {
    compile(pattern)
    return undefined
  } catch (error) {
    if (error instanceof re2().RE2JSException) return error.message
    throw error
  }
}

/** An upper bound for the size of a pattern with its counted repetitions written out. */
export function expandedSize(pattern: string): number {
  const groupStarts: number[] = []
  let size = 0
  let operandSize = 1
  for (const [token, quotedOrFlags, min, max] of pattern.matchAll(tokens)) {
    if (min !== undefined) {
      const copies = Math.max(1, Number(max || min))
      size += (copies - 1) * operandSize
      operandSize *= copies
      continue
    }
    size += quotedOrFlags?.length ?? 1
    if (token === '(') groupStarts.push(size - 1)
    if (token === ')') operandSize = size - (groupStarts.pop() ?? 0)
    // After flags or an empty literal, a repetition applies to the operand before.
    else if (quotedOrFlags === undefined) operandSize = 1
  }
  return size
}

function compile(pattern: string): RE2JS {
  return re2().RE2JS.compile(pattern)
}

function re2(): typeof import('re2js') {
  loaded ??= load('re2js') as typeof import('re2js')
  return loaded
}
