import zlib from 'node:zlib'
import { DecodeError } from '@naru/base'
import * as fc from 'fast-check'
import { afterEach, expect, it, vi } from 'vitest'
import { DecompressionLimitError } from './codec.ts'
import { compress, decompress } from './compression.ts'

afterEach(() => vi.restoreAllMocks())

const limit = 2 << 20
const minChunkSize = Buffer.poolSize + 1
const numbers = (count: number) => Buffer.from(Array.from({ length: count }, (_, i) => i).join())

/** Records the chunk size of every call. */
function chunkSizesOf(type: 'gzip' | 'zstd'): () => number[] {
  const { mock } = vi.spyOn(zlib, type === 'gzip' ? 'gunzipSync' : 'zstdDecompressSync')
  return () => mock.calls.map(([, options]) => options?.chunkSize as number)
}

/** A frame of one run-length block of `size` bytes, with a window of 128 KiB. */
function zstdRun(size: number, declaredSize: number): Buffer {
  const frame = Buffer.from('28b52ffd80380000000000000061', 'hex')
  frame.writeUInt32LE(declaredSize, 6)
  frame.writeUIntLE((size << 3) | 3, 10, 3)
  return frame
}

it.each(['gzip', 'zstd'] as const)('%s is decompressed into one chunk of its size', (type) => {
  const chunkSizes = chunkSizesOf(type)
  const content = numbers(50_000)
  expect(decompress(type, compress(type, content), limit).equals(content)).toBe(true)
  expect(chunkSizes()).toEqual([content.length + 1])
})

it.each(['gzip', 'zstd'] as const)("%s leaves no output with Node's stream", (type) => {
  const { mock } = vi.spyOn(zlib, type === 'gzip' ? 'gunzipSync' : 'zstdDecompressSync')
  for (const content of [numbers(100), numbers(50_000)]) {
    const output = decompress(type, compress(type, content), limit)
    expect(output.equals(content)).toBe(true)
    expect(output.buffer.byteLength).toBeLessThanOrEqual(2 * content.length)
    expect(mock.results.at(-1)?.value.buffer.detached).toBe(true)
  }
})

it('gzip of any small size can be read with the default window', async () => {
  const property = fc.property(fc.nat(40_000), (size) => {
    const content = numbers(10_000).subarray(0, size)
    expect(zlib.gunzipSync(compress('gzip', content)).equals(content)).toBe(true)
  })
  await fc.assert(property, { examples: [[0], [250], [251]] })
})

it.each([0, 999, 1_001, 2 ** 32 - 1])('rejects 1,000 bytes that are declared as %i', (size) => {
  const chunkSizes = [chunkSizesOf('gzip'), chunkSizesOf('zstd')]
  const member = zlib.gzipSync(Buffer.alloc(1_000))
  member.writeUInt32LE(size, member.length - 4)
  expect(() => decompress('gzip', member, limit)).toThrow(DecodeError)
  expect(() => decompress('zstd', zstdRun(1_000, size), limit)).toThrow(DecodeError)
  expect(chunkSizes.flatMap((sizes) => sizes())).toEqual([minChunkSize, minChunkSize])
  expect(decompress('zstd', zstdRun(1_000, 1_000), limit)).toEqual(Buffer.alloc(1_000, 'a'))
})

it('applies the limit to gzip whose last member is empty', () => {
  const payload = Buffer.concat([Buffer.alloc(limit), ''].map((bytes) => zlib.gzipSync(bytes)))
  expect(decompress('gzip', payload, limit)).toHaveLength(limit)
  expect(() => decompress('gzip', payload, limit - 1)).toThrow(DecompressionLimitError)
})

it('does not retain a chunk that is much larger than the output', () => {
  const content = numbers(50_000)
  // zlib ignores what follows a zero after the last member.
  const payload = Buffer.concat([zlib.gzipSync(content), Buffer.from('00ffffffff', 'hex')])
  const output = decompress('gzip', payload, limit)
  expect(output.equals(content)).toBe(true)
  expect(output.buffer.byteLength).toBe(content.length)
})
