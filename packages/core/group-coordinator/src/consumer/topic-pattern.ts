/**
 * Topic patterns use RE2 (KIP-848), which matches in linear time; a backtracking RegExp would let a
 * client block the event loop. The library is loaded lazily with `createRequire`, because a dynamic
 * import would make the state machine asynchronous.
 */
import { createRequire } from 'node:module'
import { checkPatternSize } from '@naru/base'
import type { RE2JS } from 're2js'

export interface TopicPattern {
  /** Whether the pattern matches the entire name. */
  matches(name: string): boolean
}

/**
 * The characters that counted repetitions may add to a subscription's pattern. Every topic name is
 * matched in time proportional to the expanded size, and no name has more than 249 characters.
 */
const maxGrowth = 1024

const load = createRequire(import.meta.url)
let loaded: typeof import('re2js') | undefined

/** Throws for an invalid pattern. */
export function compilePattern(pattern: string): TopicPattern {
  return compile(pattern)
}

/** Returns an error message, or undefined if the pattern is valid. */
export function validatePattern(
  pattern: string,
  maxSize = pattern.length + maxGrowth,
): string | undefined {
  try {
    checkPatternSize(pattern, maxSize)
    compile(pattern)
    return undefined
  } catch (error) {
    if (error instanceof RangeError || error instanceof re2().RE2JSException) return error.message
    throw error
  }
}

function compile(pattern: string): RE2JS {
  return re2().RE2JS.compile(pattern)
}

function re2(): typeof import('re2js') {
  loaded ??= load('re2js') as typeof import('re2js')
  return loaded
}
