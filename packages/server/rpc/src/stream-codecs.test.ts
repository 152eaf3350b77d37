import { ByteWriter } from '@naru/base'
import { expect, it } from 'vitest'
import { maxElements, maxVarints } from './limits.ts'
import { streamCodecs } from './stream-codecs.ts'

const codecs = streamCodecs()

/** A frame that repeats one field, with an empty or zero value. */
function frameOf(field: number, wireType: number, count: number): Buffer {
  const fields = Buffer.alloc(2 * count, Buffer.from([(field << 3) | wireType, 0]))
  const length = new ByteWriter(8)
  length.unsignedVarint(fields.length)
  return Buffer.concat([Buffer.from([0x0a]), length.finish(), fields])
}

it.each([
  ['peer', 'Raft messages', 2, maxElements],
  ['peer', 'unknown fields', 15, maxVarints],
  ['replication', 'subscriptions', 2, maxElements + 1],
  ['replication', 'unknown fields', 15, maxVarints],
] as const)('rejects a %s frame with too many %s', (service, _, field, count) => {
  expect(() => codecs[service].request.decode(frameOf(field, 2, count))).toThrow('at most')
})

it('accepts a large peer frame with few elements', () => {
  const { request } = codecs.peer
  const bytes = request.encode({ calls: [{ payload: Buffer.alloc(1 << 20) }] })
  expect(request.decode(bytes)).toHaveProperty('calls.0.payload.length', 1 << 20)
})

it('decodes a long unpacked list in linear time', () => {
  const frame = codecs.replication.request.decode(frameOf(4, 0, 300_000))
  expect(frame).toHaveProperty('cancelled.length', 300_000)
})
