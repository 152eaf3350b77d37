/**
 * Hand-written protobuf codecs for the `naru.v1` messages that carry records. They are on the
 * per-record hot path, and keep 64-bit integers exact without converting them to strings. A test
 * checks them against `proto/`.
 */
import { BufferPool } from '@naru/base'
import {
  int32,
  int32Kind,
  int64,
  int64Kind,
  type Message,
  message,
  optional,
  repeated,
  text,
} from '@naru/rpc'
import type { Service } from '../calls/service.ts'
import type { MemberFrame } from './consume.ts'
import { recordKind } from './record-kind.ts'
import { releasingRecords } from './sent-records.ts'

const produceRequest = message({
  topic: text(1),
  partition: optional(2, int32Kind),
  records: repeated(3, recordKind),
  idempotencyKey: text(4),
  acks: int32(5),
  compression: int32(6),
})

const produceResponse = message({
  records: repeated(1, message({ partition: int32(1), offset: int64(2) })),
})

const produceStart = message({
  acks: int32(1),
  compression: int32(2),
  producerId: optional(3, int64Kind),
  producerEpoch: int32(4),
})

const produceBatch = message({
  id: int64(1),
  topic: text(2),
  partition: int32(3),
  records: repeated(4, recordKind),
  baseSequence: int32(5),
})

const produceStreamRequest = message({
  start: optional(1, produceStart),
  batch: optional(2, produceBatch),
})

const fetchResponse = message({
  records: repeated(1, recordKind),
  nextOffset: int64(2),
  highWatermark: int64(3),
  logStartOffset: int64(4),
})

const partitionRecords = message({
  topic: text(1),
  partition: int32(2),
  records: repeated(3, recordKind),
})

/** A map entry. */
const nextOffset = message({ key: int32(1), value: int64(2) })

const tailResponse = message({
  batch: optional(1, partitionRecords),
  nextOffsets: repeated(2, nextOffset),
})

const consumedBatch = message({
  topic: text(1),
  partition: int32(2),
  records: repeated(3, recordKind),
  creditBytes: int64(4),
})

/** The `ConsumeResponse` variant that carries records. */
const consumedFrame = message({ batch: optional(2, consumedBatch) })

const partitionOffset = message({ topic: text(1), partition: int32(2), offset: int64(3) })

const processed = message({ offsets: repeated(1, partitionOffset) })

/** The `ConsumeRequest` variant that acknowledges records. */
const processedFrame = message({ processed: optional(2, processed) })

type Codecs = NonNullable<Service['codecs']>

export const producerCodecs: Codecs = {
  Produce: {
    request: produceRequest.decode,
    response: (response) => encodePooled(produceResponse, response),
  },
  ProduceStream: { request: produceStreamRequest.decode },
}

export const consumerCodecs: Codecs = {
  Fetch: { response: (response) => encodePooled(fetchResponse, response) },
  Tail: releasingRecords({ response: (response) => encodePooled(tailResponse, response) }),
  Consume: releasingRecords({
    request: (bytes) => {
      const frame: MemberFrame = processedFrame.decode(bytes)
      return frame.processed && frame
    },
    response: (frame) => ('batch' in frame ? encodePooled(consumedFrame, frame) : undefined),
  }),
}

const bufferPool = new BufferPool(2 << 20)

/**
 * The handler's response must match the codec's input type. grpc-js copies the bytes synchronously,
 * so the buffer can return to the pool immediately.
 */
function encodePooled<In, Out>(codec: Message<In, Out>, response: object): Buffer {
  const bytes = codec.encode(response as In, (size) => bufferPool.allocate(size))
  bufferPool.release(bytes)
  return bytes
}
