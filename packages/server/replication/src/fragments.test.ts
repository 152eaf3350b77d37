import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { FragmentBuffers, takeFragment } from './fragments.ts'

const header = { id: 1, logStartOffset: 0n, highWatermark: 0n }
const message = (records: Buffer, isFragment: boolean) => ({ ...header, records, isFragment })

it('joins fragments of any size, with offset updates between them', async () => {
  const batch = fc.uint8Array({ minLength: 1 }).map((bytes) => Buffer.from(bytes))
  await fc.assert(
    fc.property(fc.array(batch, { minLength: 1 }), fc.integer({ min: 1, max: 30 }), (all, size) => {
      const buffers = new FragmentBuffers<string>()
      const joined: Buffer[] = []
      for (const unsent = [...all]; unsent.length > 0;) {
        for (const maxBytes of [0, size]) {
          const fragment = Buffer.concat(takeFragment(unsent, maxBytes))
          expect(fragment.length).toBeLessThanOrEqual(maxBytes)
          const records = buffers.join('a', message(fragment, unsent.length > 0))?.records
          if (records?.length) joined.push(records)
        }
      }
      expect(joined).toEqual([Buffer.concat(all)])
    }),
  )
})

it('rejects fragments that exceed the largest batch', () => {
  const buffers = new FragmentBuffers<string>()
  const fragment = message(Buffer.alloc(1 << 20), true)
  for (let count = 0; count < 128; count++) buffers.join('a', fragment)
  expect(() => buffers.join('a', fragment)).toThrow('Fragments must total')
})
