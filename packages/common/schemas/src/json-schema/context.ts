import type { Comparison, Problem } from '../comparison.ts'
import { abbreviate } from '../limits.ts'
import type { CompatibilityPolicy } from '../types.ts'
import type { SchemaNode } from './model.ts'
import type { PatternMatcher } from './patterns.ts'

export interface Context extends Comparison<SchemaNode> {
  readonly policy: CompatibilityPolicy
  readonly matches: PatternMatcher
}

/** The problem of a constraint that is stricter in the reader. Undefined stands for its absence. */
export function tightened(keyword: string, writer: string | undefined, reader: string): Problem {
  const [written, read] = [abbreviate(writer ?? 'absent'), abbreviate(reader)]
  return {
    reason: `${keyword} is ${written} in the writer but ${read} in the reader`,
    readerFix: writer === undefined ? `Remove ${keyword}` : `Change ${keyword} back to ${written}`,
    writerFix: `Change ${keyword} back to ${read}`,
  }
}

/** A problem that the lenient policy tolerates. */
export function ifStrict({ policy }: Context, problem: Problem): Problem | undefined {
  if (policy === 'LENIENT') return undefined
  const alternative = ', or set compatibilityPolicy to LENIENT'
  return {
    reason: problem.reason,
    readerFix: problem.readerFix + alternative,
    writerFix: problem.writerFix + alternative,
  }
}
