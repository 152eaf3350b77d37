import { expect, test } from 'vitest'
import { readInt64BE, readInt64LE, writeInt64BE, writeInt64LE } from './int64.ts'

const values = [0n, 1n, -1n, 2n ** 32n, -(2n ** 32n) - 1n, 2n ** 63n - 1n, -(2n ** 63n)]

test('encodes 64-bit integers like Buffer', () => {
  for (const value of values) {
    const [actual, expected] = [Buffer.alloc(18), Buffer.alloc(18)]
    writeInt64BE(actual, value, 1)
    writeInt64LE(actual, value, 10)
    expected.writeBigInt64BE(value, 1)
    expected.writeBigInt64LE(value, 10)
    expect(actual).toEqual(expected)
    expect([readInt64BE(expected, 1), readInt64LE(expected, 10)]).toEqual([value, value])
  }
})

test('rejects a value that overflows int64', () => {
  expect(() => writeInt64BE(Buffer.alloc(8), 2n ** 63n, 0)).toThrow(RangeError)
})

test('rejects out-of-bounds reads and writes', () => {
  expect(() => readInt64BE(Buffer.alloc(8), 1)).toThrow(RangeError)
  expect(() => writeInt64LE(Buffer.alloc(8), 1n, 1)).toThrow(RangeError)
})
