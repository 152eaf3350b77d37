/**
 * The messages of `naru.v1` that carry records, in the project's own encoding of Protocol Buffers: these are read and written for every
 * record, and 64-bit integers are exact without being text. A test holds them to the definitions in `proto/`.
 */
import { SpareBuffers } from '@naru/base'
import {
  int32,
  int32Kind,
  int64,
  int64Kind,
  type Message,
  many,
  message,
  one,
  text,
} from '@naru/rpc'
import type { Service } from '../calls/service.ts'
import type { MemberFrame } from './consume.ts'
import { recordKind } from './record-kind.ts'
import { releasingRecords } from './sent-records.ts'

const produceRequest = message({
  topic: text(1),
  partition: one(2, int32Kind),
  records: many(3, recordKind),
  idempotencyKey: text(4),
  acks: int32(5),
  compression: int32(6),
})

const produceResponse = message({
  records: many(1, message({ partition: int32(1), offset: int64(2) })),
})

const produceStart = message({
  acks: int32(1),
  compression: int32(2),
  producerId: one(3, int64Kind),
  producerEpoch: int32(4),
})

const produceBatch = message({
  id: int64(1),
  topic: text(2),
  partition: int32(3),
  records: many(4, recordKind),
  baseSequence: int32(5),
})

const produceStreamRequest = message({
  start: one(1, produceStart),
  batch: one(2, produceBatch),
})

const fetchResponse = message({
  records: many(1, recordKind),
  nextOffset: int64(2),
  highWatermark: int64(3),
  logStartOffset: int64(4),
})

const partitionRecords = message({
  topic: text(1),
  partition: int32(2),
  records: many(3, recordKind),
})

/** An entry of a map. */
const nextOffset = message({ key: int32(1), value: int64(2) })

const tailResponse = message({ batch: one(1, partitionRecords), nextOffsets: many(2, nextOffset) })

const consumedBatch = message({
  topic: text(1),
  partition: int32(2),
  records: many(3, recordKind),
  creditBytes: int64(4),
})

/** Of the frames of `ConsumeResponse` the one that has records. */
const consumedFrame = message({ batch: one(2, consumedBatch) })

const partitionOffset = message({ topic: text(1), partition: int32(2), offset: int64(3) })

const processed = message({ offsets: many(1, partitionOffset) })

/** Of the frames of `ConsumeRequest` the one that answers records. */
const processedFrame = message({ processed: one(2, processed) })

type Codecs = NonNullable<Service['codecs']>

export const producerCodecs: Codecs = {
  Produce: {
    request: produceRequest.decode,
    response: (answer) => encoded(produceResponse, answer),
  },
  ProduceStream: { request: produceStreamRequest.decode },
}

export const consumerCodecs: Codecs = {
  Fetch: { response: (answer) => encoded(fetchResponse, answer) },
  Tail: releasingRecords({ response: (answer) => encoded(tailResponse, answer) }),
  Consume: releasingRecords({
    request: (bytes) => {
      const frame: MemberFrame = processedFrame.decode(bytes)
      return frame.processed && frame
    },
    response: (frame) => ('batch' in frame ? encoded(consumedFrame, frame) : undefined),
  }),
}

const memory = new SpareBuffers(2 << 20)

/** Handlers give what the codec of their method takes. The library copies the bytes at once: the next message may have their memory. */
function encoded<In, Out>(codec: Message<In, Out>, answer: object): Buffer {
  const bytes = codec.encode(answer as In, (size) => memory.allocate(size))
  memory.release(bytes)
  return bytes
}
