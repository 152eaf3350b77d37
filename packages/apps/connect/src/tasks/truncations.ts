/** A truncate event has no key, and a compacted topic refuses such a record. */
import { type Client, type CreateTopicOptions, NaruError, type ProducerRecord } from '@naru/client'
import type { ConnectRecord } from '@naru/connect-api'
import { isStruct } from '@naru/data'

export interface TruncationContext {
  encode(records: readonly ConnectRecord[]): Promise<ProducerRecord[]>
  isCompacted(topic: string): Promise<boolean>
  drop(subject: string, reason: string): void
}

function isTruncation({ key, value: { schema, value } }: ConnectRecord): boolean {
  if (key.value !== null || !isStruct(value)) return false
  return value['op'] === 't' && schema?.name?.endsWith('.Envelope') === true
}

/**
 * Encodes a batch without the truncate events that would fail the task. A made-up key could be that
 * of a row, whose last event compaction would then remove.
 */
export async function encodeWritable(
  records: readonly ConnectRecord[],
  { encode, isCompacted, drop }: TruncationContext,
): Promise<ProducerRecord[]> {
  if (!records.some(isTruncation)) return encode(records)
  const writable: ProducerRecord[] = []
  for (const record of records) {
    for (const encoded of await encode([record])) {
      const { topic, key = null } = encoded
      if (key === null && isTruncation(record) && (await isCompacted(topic))) {
        drop(`a truncate event for topic ${topic}`, 'a compacted topic requires a key')
      } else {
        writable.push(encoded)
      }
    }
  }
  return writable
}

/** `settings` stand in for a topic that does not exist yet, or that the task may not describe. */
export async function isCompactedTopic(
  { admin }: Client,
  name: string,
  settings: CreateTopicOptions | undefined,
): Promise<boolean> {
  const key = 'cleanup.policy'
  const [config] = await admin.configs.describe({ kind: 'topic', name }, [key]).catch((error) => {
    if (!NaruError.is(error)) throw error
    return [{ value: settings?.configs?.[key] }]
  })
  return String(config?.value).includes('compact')
}
