import type { Serde } from '@naru/client'
import {
  compileDataCodec,
  type DataCodec,
  type DataSchema,
  RegistryConverter,
  type SchemaAndValue,
} from '@naru/data'
import type { SchemaRegistryClient } from '@naru/serdes'
import { EvaluationError } from '../errors.ts'
import { sameType } from '../types/sql-type.ts'
import type { SqlValue } from '../types/value.ts'
import { withBigints } from '../types/widening.ts'
import { formats, type Payload, payloadType, readType } from './capabilities.ts'
import { toSqlType, writerOf } from './data-model.ts'
import { readerOf } from './reader.ts'
import { codecOf, findSchema, generateSchema, mappingOptions, subjectOf } from './schemas.ts'
import { SubjectReader } from './subject-reader.ts'

export function mapResult<T, R>(result: T | Promise<T>, map: (value: T) => R): R | Promise<R> {
  return result instanceof Promise ? result.then(map) : map(result)
}

/** Loads on first use, and again after a failure. Synchronous once loaded. */
function lazily<T>(load: () => Promise<T>): () => T | Promise<T> {
  let state: T | Promise<T> | undefined
  const start = async () => {
    try {
      const loaded = await load()
      state = loaded
      return loaded
    } catch (error) {
      state = undefined
      throw error
    }
  }
  return () => {
    state ??= start()
    return state
  }
}

function serializerOf(
  payload: Payload,
  load: () => Promise<DataCodec>,
): Serde<SqlValue>['serialize'] {
  const encoder = lazily(async () => {
    const codec = await load()
    const write = writerOf(payloadType(payload), codec.schema, payload.format)
    return (value: SqlValue) => codec.encode(write(value))
  })
  return (value) => mapResult(encoder(), (encode) => encode(value))
}

/** Protobuf messages without a header, whose schema follows from the columns. */
export function bareProtobufSerde(payload: Payload): Serde<SqlValue> {
  const codecFor = (columns: Payload['columns']) => {
    const { schema } = generateSchema({ ...payload, columns })
    const options = mappingOptions(payload.format)
    return lazily(() => compileDataCodec({ schemaType: 'PROTOBUF', schema }, options))
  }
  const writer = codecFor(payload.columns)
  // An int32 has the encoding of an int64, whose upper half it would silently drop.
  const reader = codecFor(payload.columns.map((it) => ({ ...it, type: withBigints(it.type) })))
  const read = readerOf(readType(payload))
  return {
    serialize: serializerOf(payload, async () => writer()),
    deserialize: (data) => mapResult(reader(), (loaded) => read(loaded.decode(data))),
  }
}

export function registrySerde(
  payload: Payload,
  topic: string,
  registry: SchemaRegistryClient,
): Serde<SqlValue> {
  const { format, isKey } = payload
  const schemaType = formats[format.name].schemaType ?? 'AVRO'
  const converter = new RegistryConverter(registry, {
    ...mappingOptions(format),
    schemaType,
    isKey,
  })
  const subject = new SubjectReader(payload, subjectOf(topic, isKey), registry)
  const read = ({ schema, value }: SchemaAndValue) => {
    const reader = subject.readerFor(schema as DataSchema)
    return reader instanceof Promise ? reader.then((loaded) => loaded(value)) : reader(value)
  }
  return {
    serialize: serializerOf(payload, async () => {
      const schema = await writerSchema(payload, subjectOf(topic, isKey), registry)
      registry.checkRules(schema.id, schema)
      return codecOf(registry, schema, format)
    }),
    deserialize: (data, { headers }) =>
      mapResult(converter.deserialize(topic, data, headers), read) as SqlValue | Promise<SqlValue>,
  }
}

/**
 * Prefers the subject's latest schema if it has exactly the columns. Keys then get the schema id
 * that other producers use, and with it the same partition.
 */
async function writerSchema(payload: Payload, subject: string, registry: SchemaRegistryClient) {
  const { format } = payload
  const existing = await findSchema(registry, subject, format.schemaId)
  if (format.schemaId !== undefined) {
    if (existing !== undefined) return existing
    throw new EvaluationError(`Schema ${format.schemaId} does not exist`)
  }
  if (
    existing !== undefined &&
    (existing.schemaType ?? 'AVRO') === formats[format.name].schemaType
  ) {
    const codec = await codecOf(registry, existing, format)
    const namings = [(name: string) => name, (name: string) => name.toUpperCase()]
    const type = payloadType(payload)
    if (namings.some((nameOf) => sameType(toSqlType(codec.schema, nameOf), type))) return existing
  }
  const schema = generateSchema(payload, existing)
  const id = await registry.register(subject, schema)
  // The new version may have inherited rules.
  return { ...schema, id, ruleSet: (await registry.getSchema(id)).ruleSet }
}
