import { SeededRandom } from '@naru/fakes'
import { type CompressionType, compressionTypes } from '@naru/records'
import { expect, it } from 'vitest'
import { maxCodecChanges, regroup } from './regroup.ts'

const maxBytes = 512 << 10
const zeros = Buffer.alloc(2 * maxBytes)

/** Source batches with the given codecs and sizes of values, at consecutive offsets. */
function sourceOf(batches: readonly (readonly [CompressionType, readonly number[]])[]) {
  let offset = 0n
  const recordOf = (size: number) => {
    return {
      offset: offset++,
      timestamp: 0n,
      key: null,
      value: zeros.subarray(0, size),
      headers: [],
    }
  }
  return batches.map(([compression, sizes]) => ({ compression, records: sizes.map(recordOf) }))
}

const codecsOf = (batches: ReturnType<typeof sourceOf> | ReturnType<typeof regroup>) =>
  [...batches].flatMap(({ records, compression }) =>
    records.map(({ offset }) => `${offset} ${compression}`),
  )

it.each([1, 2, 3, 4, 5])(
  'keeps the order and the codecs within the size limit, seed %i',
  (seed) => {
    const random = new SeededRandom(seed)
    const below = (limit: number) => random.uint32() % limit
    const source = sourceOf(
      Array.from({ length: maxCodecChanges }, () => [
        compressionTypes[below(compressionTypes.length)] as CompressionType,
        Array.from({ length: 1 + below(20) }, () => below(2 ** below(21))),
      ]),
    )
    expect(codecsOf(regroup(source, maxBytes))).toEqual(codecsOf(source))
    for (const { records, bytes } of regroup(source, maxBytes)) {
      expect(bytes).toBeGreaterThan(
        records.reduce((sum, { value }) => sum + (value?.length ?? 0), 0),
      )
      if (records.length > 1) expect(bytes).toBeLessThanOrEqual(maxBytes)
    }
  },
)

it('merges small batches, and does not split one that the target accepts', () => {
  const large = Array(4).fill(100_000)
  const source = sourceOf([[10], [10], large, large, [10]].map((sizes) => ['zstd', sizes]))
  const counts = Array.from(regroup(source, maxBytes), ({ records }) => records.length)
  expect(counts).toEqual([2, 4, 4, 1])
})

it('bounds the writes for codecs that alternate, and leaves no compressed record uncompressed', () => {
  const source = sourceOf(Array.from({ length: 10_000 }, (_, at) => [at % 2 ? 'lz4' : 'none', [8]]))
  expect([...regroup(source, maxBytes)].length).toBeLessThan(maxCodecChanges + 5)
  const codecs = codecsOf(regroup(source, maxBytes))
  expect(codecs).toHaveLength(10_000)
  expect(codecs.filter((codec, at) => at % 2 === 1 && codec !== `${at} lz4`)).toEqual([])
})
