/**
 * Gets Debezium's event for a TRUNCATE into a compacted topic. The event has no key, and such a
 * topic rejects records without one, so the source offers a substitute key in a header.
 */
import { type Client, type CreateTopicOptions, NaruError, type ProducerRecord } from '@naru/client'
import type { ConnectRecord } from '@naru/connect-api'
import { isStruct, type SchemaAndValue } from '@naru/data'

export interface TruncationContext {
  encode(records: readonly ConnectRecord[]): Promise<ProducerRecord[]>
  isCompacted(topic: string): Promise<boolean>
  drop(subject: string, reason: string): void
}

function isTruncation({ key, value: { schema, value } }: ConnectRecord): boolean {
  if (key.value !== null || !isStruct(value)) return false
  return value['op'] === 't' && schema?.name?.endsWith('.Envelope') === true
}

/** The table's key with null in every field, which compaction cannot confuse with a row's key. */
const keyHeader = '__naru.truncate.key'

/** The key that a truncate event offers. Undefined for any other record. */
export function truncationKeyOf({ headers }: ConnectRecord): SchemaAndValue | undefined {
  const header = headers?.find(({ key }) => key === keyHeader)
  return header && { schema: header.schema, value: header.value }
}

/** Encodes a batch. A truncate event for a compacted topic gets a key, or else is dropped. */
export async function encodeWritable(
  records: readonly ConnectRecord[],
  { encode, isCompacted, drop }: TruncationContext,
): Promise<ProducerRecord[]> {
  if (!records.some(isTruncation)) return encode(records)
  const writable: ProducerRecord[] = []
  const hasKey = ({ key = null }: ProducerRecord) => key !== null
  for (const original of records) {
    if (!isTruncation(original)) {
      writable.push(...(await encode([original])))
      continue
    }
    const record = {
      ...original,
      headers: original.headers?.filter((it) => it.key !== keyHeader) ?? [],
    }
    for (const encoded of await encode([record])) {
      if (hasKey(encoded) || !(await isCompacted(encoded.topic))) {
        writable.push(encoded)
        continue
      }
      const key = truncationKeyOf(original)
      const [keyed] = key ? await encode([{ ...record, key }]) : []
      if (keyed !== undefined && hasKey(keyed)) writable.push(keyed)
      else drop(`a truncate event for topic ${encoded.topic}`, 'a compacted topic requires a key')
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
