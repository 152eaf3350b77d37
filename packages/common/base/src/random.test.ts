import { expect, it } from 'vitest'
import { randomId } from './random.ts'

it('generates 22-character ids that never start with a dash', () => {
  for (let first = 0; first < 256; first++) {
    const randomBytes = Buffer.alloc(16, first)
    const id = randomId({ uint32: () => 0, bytes: () => Buffer.from(randomBytes) })
    expect(id).toMatch(/^[A-Za-z0-9_][A-Za-z0-9_-]{21}$/)
    if (randomBytes.toString('base64url')[0] !== '-')
      expect(id).toBe(randomBytes.toString('base64url'))
  }
})
