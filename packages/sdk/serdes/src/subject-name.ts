import type { SerdeContext } from '@naru/client'
import { SchemaError } from './errors.ts'

type Target = Pick<SerdeContext, 'topic' | 'isKey'>

/**
 * `topic` yields `<topic>-key` or `<topic>-value`, `record` the record name, and `topicRecord`
 * `<topic>-<record name>`.
 */
export type SubjectNameStrategy =
  'topic' | 'record' | 'topicRecord' | ((target: Target, recordName: string | undefined) => string)

/**
 * Returns the subject of a topic's keys or values.
 *
 * @throws SchemaError if the strategy is `record` or `topicRecord`, and there is no `recordName`.
 */
export function subjectName(
  strategy: SubjectNameStrategy,
  target: Target,
  recordName?: string,
): string {
  if (typeof strategy === 'function') return strategy(target, recordName)
  if (strategy === 'topic') return `${target.topic}-${target.isKey ? 'key' : 'value'}`
  if (recordName === undefined) {
    throw new SchemaError(`The ${strategy} subject name strategy requires a schema with a name`)
  }
  return strategy === 'record' ? recordName : `${target.topic}-${recordName}`
}
