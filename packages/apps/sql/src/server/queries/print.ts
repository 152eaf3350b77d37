/** `PRINT`: the records of any topic, with a guess at their format. */
import { isUtf8 } from 'node:buffer'
import type { ConsumedRecord, SerdeContext } from '@naru/client'
import { SchemaDeserializer } from '@naru/serdes'
import { detectWriterSchema, hasSchemaIdHeader } from '@naru/serdes/internal'
import { documentOf } from '../../formats/reader.ts'
import { maxRecordBytes } from '../../functions/limits.ts'
import type { Call } from '../threads/channel.ts'
import type { Executor } from '../threads/executor.ts'
import { type Chunk, type Cursor, offsetsOf, type TopicJob } from './result.ts'
import { fetchOptionsOf } from './topic-query.ts'

interface PrintJob extends TopicJob {
  readonly topic: string
  readonly interval: number
  readonly limit: number
  /** The number of records that a lost thread has read. */
  readonly sentCount: number | undefined
}

export async function printTopic(
  { context, registry, slicer, clientOf }: Executor,
  { id, topic, interval, limit, headers, cursors, sentCount }: PrintJob,
  { signal, emit }: Call<Chunk>,
): Promise<string> {
  await using resources = new AsyncDisposableStack()
  const client = await clientOf({ id, headers }, resources)
  const deserializer = registry && new SchemaDeserializer(registry)
  const maxCount = (limit - 1) * interval + 1
  const moved = new Map<number, Cursor>()
  let count = sentCount ?? 0
  await emit({ text: '', count, cursors: [] })
  if (count >= maxCount) return ''
  const options = { ...fetchOptionsOf(context, id), from: offsetsOf(cursors), signal }
  for await (const record of client.consume(topic, options)) {
    const { partition, offset } = record
    moved.set(partition, { partition, offset: offset + 1n, rows: 0 })
    if (count++ % interval === 0) {
      await emit({ text: await lineOf(record, deserializer), count, cursors: [...moved.values()] })
      moved.clear()
    }
    if (count === maxCount) break
    if (slicer.shouldYield()) await slicer.yield()
  }
  return ''
}

async function lineOf(
  record: ConsumedRecord,
  deserializer: SchemaDeserializer | undefined,
): Promise<string> {
  const date = new Date(Number(record.timestamp))
  const rowtime =
    date.getTime() >= 0
      ? date.toISOString().replaceAll('-', '/').replace('T', ' ').replace('Z', ' Z')
      : 'N/A'
  const { topic, headers } = record
  const [key, value] = [
    await textOf(record.key, { topic, isKey: true, headers }, deserializer),
    await textOf(record.value, { topic, isKey: false, headers }, deserializer),
  ]
  return `rowtime: ${rowtime}, key: ${key}, value: ${value}, partition: ${record.partition}\n`
}

async function textOf(
  data: Buffer | null,
  context: SerdeContext,
  deserializer: SchemaDeserializer | undefined,
): Promise<string> {
  if (data === null) return '<null>'
  if (data.length > maxRecordBytes) return `<${data.length} bytes>`
  const hasHeader = hasSchemaIdHeader(context)
  // The bytes of a small INTEGER or BIGINT key also look like a schema id.
  if (deserializer !== undefined && (hasHeader || detectWriterSchema(data, context))) {
    const text = await Promise.try(() => deserializer.deserialize(data, context)).then(
      documentOf,
      () => undefined,
    )
    if (text !== undefined) return text
  }
  // Without its prefix, encoded data can look like text or a number.
  if (hasHeader) return `0x${data.toString('hex')}`
  const text = data.toString()
  if (isUtf8(data) && !/[^\P{Cc}\t\r\n]/u.test(text)) return text.replace(/\r?\n/g, '\\n')
  if (data.length === 4) return String(data.readInt32BE())
  return data.length === 8 ? String(data.readBigInt64BE()) : `0x${data.toString('hex')}`
}
