import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { FragmentBuffers, takeFragment } from './fragments.ts'

it('joins fragments of any size', async () => {
  const batch = fc.uint8Array({ minLength: 1 }).map((bytes) => Buffer.from(bytes))
  await fc.assert(
    fc.property(fc.array(batch, { minLength: 1 }), fc.integer({ min: 1, max: 30 }), (all, size) => {
      const buffers = new FragmentBuffers<string>(1 << 20)
      const joined: Buffer[] = []
      for (const unsent = [...all]; unsent.length > 0;) {
        const fragment = Buffer.concat(takeFragment(unsent, size))
        expect(fragment.length).toBeLessThanOrEqual(size)
        const message = buffers.join('a', fragment, unsent.length === 0)
        if (message !== undefined) joined.push(message)
      }
      expect(joined).toEqual([Buffer.concat(all)])
    }),
  )
})

it('rejects fragments that exceed the limit', () => {
  const buffers = new FragmentBuffers<string>(100)
  buffers.join('a', Buffer.alloc(100), false)
  expect(() => buffers.join('a', Buffer.alloc(1), true)).toThrow('Fragments must total <= 100')
})
