import type { SchemaAndValue } from '@naru/data'

/** A record header, whose value is typed like a record's. */
export interface ConnectHeader extends SchemaAndValue {
  readonly key: string
}

/** A record in the data model of `@naru/data`. An absent key is `nullData`. */
export interface ConnectRecord {
  readonly topic: string
  readonly partition?: number | undefined
  readonly key: SchemaAndValue
  /** A null `value.value` is a tombstone. */
  readonly value: SchemaAndValue
  /** Epoch milliseconds. */
  readonly timestamp?: number | undefined
  readonly headers?: readonly ConnectHeader[] | undefined
}

/** A record that a sink receives, with its position in Kafka. */
export interface SinkRecord extends ConnectRecord {
  readonly partition: number
  readonly offset: bigint
  /** The topic that the record was read from. Transforms may change `topic` (KIP-793). */
  readonly originalTopic: string
}
