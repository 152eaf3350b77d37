/**
 * The `naru.v1` messages as the record codecs represent them: with internal records, and with
 * 64-bit integers as bigints. All other fields have their generated types.
 */
import type * as v1 from '@naru/proto/v1'
import type { StoredRecord } from '@naru/records'
import type { ProducerRecord } from './record-kind.ts'
import type { WriteMessage } from './write-options.ts'

/** Replaces the types of some fields of a generated message. */
type With<Message, Fields> = {
  [Name in keyof Message]: Name extends keyof Fields ? Fields[Name] : Message[Name]
}
type WithProducerRecords = { records: readonly ProducerRecord[] }
type WithStoredRecords = { records: readonly StoredRecord[] }

export type ProduceRequest = With<v1.ProduceRequest, WithProducerRecords & WriteMessage> & {
  /**
   * A 31-bit checksum of the encoded request, to detect an idempotency key that is reused by
   * mistake. A caller that forges a collision only loses its own records.
   */
  readonly fingerprint: number
}
export type RecordMetadata = With<v1.RecordMetadata, { offset: bigint }>
export type ProduceError = v1.ProduceError
export type RecordError = v1.RecordError
export type ProduceResponse = With<v1.ProduceResponse, { records: readonly RecordMetadata[] }>

export type FetchResponse = With<
  v1.FetchResponse,
  WithStoredRecords &
    Record<'nextOffset' | 'highWatermark' | 'logStartOffset' | 'lastStableOffset', bigint>
>

export type PartitionRecords = With<v1.PartitionRecords, WithStoredRecords>
export type TailResponse = Partial<With<v1.TailResponse, { batch: PartitionRecords }>> &
  Pick<v1.TailResponse, 'cursor'>

export type ProcessedOffset = With<v1.PartitionOffset, { offset: bigint }>
export type Processed = With<v1.Processed, { offsets: readonly ProcessedOffset[] }>
export type ConsumeRequest = With<v1.ConsumeRequest, { processed: Processed }>
/** `records` is a slice of `EncodedRecords`. */
export type ConsumedBatch = With<
  v1.ConsumedBatch,
  { records: Buffer; member: MemberEpoch | undefined }
>
export type ConsumeResponse = With<v1.ConsumeResponse, { batch: ConsumedBatch }>

export type Delivery = With<v1.Delivery, { id: bigint; record: StoredRecord }>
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
