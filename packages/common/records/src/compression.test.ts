import { DecodeError } from '@naru/base'
import { describe, expect, it } from 'vitest'
import { DecompressionLimitError } from './codec.ts'
import { compress, compressedParts, decompress } from './compression.ts'

const text = (type: Parameters<typeof compress>[0], ...frames: Buffer[]) =>
  decompress(type, Buffer.concat(frames), 1 << 20).toString()

describe.each(['gzip', 'snappy', 'lz4', 'zstd'] as const)('%s', (type) => {
  const frame = (content: string) => compress(type, Buffer.from(content))

  it('reads concatenated frames', () => {
    expect(text(type, frame('one'), frame(''), frame('two'))).toBe('onetwo')
  })

  it('rejects a truncated frame', () => {
    expect(() => text(type, frame('one'), frame('two').subarray(0, -1))).toThrow(DecodeError)
  })

  it('decompresses up to the limit, and no further', () => {
    const content = Buffer.alloc(17_000_000, 'abc')
    const compressed = compress(type, content)
    expect(decompress(type, compressed, content.length).equals(content)).toBe(true)
    expect(() => decompress(type, compressed, content.length - 1)).toThrow(DecompressionLimitError)
  })
})

it.each(['lz4', 'zstd'] as const)('%s ignores a limited number of skippable frames', (type) => {
  const skippable = Buffer.from('532a4d1802000000ffff', 'hex')
  expect(text(type, skippable, compress(type, Buffer.from('one')), skippable)).toBe('one')
  expect(() => text(type, ...Array(1_000).fill(skippable))).toThrow(DecompressionLimitError)
})

it('decodes a large LZ4 frame block by block, after validating its header', () => {
  const frame = compress('lz4', Buffer.alloc(20 << 20))
  for (const part of compressedParts('lz4', frame, 20 << 20)) {
    expect(part.decompress(20 << 20).length).toBeLessThanOrEqual(4 << 20)
  }
  frame[6]! ^= 1
  expect(() => decompress('lz4', frame, 20 << 20)).toThrow('Cannot decompress')
})

it('resolves references between linked LZ4 blocks', () => {
  const copyOfPrevious = '09000000000900506566676869'.repeat(70)
  const frame = Buffer.from(
    `04224d184040c009000080616263646566676869${copyOfPrevious}00000000`,
    'hex',
  )
  expect(text('lz4', frame)).toBe('abcdefghi'.repeat(71))
})
