import { readFileSync } from 'node:fs'
import { ByteReader, ByteWriter, DecodeError } from '@naru/base'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { Api } from './api.ts'
import { apis } from './apis/index.ts'

const allApis = Object.values(apis) as unknown as readonly Api<unknown, unknown>[]

interface Decoder {
  readonly title: string
  readonly decode: (bytes: Uint8Array) => unknown
  /** A message that Kafka wrote. */
  readonly sample: Buffer
}

const decoders: readonly Decoder[] = allApis.flatMap((api) => {
  const file = `${api.name.replaceAll(/([a-z])([A-Z])/g, '$1-$2').toLowerCase()}.txt`
  const lines = readFileSync(new URL(`../testdata/vectors/${file}`, import.meta.url), 'utf8')
  return lines
    .split('\n')
    .map((line) => line.split(' '))
    .filter(([, , variant]) => variant === 'full')
    .map(([kind, versionText, , hex]) => {
      const version = Number(versionText)
      return {
        title: `${api.name} ${kind} ${version}`,
        sample: Buffer.from(hex as string, 'hex'),
        decode(bytes: Uint8Array) {
          const reader = new ByteReader(Buffer.from(bytes))
          return kind === 'request'
            ? api.decodeRequest(reader, version)
            : api.decodeResponse(reader, version)
        },
      }
    })
})

/** Whether the bytes decode; any error but a DecodeError fails the test. */
function decodes(decoder: Decoder, bytes: Uint8Array): boolean {
  try {
    decoder.decode(bytes)
    return true
  } catch (error) {
    if (error instanceof DecodeError) return false
    throw new Error(`${decoder.title}: ${Buffer.from(bytes).toString('hex')}`, { cause: error })
  }
}

test('every decoder returns a value or throws DecodeError for arbitrary bytes', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 120 }), (bytes) => {
      for (const decoder of decoders) decodes(decoder, bytes)
    }),
    { numRuns: 60 },
  )
})

test('every decoder returns a value or throws DecodeError for a corrupted message', async () => {
  const overwritten = fc.record({
    position: fc.nat({ max: 2000 }),
    bytes: fc.oneof(
      fc.uint8Array({ minLength: 1, maxLength: 8 }),
      fc.constantFrom(...['ffffffff', '7fffffff', '80000000', 'ffffffff0f', '00'].map(fromHex)),
    ),
  })
  await fc.assert(
    fc.property(fc.array(overwritten, { minLength: 1, maxLength: 3 }), (changes) => {
      for (const decoder of decoders) {
        const message = Buffer.from(decoder.sample)
        for (const { position, bytes } of changes) message.set(overwrite(message, position, bytes))
        decodes(decoder, message)
      }
    }),
    { numRuns: 60 },
  )
})

function fromHex(hex: string): Uint8Array {
  return Buffer.from(hex, 'hex')
}

function overwrite(message: Buffer, position: number, bytes: Uint8Array): Uint8Array {
  const from = position % message.length
  const changed = Buffer.from(message)
  changed.set(bytes.subarray(0, message.length - from), from)
  return changed
}

test('every decoder rejects a truncated message', () => {
  for (const decoder of decoders) {
    for (let size = 0; size < decoder.sample.length; size += 1 + (size >> 4)) {
      expect(decodes(decoder, decoder.sample.subarray(0, size)), decoder.title).toBe(false)
    }
  }
})

describe('round trips', () => {
  const text = fc.string({ unit: 'binary', maxLength: 20 })
  const nullableText = fc.option(text)
  const int32 = fc.integer()
  const int16 = fc.integer({ min: -32768, max: 32767 })
  const int64 = fc.bigInt({ min: -(1n << 63n), max: (1n << 63n) - 1n })
  const bytes = fc.uint8Array({ maxLength: 1500 }).map((array) => Buffer.from(array))
  const topicId = fc
    .uint8Array({ minLength: 16, maxLength: 16 })
    .map((id) => Buffer.from(id).toString('base64url'))
  const shortArray = { maxLength: 3 }

  test('Produce request', async () => {
    const request = fc.record({
      transactionalId: nullableText,
      acks: int16,
      timeoutMs: int32,
      topicData: fc.array(
        fc.record({
          name: fc.constant(''),
          topicId,
          partitionData: fc.array(
            fc.record({ index: int32, records: fc.option(bytes) }),
            shortArray,
          ),
        }),
        shortArray,
      ),
    })
    await fc.assert(
      fc.property(request, (value) => {
        const writer = new ByteWriter(32 * 1024)
        apis.produce.encodeRequest(writer, 13, value)
        const reader = new ByteReader(Buffer.concat(writer.finishChunks()))
        expect(apis.produce.decodeRequest(reader, 13)).toEqual(value)
      }),
    )
  })

  test('CreateTopics request, in every version', async () => {
    const request = fc.record({
      topics: fc.array(
        fc.record({
          name: text,
          numPartitions: int32,
          replicationFactor: int16,
          assignments: fc.array(
            fc.record({ partitionIndex: int32, brokerIds: fc.array(int32, shortArray) }),
            shortArray,
          ),
          configs: fc.array(fc.record({ name: text, value: nullableText }), shortArray),
        }),
        shortArray,
      ),
      timeoutMs: int32,
      validateOnly: fc.boolean(),
    })
    await fc.assert(
      fc.property(request, fc.integer({ min: 2, max: 7 }), (value, version) => {
        const writer = new ByteWriter(32 * 1024)
        apis.createTopics.encodeRequest(writer, version, value)
        const reader = new ByteReader(writer.finish())
        expect(apis.createTopics.decodeRequest(reader, version)).toEqual(value)
      }),
    )
  })

  test('InitProducerId response, in every version', async () => {
    const response = fc.record({
      throttleTimeMs: int32,
      errorCode: int16,
      producerId: int64,
      producerEpoch: int16,
    })
    await fc.assert(
      fc.property(response, fc.integer({ min: 0, max: 5 }), (value, version) => {
        const writer = new ByteWriter()
        apis.initProducerId.encodeResponse(writer, version, value)
        const reader = new ByteReader(writer.finish())
        expect(apis.initProducerId.decodeResponse(reader, version)).toEqual(value)
      }),
    )
  })
})
