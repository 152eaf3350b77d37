import { DeserializationError } from '../consumer/consumed.ts'
import type { TypedTopic } from '../typed/index.ts'
import type { AcquiredRecord } from './share-record.ts'

/** Throws DeserializationError for a null that the type of the handler's record excludes. */
export function checkTypedJob(acquired: AcquiredRecord, topics: readonly TypedTopic[] = []): void {
  const { record } = acquired
  const topic = topics.find(({ name }) => name === acquired.topic)
  if (topic === undefined) return
  const lacksKey = topic.requiresKey && record.key === null
  if (!lacksKey && record.value !== null) return
  const cause = new TypeError('a job of a typed topic must have one, got null')
  throw new DeserializationError(acquired, record, lacksKey, cause)
}
