import { crc32c as native } from '@node-rs/crc32'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { portableCrc32c } from './crc32c.ts'

it('computes the checksum of the addon without it, at any alignment', async () => {
  const bytes = fc.uint8Array({ maxLength: 200, size: 'max' })
  await fc.assert(
    fc.property(bytes, fc.nat(7), fc.nat(2 ** 32 - 1), (array, offset, previous) => {
      const view = array.subarray(offset)
      expect(portableCrc32c(view, previous)).toBe(native(view, previous))
    }),
  )
})
