import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { DecodeError } from './byte-reader.ts'
import { FrameSplitter } from './frame-splitter.ts'

function framed(content: Uint8Array, headerBytes = 4): Buffer {
  const header = Buffer.alloc(headerBytes, 0xff)
  header.writeInt32BE(content.length, headerBytes - 4)
  return Buffer.concat([header, content])
}

test('push() yields the same frames regardless of chunk boundaries', async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 8 }),
      fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1 }),
      fc.constantFrom(4, 5),
      (contents, sizes, headerBytes) => {
        const stream = Buffer.concat(contents.map((content) => framed(content, headerBytes)))
        const splitter = new FrameSplitter(40, headerBytes)
        const frames: Buffer[] = []
        let position = 0
        for (let i = 0; position < stream.length; i++) {
          const size = sizes[i % sizes.length] as number
          frames.push(...splitter.push(stream.subarray(position, position + size)))
          position += size
        }
        expect(frames.map((frame) => [...frame])).toEqual(contents.map((content) => [...content]))
        expect(splitter.pendingBytes).toBe(0)
      },
    ),
  )
})

test('push() does not copy frames contained in one chunk', () => {
  const chunk = Buffer.concat([framed(Buffer.from('ab')), framed(Buffer.from('c'))])
  const frames = [...new FrameSplitter(10).push(chunk)]
  expect(frames.map(String)).toEqual(['ab', 'c'])
  for (const frame of frames) expect(frame.buffer).toBe(chunk.buffer)
})

test('push() does not copy complete frames that follow a frame spanning chunks', () => {
  const splitter = new FrameSplitter(10)
  const stream = Buffer.concat([framed(Buffer.from('ab')), framed(Buffer.from('c'))])
  const frames = [...splitter.push(stream.subarray(0, 5)), ...splitter.push(stream.subarray(5))]
  stream.fill('x')
  expect(frames.map(String)).toEqual(['ab', 'x'])
})

test.each([
  ['negative', 'ffffffff'],
  ['the minimum int32', '80000000'],
  ['larger than allowed', '0000000b'],
])('push() rejects a length that is %s', (_description, hex) => {
  const length = Buffer.from(hex, 'hex')
  expect(() => [...new FrameSplitter(10).push(length)]).toThrow(DecodeError)
  const splitter = new FrameSplitter(10)
  expect(() => {
    for (const byte of length) expect([...splitter.push(Buffer.of(byte))]).toEqual([])
  }).toThrow(DecodeError)
})

test('push() yields the frames that precede an invalid length', () => {
  const bytes = Buffer.concat([framed(Buffer.from('ab')), Buffer.from('ffffffff', 'hex')])
  const frames: string[] = []
  expect(() => {
    for (const frame of new FrameSplitter(10).push(bytes)) frames.push(String(frame))
  }).toThrow(DecodeError)
  expect(frames).toEqual(['ab'])
})

test('push() accepts a frame of exactly the maximum size', () => {
  expect([...new FrameSplitter(10).push(framed(Buffer.alloc(10)))]).toHaveLength(1)
})

test('push() buffers only the received part of a large frame', () => {
  const splitter = new FrameSplitter(1 << 30)
  expect([...splitter.push(Buffer.from('3fffffff61', 'hex'))]).toEqual([])
  expect(splitter.pendingBytes).toBe(5)
})

test('push() concatenates a fragmented frame only once', () => {
  const size = 100_000
  const stream = framed(Buffer.alloc(size, 7))
  const splitter = new FrameSplitter(size)
  const copies: number[] = []
  const concat = Buffer.concat
  Buffer.concat = (list, total) => {
    const result = concat(list as Buffer[], total)
    copies.push(result.length)
    return result
  }
  try {
    for (let i = 0; i < stream.length - 1; i++) {
      expect([...splitter.push(stream.subarray(i, i + 1))]).toEqual([])
    }
    expect([...splitter.push(stream.subarray(-1))][0]).toHaveLength(size)
  } finally {
    Buffer.concat = concat
  }
  expect(copies.reduce((sum, bytes) => sum + bytes, 0)).toBeLessThan(size + 32)
})
