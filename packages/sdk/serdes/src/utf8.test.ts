import { serdes } from '@naru/client'
import { expect, it } from 'vitest'
import { codecOf } from './testing/codecs.ts'

const record = (type: unknown) => ({ type: 'record', name: 'R', fields: [{ name: 's', type }] })

it.each([
  ['AVRO', record('string'), { s: 'XY' }],
  ['AVRO', record({ type: 'map', values: 'int' }), { s: { XY: 1 } }],
  ['PROTOBUF', 'syntax = "proto2"; message M { optional string s = 1; }', { s: 'XY' }],
  ['PROTOBUF', 'syntax = "proto3"; message M { string s = 1; }', { s: 'XY' }],
  ['JSON', { type: 'object' }, { s: 'XY' }],
] as const)(
  '%s %j rejects text that is not UTF-8',
  { timeout: 60_000 },
  async (type, schema, value) => {
    const codec = await codecOf(type, schema)
    const data = codec.encode(value)
    data.set([0xb0, 0xad], data.indexOf('XY'))
    expect(() => codec.decode(data)).toThrow(/utf-?8/i)
  },
)

it("the client's serdes neither read nor write a replacement character", () => {
  const data = Buffer.from('"\xb0\xad"', 'latin1')
  expect(() => serdes.string.deserialize(data)).toThrow(TypeError)
  expect(() => serdes.json().deserialize(data)).toThrow(TypeError)
  expect(() => serdes.string.serialize('\ud83d')).toThrow('lone surrogate')
})
