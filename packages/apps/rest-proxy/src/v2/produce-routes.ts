import { NaruError } from '@naru/client'
import { HttpError, type HttpReply, type HttpRequest, type Static, Type } from '@naru/service-kit'
import type { CallerContext, ProxyContext } from '../context.ts'
import { codes, toProxyError } from '../errors.ts'
import { encode, encodeWithSchema, type Format, schemaTypes } from '../formats.ts'
import {
  acts,
  int32,
  int64,
  listOf,
  nullable,
  optional,
  recordHeaders,
  schemaNumber,
  strict,
  toHeaders,
  toInt64,
  toNumber,
} from '../http/shapes.ts'
import { Expansion } from '../produce/expansion.ts'
import { idempotencyHeader, keyedRequestOf } from '../produce/key-claims.ts'
import type {
  OutgoingRecord,
  RecordWriter,
  RecordWriters,
  WrittenRecord,
} from '../produce/record-writer.ts'
import { requirePartition } from '../topics.ts'
import { embeddedTypes, formatsIn } from './media-types.ts'
import { partitionParams, topicParams } from './metadata-routes.ts'

const recordShape = strict({
  key: Type.Optional(Type.Unknown()),
  value: Type.Optional(Type.Unknown()),
  partition: optional(int32),
  headers: optional(recordHeaders),
  timestamp: optional(int64),
})
const statusShape = Type.Object({
  partition: nullable(int32),
  offset: nullable(int64),
  error_code: nullable(int32),
  error: nullable(Type.String()),
})
const schema = {
  summary: 'Produce records',
  consumes: embeddedTypes,
  headers: idempotencyHeader,
  body: strict({
    records: listOf(recordShape, 1),
    key_schema: optional(Type.String()),
    key_schema_id: optional(schemaNumber),
    value_schema: optional(Type.String()),
    value_schema_id: optional(schemaNumber),
  }),
  response: {
    200: Type.Object({
      offsets: Type.Array(statusShape),
      key_schema_id: nullable(int32),
      value_schema_id: nullable(int32),
    }),
  },
}

interface ProduceRequest extends Pick<HttpRequest, 'headers' | 'caller'> {
  readonly params: { readonly topic: string; readonly partition?: number }
  readonly body: Static<typeof schema.body>
}

export function addProduceRoutes(context: ProxyContext, writers: RecordWriters): void {
  const { app } = context
  const config = acts('write', 'topic', 'topic')
  app.post(
    '/topics/:topic',
    { config, schema: { ...schema, params: topicParams } },
    (request, reply) => produce(writers.of(request), request, reply),
  )
  app.post(
    '/topics/:topic/partitions/:partition',
    { config, schema: { ...schema, params: partitionParams } },
    (request, reply) => produce(writers.of(request), request, reply),
  )
}

/** Writes nothing unless every record can be encoded. */
async function produce(
  writer: RecordWriter,
  request: ProduceRequest,
  reply: Pick<HttpReply, 'code'>,
) {
  const { context } = writer
  const {
    params: { topic, partition },
    body,
  } = request
  const [format = 'binary'] = formatsIn(request.headers['content-type'])
  requirePartition(await writer.topic(topic, [{ partition }]), partition ?? 0)
  const keyCodec = await selectCodec(context, request, format, 'key')
  const valueCodec = await selectCodec(context, request, format, 'value')
  using expansion = new Expansion(context)
  const records: OutgoingRecord[] = []
  for (const { key, value, headers, timestamp = null, partition: requested } of body.records) {
    if (context.slicer.shouldYield()) await context.slicer.yield()
    try {
      records.push({
        key: keyCodec
          ? await encodeWithSchema(key, keyCodec, expansion.charge)
          : encode(key, format),
        value: valueCodec
          ? await encodeWithSchema(value, valueCodec, expansion.charge)
          : encode(value, format),
        headers: toHeaders(headers),
        partition: partition ?? requested ?? undefined,
        timestamp: timestamp === null ? undefined : toInt64('timestamp', timestamp),
      })
    } catch (cause) {
      const { errorCode, message } = toProxyError(cause)
      throw new HttpError(errorCode, `Invalid records[${records.length}]: ${message}`, { cause })
    }
  }
  const keyed = keyedRequestOf(request, topic, [format, partition, body])
  const results = await Promise.allSettled(await writer.submit(topic, records, keyed))
  const offsets = results.map(statusOf)
  // Confluent's proxy responds with 200 to any other failure of records, even of all.
  if (offsets.some((status) => status.error_code === codes.unauthorized)) void reply.code(403)
  return {
    offsets,
    key_schema_id: keyCodec?.id ?? null,
    value_schema_id: valueCodec?.id ?? null,
  }
}

async function selectCodec(
  { schemas, caller }: CallerContext,
  { params: { topic }, body }: ProduceRequest,
  format: Format,
  part: 'key' | 'value',
) {
  const schemaType = schemaTypes[format]
  const id = toNumber(body[`${part}_schema_id`])
  const schema = body[`${part}_schema`] ?? undefined
  if (id === undefined && schema === undefined) {
    if (!schemaType || body.records.every((record) => (record[part] ?? null) === null))
      return undefined
    const message = `Records with a ${part} require ${part}_schema or ${part}_schema_id`
    throw new HttpError(codes[`${part}SchemaMissing`], message)
  }
  if (!schemaType) throw new HttpError(codes.invalidPayload, `The ${format} format takes no schema`)
  return (await schemas.select(caller, { topic, isKey: part === 'key', schemaType, id, schema }))
    .codec
}

function statusOf(result: PromiseSettledResult<WrittenRecord>): Static<typeof statusShape> {
  if (result.status === 'fulfilled') {
    const { partition, offset } = result.value
    return { partition, offset, error_code: null, error: null }
  }
  const { errorCode, statusCode, message } = toProxyError(result.reason)
  // v2 has one code for all the reasons for which a broker rejects a record.
  const isRejected = NaruError.is(result.reason) && (statusCode === 400 || statusCode === 413)
  return {
    partition: null,
    offset: null,
    error_code: isRejected ? codes.kafkaError : errorCode,
    error: message,
  }
}
