/**
 * A *skip* lets a query under the policy `stop` pass one failure, which it names by an id:
 *
 * | Id | Failure |
 * | --- | --- |
 * | `orders-0@17` | The record at that offset |
 * | `orders-0@17..42` | The gap from the first offset to the second |
 * | `orders@recreated` | The gaps of a topic that was created again |
 * | `orders-0@17#9f3a21c07b5e4d68` | A result that was emitted from state, with its hash |
 *
 * The hash identifies such a result, because the record that it is attributed to depends on when
 * the query commits and restarts.
 */
import { createHash } from 'node:crypto'
import { GapError } from '@naru/client'
import type { ProcessingError } from '@naru/streams'
import { StepError } from '@naru/streams/internal'

const idPattern = /^([\w.-]+)(?:-\d+@\d+(?:\.\.\d+|#[0-9a-f]{16})?|@recreated)$/

/** Undefined unless `id` is well-formed. */
export const topicOfSkip = (id: string) => idPattern.exec(id)?.[1]

export const isOfResult = (id: string) => id.includes('#')

export function skipIdOf(error: ProcessingError): string {
  const { topic, partition, offset, cause } = error
  const position = `${topic}-${partition}@${offset}`
  if (cause instanceof GapError)
    return cause.kind === 'recreated' ? `${topic}@recreated` : `${position}..${cause.nextOffset}`
  if (!(error instanceof StepError) || error.result === undefined) return position
  const { key, value, timestamp } = error.result
  const hash = createHash('sha256').update(`${timestamp} ${key?.length} `)
  for (const data of [key, value]) hash.update(data ?? '')
  return `${position}#${hash.digest('hex').slice(0, 16)}`
}

export function isSkipped(error: ProcessingError, skips: readonly string[]): boolean {
  if (skips.length === 0) return false
  // After a start, such a gap is at offset 0. So the topic has been created yet again since then.
  if (error.cause instanceof GapError && error.cause.kind === 'recreated' && error.offset > 0n)
    return false
  const [position, hash] = skipIdOf(error).split('#')
  // The record of a table whose cached row has failed fails itself next time (`buildSourceTable`).
  return skips.some((id) =>
    hash === undefined ? id.split('#')[0] === position : id.endsWith(`#${hash}`),
  )
}
