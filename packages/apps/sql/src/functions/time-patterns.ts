/** The time patterns and zones of `@naru/data`, failing with `EvaluationError`. */
import * as data from '@naru/data/internal'
import { EvaluationError } from '../errors.ts'

function evaluating<A extends unknown[], R>(action: (...args: A) => R): (...args: A) => R {
  return (...args) => {
    try {
      return action(...args)
    } catch (cause) {
      throw cause instanceof RangeError ? new EvaluationError(cause.message, { cause }) : cause
    }
  }
}

export const timeZoneOf = evaluating(data.timeZoneOf)

/** Compiles a pattern. With `only`, rejects one that has other fields. */
export function compileTimePattern(
  pattern: string,
  only?: 'date' | 'time',
): Pick<data.TimePattern, 'format' | 'parse'> {
  const { format, parse } = evaluating(data.compileTimePattern)(pattern, only)
  return { format: evaluating(format), parse: evaluating(parse) }
}

/** Parses to epoch milliseconds. A text without a zone is in UTC. */
export function compileTimestampParser(pattern: string): (text: string) => number {
  const { parse } = compileTimePattern(pattern)
  return (text) => parse(text)
}
