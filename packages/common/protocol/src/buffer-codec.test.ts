import { expect, it } from 'vitest'
import { bufferCodec } from './buffer-codec.ts'
import { array, int16 } from './schema.ts'

it('limits the elements of an inter-broker message', () => {
  const list = bufferCodec(array(int16))
  const roundTrip = (count: number) => list.decode(list.encode(new Array(count).fill(0)))
  expect(roundTrip(200_000)).toHaveLength(200_000)
  expect(() => roundTrip(1_000_001)).toThrow('at most 1000000 elements')
})
