/**
 * The `naru.v1` messages as the record codecs represent them: with internal records, and with
 * 64-bit integers as bigints. All other fields have their generated types.
 */
import type * as v1 from '@naru/proto/v1'
import type { RecordFields } from './encoded-records.ts'
import type { ProducedRecords } from './produced-records.ts'
import type { WriteMessage } from './write-options.ts'

/** Replaces the types of some fields of a generated message. */
type With<Message, Fields> = {
  [Name in keyof Message]: Name extends keyof Fields ? Fields[Name] : Message[Name]
}
type WithProducerRecords = { records: ProducedRecords }
/** A response whose records are encoded already. */
type WithEncodedRecords<Message> = Omit<Message, keyof RecordFields> & RecordFields

export type ProduceRequest = With<v1.ProduceRequest, WithProducerRecords & WriteMessage> & {
  /**
   * A 31-bit checksum of the encoded request, to detect an idempotency key that is reused by
   * mistake. A caller that forges a collision only loses its own records.
   */
  readonly fingerprint: number
}
export type ProduceError = v1.ProduceError
export type RecordError = v1.RecordError
/** `records` is the result of `encodeLocations`. */
export type ProduceResponse = With<v1.ProduceResponse, { records: Buffer }>

export type FetchResponse = With<
  WithEncodedRecords<v1.FetchResponse>,
  Record<'nextOffset' | 'highWatermark' | 'logStartOffset' | 'lastStableOffset', bigint>
>

export type PartitionRecords = WithEncodedRecords<v1.PartitionRecords>
export type CursorUpdate = v1.CursorUpdate
export type TailResponse = Partial<With<v1.TailResponse, { batch: PartitionRecords }>> &
  Pick<v1.TailResponse, 'cursor' | 'cursorUpdates'>

export type ProcessedOffset = With<v1.PartitionOffset, { offset: bigint }>
export type Processed = With<v1.Processed, { offsets: readonly ProcessedOffset[] }>
export type ConsumeRequest = With<v1.ConsumeRequest, { processed: Processed }>
export type ConsumedBatch = With<
  WithEncodedRecords<v1.ConsumedBatch>,
  { member: MemberEpoch | undefined }
>
export type ConsumeResponse = With<v1.ConsumeResponse, { batch: ConsumedBatch }>

export type Delivery = With<v1.Delivery, { id: bigint; record: Buffer }>
export type Deliveries = With<v1.Deliveries, { deliveries: readonly Delivery[] }>
export type ReceiveResponse = With<v1.ReceiveResponse, { batch: Deliveries }>

export type MemberEpoch = v1.MemberEpoch
export type TransactStart = With<v1.TransactStart, { compression: number }>
export type TopicWrite = With<v1.TopicWrite, WithProducerRecords>
export type TransactStep = With<
  v1.TransactStep,
  {
    writes: readonly TopicWrite[]
    offsets: readonly ProcessedOffset[]
    member: MemberEpoch | undefined
    end: number
  }
>
export type TransactRequest = With<v1.TransactRequest, { start: TransactStart; step: TransactStep }>
