import { DecodeError } from '@naru/base'
import * as fc from 'fast-check'
import * as lz4 from 'lz4-napi'
import * as snappy from 'snappy'
import { describe, expect, it } from 'vitest'
import {
  compressLz4Block,
  compressSnappyBlock,
  decompressLz4Block,
  decompressSnappyBlock,
  lz4BlockSize,
} from './portable-blocks.ts'

/** Literals, and runs that are longer than one length field holds. */
const inputs = fc
  .array(fc.tuple(fc.uint8Array({ minLength: 1, maxLength: 400, size: 'max' }), fc.nat(3000)))
  .map((runs) => Buffer.concat(runs.map(([pattern, size]) => Buffer.alloc(size, pattern))))

const withSize = (block: Buffer, size: number) =>
  Buffer.concat([Buffer.from(Uint32Array.of(size).buffer), block])

describe.each([
  {
    name: 'Snappy',
    compress: compressSnappyBlock,
    decompress: (block: Buffer, _size: number) => decompressSnappyBlock(block),
    nativeCompress: (input: Buffer) => snappy.compressSync(input),
    nativeDecompress: (block: Buffer, _size: number) => snappy.uncompressSync(block) as Buffer,
  },
  {
    name: 'LZ4',
    compress: compressLz4Block,
    decompress: (block: Buffer, size: number) => decompressLz4Block(block, size, Buffer.alloc(0)),
    nativeCompress: (input: Buffer) => lz4.compressSync(input).subarray(4),
    nativeDecompress: (block: Buffer, size: number) => lz4.uncompressSync(withSize(block, size)),
  },
])('$name without the addon', ({ compress, decompress, nativeCompress, nativeDecompress }) => {
  it('exchanges blocks with the addon', async () => {
    const examples: [Buffer][] = [[Buffer.alloc(64 << 10)], [Buffer.alloc(13)]]
    const property = fc.property(inputs, (input) => {
      expect(nativeDecompress(compress(input), input.length).equals(input)).toBe(true)
      expect(decompress(nativeCompress(input), input.length).equals(input)).toBe(true)
    })
    await fc.assert(property, { examples })
  })

  it('compresses', () => {
    expect(compress(Buffer.alloc(10_000, 'tea ')).length).toBeLessThan(600)
  })

  it('reads a damaged block as the addon does, or rejects it', async () => {
    const property = fc.property(inputs, fc.nat(), fc.nat(255), (input, position, byte) => {
      const block = Buffer.from(nativeCompress(input))
      // Leaves Snappy's declared size, which the caller checks.
      fc.pre(block.length > 3)
      block[3 + (position % (block.length - 3))] = byte
      let output: Buffer
      try {
        output = decompress(block, input.length)
      } catch (error) {
        expect(error).toBeInstanceOf(DecodeError)
        return
      }
      expect(nativeDecompress(block, input.length).equals(output)).toBe(true)
    })
    await fc.assert(property)
  })
})

describe('the size of an LZ4 block', () => {
  it('is that of its content', async () => {
    const property = fc.property(inputs, (input) => {
      expect(lz4BlockSize(lz4.compressSync(input).subarray(4))).toBe(input.length)
    })
    await fc.assert(property)
  })

  it('is bounded for any bytes', async () => {
    const bytes = fc.array(fc.oneof(fc.nat(255), fc.constantFrom(0, 0x0f, 0xf0, 0xff)))
    const property = fc.property(bytes, (block) => {
      expect(lz4BlockSize(Buffer.from(block))).toBeLessThanOrEqual(255 * block.length)
    })
    await fc.assert(property)
  })
})

it('an LZ4 block without the addon refers to the blocks before it', () => {
  const block = Buffer.from([0x01, 5, 0, 0x10, 0x21])
  expect(String(decompressLz4Block(block, 100, Buffer.from('a hello')))).toBe('hello!')
})
