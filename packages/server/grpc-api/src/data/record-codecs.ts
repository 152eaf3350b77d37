/**
 * Hand-written protobuf codecs for the `naru.v1` messages that carry records. They are on the
 * per-record hot path, and keep 64-bit integers exact without converting them to strings. A test
 * checks them against `proto/`.
 */
import { crc32 } from 'node:zlib'
import { BufferPool } from '@naru/base'
import {
  bool,
  bytes as bytesField,
  decoder,
  encoded,
  encoder,
  int32,
  int32Kind,
  int64,
  type Message,
  optional,
  repeated,
  text,
} from '@naru/rpc'
import type * as types from './codec-types.ts'
import type { PackedRecords } from './packed-records.ts'
import { producedRecords } from './produced-records.ts'

const produceRequest = decoder<Omit<types.ProduceRequest, 'fingerprint'>>({
  topic: text(1),
  partition: optional(2, int32Kind),
  records: producedRecords(3),
  idempotencyKey: text(4),
  acks: int32(5),
  compression: int32(6),
  isReplacement: bool(7),
})

const produceError = encoder<types.ProduceError>({
  reason: text(1),
  message: text(2),
  isRetriable: bool(3),
  isOutcomeUnknown: bool(4),
  recordErrors: repeated(5, encoder<types.RecordError>({ index: int32(1), message: text(2) })),
  partition: int32(6),
})

const produceResponse = encoder<types.ProduceResponse>({
  records: encoded(1),
  errors: repeated(2, produceError),
})

/** The numbers of the fields that hold `Record` messages. */
export const recordFields = { fetch: 1, tail: 3, consume: 3, delivery: 5 } as const

const packedRecords = encoder<PackedRecords>({
  baseOffset: int64(1),
  index: bytesField(2),
  data: bytesField(3),
})

const fetchResponse = encoder<types.FetchResponse>({
  records: encoded(recordFields.fetch),
  nextOffset: int64(2),
  highWatermark: int64(3),
  logStartOffset: int64(4),
  lastStableOffset: int64(5),
  packed: optional(6, packedRecords),
})

const partitionRecords = encoder<types.PartitionRecords>({
  topic: text(1),
  partition: int32(2),
  records: encoded(recordFields.tail),
  packed: optional(4, packedRecords),
})

/** The `TailResponse` variant that carries records. */
const tailResponse = encoder<Pick<types.TailResponse, 'batch' | 'cursor' | 'cursorUpdates'>>({
  batch: optional(1, partitionRecords),
  cursor: text(2),
  cursorUpdates: repeated(5, encoder<types.CursorUpdate>({ index: int32(1), item: text(2) })),
})

const memberEpoch = { memberId: text(1), epoch: int32(2) }

const consumedBatch = encoder<types.ConsumedBatch>({
  topic: text(1),
  partition: int32(2),
  records: encoded(recordFields.consume),
  member: optional(4, encoder<types.MemberEpoch>(memberEpoch)),
  origin: text(5),
  isWindowFull: bool(6),
  packed: optional(7, packedRecords),
})

/** The `ConsumeResponse` variant that carries records. */
const consumedFrame = encoder<Pick<types.ConsumeResponse, 'batch'>>({
  batch: optional(2, consumedBatch),
})

const partitionOffset = decoder<types.ProcessedOffset>({
  topic: text(1),
  partition: int32(2),
  offset: int64(3),
})

const processed = decoder<types.Processed>({ offsets: repeated(1, partitionOffset) })

/** The `ConsumeRequest` variant that acknowledges records. */
const processedFrame = decoder<Pick<types.ConsumeRequest, 'processed'>>({
  processed: optional(2, processed),
})

const delivery = encoder<types.Delivery>({
  id: int64(1),
  topic: text(2),
  partition: int32(3),
  deliveryCount: int32(4),
  record: encoded(recordFields.delivery),
  recordId: text(6),
})

/** The `ReceiveResponse` variant that carries records. */
const deliveriesFrame = encoder<Pick<types.ReceiveResponse, 'batch'>>({
  batch: optional(1, encoder<types.Deliveries>({ deliveries: repeated(1, delivery) })),
})

const transactStart = decoder<types.TransactStart>({
  transactionalId: text(1),
  transactionTimeoutMs: int32(2),
  compression: int32(3),
  group: text(4),
})

const topicWrite = decoder<types.TopicWrite>({
  topic: text(1),
  partition: optional(2, int32Kind),
  records: producedRecords(3),
})

const transactStep = decoder<types.TransactStep>({
  writes: repeated(1, topicWrite),
  offsets: repeated(2, partitionOffset),
  member: optional(3, decoder<types.MemberEpoch>(memberEpoch)),
  end: int32(4),
})

const transactRequest = decoder<types.TransactRequest>({
  start: optional(1, transactStart),
  step: optional(2, transactStep),
})

const produceCodec = {
  request: (bytes: Buffer): types.ProduceRequest =>
    Object.assign(produceRequest.decode(bytes), { fingerprint: crc32(bytes) >>> 1 }),
  response: (response: types.ProduceResponse) => encodePooled(produceResponse, response),
}

export const producerCodecs = {
  Produce: produceCodec,
  ProduceStream: produceCodec,
  Transact: { request: transactRequest.decode },
}

export const consumerCodecs = {
  Fetch: { response: (response: types.FetchResponse) => encodePooled(fetchResponse, response) },
  Tail: {
    response(frame: types.TailResponse) {
      if (frame.batch === undefined) return undefined
      const bytes = encodePooled(tailResponse, frame)
      // The stream's suspended generators keep its last message alive, however long it is idle.
      Object.assign(frame.batch, { records: undefined, packed: undefined })
      return bytes
    },
  },
  Consume: {
    request: (bytes: Buffer): types.ConsumeRequest | undefined => {
      const frame = processedFrame.decode(bytes)
      return frame.processed && frame
    },
    response: (frame: types.ConsumeResponse) => frame.batch && encodePooled(consumedFrame, frame),
  },
}

export const queueCodecs = {
  Receive: {
    response: (frame: types.ReceiveResponse) => frame.batch && encodePooled(deliveriesFrame, frame),
  },
}

const bufferPool = new BufferPool(2 << 20)

/** grpc-js copies the bytes synchronously, so the buffer can return to the pool immediately. */
function encodePooled<In, Out>(codec: Message<In, Out>, response: In): Buffer {
  const bytes = codec.encode(response, (size) => bufferPool.allocate(size))
  bufferPool.release(bytes)
  return bytes
}
