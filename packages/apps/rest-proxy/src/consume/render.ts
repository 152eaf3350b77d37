import { type BatchRecord, formatPartition, type TopicPartition } from '@naru/client'
import { HttpError } from '@naru/service-kit'
import { codes, toProxyError } from '../errors.ts'
import { decode, type Format } from '../formats.ts'
import type { Schemas } from '../schemas/schemas.ts'

/** A consumed record as one line of JSON. */
export async function renderRecord(
  source: TopicPartition,
  record: BatchRecord,
  format: Format,
  schemas: Schemas,
): Promise<string> {
  const { offset, timestamp } = record
  const headers = record.headers.map(({ key, value }) => ({
    name: key,
    value: value?.toString('base64') ?? null,
  }))
  let part = 'key'
  try {
    const context = { topic: source.topic, headers: record.headers }
    const key = await decode(record.key, format, schemas, { ...context, isKey: true })
    part = 'value'
    const value = await decode(record.value, format, schemas, { ...context, isKey: false })
    return (
      `{"topic":${JSON.stringify(source.topic)},"key":${key},"value":${value},` +
      `"partition":${source.partition},"offset":${offset},"timestamp":${timestamp},` +
      `"headers":${JSON.stringify(headers)}}`
    )
  } catch (error) {
    const { statusCode, message } = toProxyError(error)
    if (statusCode >= 500 || statusCode === 429) throw error
    const subject = `the ${part} of ${formatPartition(source)} at offset ${offset}`
    throw new HttpError(
      codes.serializationFailed,
      `Cannot read ${subject} as ${format}: ${message}`,
    )
  }
}
