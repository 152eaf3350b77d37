import { loadSync, type MethodDefinition, type ServiceDefinition } from '@grpc/proto-loader'
import { DecodeError } from '@naru/base'
import { protoDirectory } from '@naru/proto'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { streamCodecs } from '../stream-codecs.ts'
import type { OutgoingFollowerFrame, OutgoingLeaderFrame } from './frames.ts'
import { replicationCodecs } from './replication-codecs.ts'

const { request, response } = replicationCodecs
const service = loadSync('naru/internal/v1/replication.proto', {
  includeDirs: [protoDirectory],
  longs: String,
  defaults: true,
})['naru.internal.v1.ReplicationService'] as ServiceDefinition
const replicate = service['Replicate'] as MethodDefinition<object, object>

const int32 = fc.oneof(fc.integer(), fc.constantFrom(0, -1, 127, 128, 16_383, 16_384))
const edges = [7n, 14n, 21n, 28n, 32n, 35n, 42n, 49n, 53n, 56n, 63n].flatMap((bits) =>
  [-1n, 0n, 1n].map((delta) => BigInt.asIntN(64, (1n << bits) + delta)),
)
const int64 = fc.oneof(
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
  fc.bigInt({ min: 0n, max: 1_000_000n }),
  fc.constantFrom(0n, -1n, ...edges),
)
const text = fc.string({ unit: 'binary', maxLength: 200 })
const bytes = fc.uint8Array({ maxLength: 300 }).map((element) => Buffer.from(element))
const listOf = <T>(element: fc.Arbitrary<T>) => fc.array(element, { maxLength: 5 })

const handshake = fc.record({
  clusterId: text,
  nodeId: int32,
  expectedNodeId: int32,
  brokerEpoch: int64,
  incarnationId: text,
})
const probe = fc.record({ nodeId: int32, padding: listOf(bytes) })
const followerFrames: fc.Arbitrary<OutgoingFollowerFrame> = fc.record(
  {
    handshake: handshake,
    subscriptions: listOf(
      fc.record({
        id: int32,
        topicId: text,
        partition: int32,
        leaderEpoch: int32,
        logEndOffset: int64,
        flushedOffset: int64,
        lastEpoch: int32,
        logStartOffset: fc.option(int64, { nil: undefined }),
      }),
    ),
    acknowledgements: listOf(
      fc.record({
        id: int32,
        logEndOffset: int64,
        flushedOffset: int64,
        durableStartOffset: int64,
      }),
    ),
    probe,
    cancelled: listOf(int32),
    supportsReceipts: fc.boolean(),
    receipts: listOf(int32),
    credits: listOf(fc.record({ id: int32, bytes: int32 })),
  },
  { requiredKeys: [] },
)
const leaderFrames: fc.Arbitrary<OutgoingLeaderFrame> = fc.record(
  {
    handshake: handshake,
    accepted: listOf(fc.record({ id: int32, logStartOffset: int64, highWatermark: int64 })),
    diverging: listOf(fc.record({ id: int32, epoch: int32, endOffset: int64 })),
    rejected: listOf(fc.record({ id: int32, errorCode: int32, logStartOffset: int64 })),
    probe,
    nextFrameBytes: int32,
    wantsReceipt: fc.boolean(),
    batches: listOf(
      fc.record({
        id: int32,
        logStartOffset: int64,
        highWatermark: int64,
        records: listOf(bytes),
        isFragment: fc.boolean(),
      }),
    ),
  },
  { requiredKeys: [] },
)

/** Converts to the protobufjs representation: 64-bit integers as strings, records as one buffer. */
function toProtobufjs(value: unknown): unknown {
  if (typeof value === 'bigint') return String(value)
  if (Buffer.isBuffer(value) || typeof value !== 'object' || value === null) return value
  if (!Array.isArray(value)) {
    const entries = Object.entries(value).map(([name, element]) => {
      const isRecords = ['records', 'padding'].includes(name) && Array.isArray(element)
      return [name, isRecords ? Buffer.concat(element) : toProtobufjs(element)]
    })
    return Object.fromEntries(entries)
  }
  return value.map(toProtobufjs)
}

const emptyFollower = {
  handshake: null,
  subscriptions: [],
  acknowledgements: [],
  cancelled: [],
  credits: [],
  supportsReceipts: false,
  receipts: [],
  probe: null,
}
const emptyLeader = {
  handshake: null,
  accepted: [],
  diverging: [],
  rejected: [],
  batches: [],
  nextFrameBytes: 0,
  wantsReceipt: false,
  probe: null,
}
const complete = (frame: object, empty: object) => ({
  ...empty,
  ...(toProtobufjs(frame) as object),
})
/** Normalizes a decoded frame, with null for an absent message. */
const received = (frame: object | undefined) => {
  const { handshake = null, probe = null, ...rest } = frame as Record<string, unknown>
  return toProtobufjs({ handshake, probe, ...rest })
}

describe('follower frames', () => {
  it('encode to bytes that protobufjs decodes', async () => {
    await fc.assert(
      fc.property(followerFrames, (frame) => {
        const { frame: loaded } = replicate.requestDeserialize(request.encode(frame)) as {
          frame: object
        }
        expect(loaded).toEqual(complete(frame, emptyFollower))
      }),
    )
  })

  it('decode from bytes that protobufjs encodes', async () => {
    await fc.assert(
      fc.property(followerFrames, (frame) => {
        const written = replicate.requestSerialize({ frame: toProtobufjs(frame) as object })
        expect(received(request.decode(written))).toEqual(complete(frame, emptyFollower))
      }),
    )
  })
})

describe('leader frames', () => {
  it('encode to bytes that protobufjs decodes', async () => {
    await fc.assert(
      fc.property(leaderFrames, (frame) => {
        const { frame: loaded } = replicate.responseDeserialize(response.encode(frame)) as {
          frame: object
        }
        expect(loaded).toEqual(complete(frame, emptyLeader))
      }),
    )
  })

  it('decode from bytes that protobufjs encodes', async () => {
    await fc.assert(
      fc.property(leaderFrames, (frame) => {
        const written = replicate.responseSerialize({ frame: toProtobufjs(frame) as object })
        expect(received(response.decode(written))).toEqual(complete(frame, emptyLeader))
      }),
    )
  })

  it('expose records as a view of the received buffer', () => {
    const parts = [Buffer.from('one'), Buffer.alloc(0), Buffer.from('two')]
    const header = { id: 1, logStartOffset: 2n, highWatermark: -1n }
    const encoded = response.encode({ batches: [{ ...header, records: parts }] })
    const [batches] = response.decode(encoded)?.batches ?? []
    expect(batches).toEqual({ ...header, records: Buffer.from('onetwo'), isFragment: false })
    expect(batches?.records.buffer).toBe(encoded.buffer)
  })
})

it('uses the method path of the proto definition', () => {
  expect(streamCodecs().replication.path).toBe(replicate.path)
})

it('distinguishes an empty frame from the end of the stream', () => {
  for (const codec of [request, response]) {
    expect(codec.decode(codec.encode(undefined))).toBeUndefined()
    expect(codec.decode(codec.encode({}))).toBeDefined()
  }
})

/** Wraps encoded fields in the frame envelope. */
function wrapped(...fields: readonly number[]): Buffer {
  return Buffer.from([0x0a, fields.length, ...fields])
}

describe('decoder', () => {
  it('skips unknown fields', () => {
    const unknown = [
      [0x50, 0x80, 0x80, 0x01],
      [0x51, 1, 2, 3, 4, 5, 6, 7, 8],
      [0x52, 3, 1, 2, 3],
      [0x55, 1, 2, 3, 4],
    ]
    for (const field of unknown) {
      const frame = request.decode(wrapped(...field, 0x20, 5, ...field))
      expect(frame).toEqual({
        ...emptyFollower,
        handshake: undefined,
        probe: undefined,
        cancelled: [5],
      })
    }
  })

  it('accepts packed, unpacked and mixed repeated fields', () => {
    const bytes = wrapped(0x20, 1, 0x22, 2, 2, 3, 0x20, 4, 0x22, 0)
    expect(request.decode(bytes)?.cancelled).toEqual([1, 2, 3, 4])
  })

  it.each([
    ['ends inside a varint', wrapped(0x20, 0x80)],
    ['ends inside a frame', Buffer.from([0x0a, 5, 0x20])],
    ['has a length beyond its message', wrapped(0x22, 2, 1)],
    ['has a varint of eleven bytes', wrapped(0x20, ...Array(10).fill(0x80), 1)],
    ['has a length of more than 32 bits', wrapped(0x22, ...Array(5).fill(0xff), 1)],
    ['has the wrong wire type', wrapped(0x18, 1)],
    ['has a varint instead of a frame', Buffer.from([0x08, 1])],
    ['has a group', wrapped(0x53, 0x54)],
    ['has an unknown wire type', wrapped(0x57)],
    ['has field number 0', wrapped(0x00, 0x01)],
    ['has a truncated fixed64', wrapped(0x51, 1, 2, 3)],
  ])('rejects input that %s', (_, bytes) => {
    expect(() => request.decode(bytes)).toThrow(DecodeError)
  })

  it('rejects truncated input, and throws only DecodeError on corrupt input', async () => {
    await fc.assert(
      fc.property(leaderFrames, fc.nat(), fc.nat({ max: 255 }), (frame, seed, byte) => {
        const encoded = response.encode(frame)
        const index = seed % encoded.length
        const truncated = encoded.subarray(0, index)
        if (index > 0) expect(() => response.decode(truncated)).toThrow(DecodeError)
        encoded[index] = byte
        try {
          response.decode(encoded)
        } catch (error) {
          expect(error).toBeInstanceOf(DecodeError)
        }
      }),
    )
  })
})
