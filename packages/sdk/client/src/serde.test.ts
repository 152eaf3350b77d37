import { expect, it } from 'vitest'
import { type SyncSerde, serdes } from './serde.ts'

it.each<[string, SyncSerde<unknown>, unknown, string]>([
  ['string', serdes.string, 'é', 'c3a9'],
  ['json', serdes.json(), [1], '5b315d'],
  ['int32', serdes.int32, -2, 'fffffffe'],
  ['int64', serdes.int64, 2n ** 62n + 1n, '4000000000000001'],
  ['double', serdes.double, 1.5, '3ff8000000000000'],
])('%s uses the encoding of the Java client', (_, serde, value, hex) => {
  expect(serde.serialize(value).toString('hex')).toBe(hex)
  expect(serde.deserialize(Buffer.from(hex, 'hex'))).toEqual(value)
})

it('rejects numbers that it would have to truncate', () => {
  expect(() => serdes.int32.serialize(1.5)).toThrow('int32 must be an integer, got 1.5')
  expect(() => serdes.int32.deserialize(Buffer.alloc(8))).toThrow('must have 4 bytes, got 8')
})
