import type { SchemaAndValue } from '@naru/data'

export interface ConnectHeader extends SchemaAndValue {
  readonly key: string
}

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

export interface SinkRecord extends ConnectRecord {
  readonly partition: number
  readonly offset: bigint
  /** The topic that the record was read from. Transforms may change `topic` (KIP-793). */
  readonly originalTopic: string
}
