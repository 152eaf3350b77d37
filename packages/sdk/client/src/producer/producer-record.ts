import { isUint8Array } from 'node:util/types'
import {
  deliverAtHeader,
  expectedDeliveryTime,
  isDeliveryTime,
  maxDeliveryDelayMs,
} from '@naru/model'
import type { Record as KafkaRecord, RecordHeader } from '@naru/records'
import { NaruError } from '../errors.ts'
import type { SerdeContext, Serializer } from '../serde.ts'
import { invalidValue, isPlainObject, unknownName } from '../validation.ts'

/** A key or value that needs no serializer. Strings are encoded as UTF-8. */
export type Bytes = Uint8Array | string

/** Buffers are not copied and must not be modified until the record is acknowledged. */
export interface RecordContent<K = Bytes, V = Bytes> {
  readonly key?: K | null
  /** Null is a tombstone. */
  readonly value: V | null
  /** Use the array form for duplicate header keys. */
  readonly headers?: Readonly<Record<string, Bytes>> | readonly RecordHeader[]
  /** Epoch milliseconds. Default: the current time. */
  readonly timestamp?: bigint | undefined
  /**
   * The time in epoch milliseconds before which a queue does not deliver the record. Sent as the
   * header `naru.deliver.at.ms`. A time more than 365 days ahead fails the send with NARU_INVALID.
   * Consumers ignore it.
   */
  readonly deliverAtMs?: number | undefined
}

/**
 * A record to send. Without a `partition`, the producer chooses one. Buffers are not copied, and
 * must not be modified until the record is acknowledged.
 */
export interface ProducerRecord<K = Bytes, V = Bytes> extends RecordContent<K, V> {
  readonly topic: string
  readonly partition?: number | undefined
}

/** Where an acknowledged record is stored. */
export interface RecordMetadata {
  readonly topic: string
  readonly partition: number
  readonly offset: bigint
}

export interface Serializers<K, V> {
  /** Encodes non-null keys. Default: keys are strings or buffers. */
  readonly keySerializer?: Serializer<K> | undefined
  /** Encodes non-null values. Default: values are strings or buffers. */
  readonly valueSerializer?: Serializer<V> | undefined
}

const recordFields = ['topic', 'key', 'value', 'headers', 'partition', 'timestamp', 'deliverAtMs']
const noHeaders: readonly RecordHeader[] = []

/** Returns a promise only if a serializer does or fails. Never throws. */
export function serializeRecord<K, V>(
  topic: string,
  content: RecordContent<K, V>,
  { keySerializer, valueSerializer }: Serializers<K, V>,
  now: bigint,
): KafkaRecord | Promise<KafkaRecord> {
  let headers: readonly RecordHeader[]
  try {
    checkFields(content)
    headers = toHeaderArray(content.headers ?? noHeaders)
    validateRecord(content.timestamp ?? undefined, headers)
    if (content.deliverAtMs !== undefined)
      headers = withDeliverAt(headers, content.deliverAtMs, Number(now))
  } catch (error) {
    return Promise.reject(error)
  }
  const timestamp = content.timestamp ?? now
  const key = serialize(content.key ?? null, keySerializer, { topic, isKey: true, headers })
  const value = serialize(content.value, valueSerializer, { topic, isKey: false, headers })
  if (key instanceof Promise || value instanceof Promise)
    return Promise.all([key, value]).then(([key, value]) => ({ key, value, headers, timestamp }))
  return { key, value, headers, timestamp }
}

/** A switch, because this runs for each record. A consumed record may be sent as it is. */
function checkFields(record: object): void {
  for (const name in record) {
    switch (name) {
      case 'topic':
      case 'key':
      case 'value':
      case 'headers':
      case 'partition':
      case 'timestamp':
      case 'deliverAtMs':
      case 'deliveryCount':
      case 'offset':
      case 'raw':
      case 'commit':
        break
      default:
        if (Reflect.get(record, name) !== undefined)
          throw unknownName(`field ${name} of a record`, name, recordFields)
    }
  }
}

/** Replaces the header of a consumed record that is sent again. */
function withDeliverAt(
  headers: readonly RecordHeader[],
  timeMs: number,
  nowMs: number,
): RecordHeader[] {
  if (!isDeliveryTime(timeMs)) throw invalidValue('deliverAtMs', expectedDeliveryTime, timeMs)
  if (timeMs > nowMs + maxDeliveryDelayMs)
    throw invalidValue('deliverAtMs', `<= ${nowMs + maxDeliveryDelayMs} (in 365 days)`, timeMs)
  const header = { key: deliverAtHeader, value: Buffer.from(String(Math.ceil(timeMs))) }
  return [...headers.filter(({ key }) => key !== deliverAtHeader), header]
}

/** A record that cannot be encoded would fail the other records of its batch. */
function validateRecord(timestamp: bigint | undefined, headers: readonly RecordHeader[]): void {
  if (
    timestamp !== undefined &&
    (typeof timestamp !== 'bigint' || BigInt.asIntN(64, timestamp) !== timestamp)
  )
    throw invalidValue('timestamp', 'a 64-bit bigint', timestamp)
  for (const { key, value } of headers) {
    if (typeof key !== 'string') throw invalidValue('A header key', 'a string', typeof key)
    if (value !== null && !Buffer.isBuffer(value))
      throw invalidValue(`Header ${key}`, 'a Buffer or null', typeof value)
  }
}

function serialize<T>(
  data: T | null,
  serializer: Serializer<T> | undefined,
  context: SerdeContext,
): Buffer | null | Promise<Buffer> {
  if (data === null) return null
  try {
    if (serializer === undefined) return toBuffer(data) ?? failUnserialized(data, context)
    const bytes = serializer.serialize(data, context)
    if (Buffer.isBuffer(bytes)) return bytes
    return bytes instanceof Promise ? bytes.then(requireBytes) : requireBytes(bytes)
  } catch (error) {
    return Promise.reject(error)
  }
}

function toBuffer(data: unknown): Buffer | undefined {
  if (Buffer.isBuffer(data)) return data
  if (typeof data === 'string') return Buffer.from(data)
  return isUint8Array(data) ? Buffer.from(data.buffer, data.byteOffset, data.length) : undefined
}

function requireBytes(result: unknown): Buffer {
  const bytes = toBuffer(result)
  if (bytes !== undefined) return bytes
  throw invalidValue('The result of a serializer', 'a Buffer', typeof result)
}

function failUnserialized(data: unknown, { isKey }: SerdeContext): never {
  const part = isKey ? 'key' : 'value'
  const message = `Without a ${part}Serializer, ${part} must be a Buffer, a string or null, got ${typeof data}`
  throw new NaruError('NARU_INVALID', message)
}

export function toHeaderArray(
  headers: NonNullable<RecordContent['headers']>,
): readonly RecordHeader[] {
  if (Array.isArray(headers)) return headers
  if (!isPlainObject(headers)) throw invalidValue('headers', 'an object or an array', headers)
  const result: RecordHeader[] = []
  for (const [key, data] of Object.entries(headers)) {
    if (data === undefined) continue
    const value = data === null ? null : toBuffer(data)
    if (value === undefined) {
      const expectation = 'a string or a Buffer (repeat a key with [{ key, value }, ...])'
      throw invalidValue(`Header ${key}`, expectation, Array.isArray(data) ? 'array' : typeof data)
    }
    result.push({ key, value })
  }
  return result
}

/** An upper bound on the encoded size of a record. */
export function sizeOf({ key, value, headers }: KafkaRecord): number {
  let bytes = 32 + (key?.length ?? 0) + (value?.length ?? 0)
  for (const header of headers) bytes += 8 + header.key.length * 3 + (header.value?.length ?? 0)
  return bytes
}
