/** What consumers deliver, and the errors that name a position in a partition. */
import type { StoredRecord } from '@naru/records'
import { isOutage, NaruError } from '../errors.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'

/**
 * A consumed record. A null `value` is a tombstone. Buffers are views of a fetch response: copy
 * those that you keep, with `new Uint8Array(bytes)`. A small result of `Buffer.from` would retain
 * 64 KiB of Node's buffer pool.
 */
export interface BatchRecord<K = Buffer, V = Buffer> extends Omit<StoredRecord, 'key' | 'value'> {
  readonly key: K | null
  readonly value: V | null
  /** The record before deserialization. Undefined if the consumer has no deserializer. */
  readonly raw?: StoredRecord | undefined
}

/** A consumed record, with its topic and partition. */
export interface ConsumedRecord<K = Buffer, V = Buffer> extends BatchRecord<K, V>, TopicPartition {}

/** At least one record of one partition, in offset order. */
export interface ConsumedBatch<K = Buffer, V = Buffer> extends TopicPartition {
  readonly records: readonly BatchRecord<K, V>[]
  /** The offset to commit once the records are processed. */
  readonly nextOffset: bigint
  /** The leader epoch to commit with `nextOffset`. */
  readonly leaderEpoch: number
}

/**
 * A deserializer threw `cause`. The consumer's position stays at the record; seek to `offset + 1n`
 * to skip it.
 */
export class DeserializationError extends NaruError implements TopicPartition {
  /** The topic of the record. */
  readonly topic: string
  /** The partition of the record. */
  readonly partition: number
  /** The offset of the record. */
  readonly offset: bigint
  /** Whether the key failed, rather than the value. */
  readonly isKey: boolean
  /** The record, with its key and value as bytes. */
  readonly record: StoredRecord

  constructor(source: TopicPartition, record: StoredRecord, isKey: boolean, cause: unknown) {
    const subject = `the ${isKey ? 'key' : 'value'} of ${formatPartition(source)}`
    const reason = cause instanceof Error ? cause.message : String(cause)
    super('NARU_INVALID', `Cannot deserialize ${subject} at offset ${record.offset}: ${reason}`, {
      cause,
    })
    this.topic = source.topic
    this.partition = source.partition
    this.offset = record.offset
    this.isKey = isKey
    this.record = record
  }
}

/** Whether a deserializer has failed because of an outage, which says nothing about its record. */
export function isDeserializerOutage(error: unknown): boolean {
  if (!(error instanceof DeserializationError)) return false
  return isOutage(error.cause) || Object(error.cause).retriable === true
}
