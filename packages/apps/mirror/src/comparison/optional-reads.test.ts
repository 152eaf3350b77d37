import { type Client, NaruError } from '@naru/client'
import { expect, it, vi } from 'vitest'
import { OptionalReader } from './optional-reads.ts'

it('returns a denial, and tries again at the next read', async () => {
  const reader = new OptionalReader({} as Client)
  const denial = new Error('denied')
  expect(await reader.read(() => Promise.reject(denial))).toBe(denial)
  expect(await reader.read(async () => 'ada')).toBe('ada')
})

it('waits only once for a cluster that does not respond, and notices when it does again', async () => {
  const reader = new OptionalReader({} as Client)
  const timeout = new NaruError('NARU_TIMEOUT', 'no response')
  expect(await reader.read(() => Promise.reject(timeout))).toBe(timeout)

  const response = Promise.withResolvers<string>()
  const request = vi.fn(() => response.promise)
  expect(await reader.read(request)).toBe(timeout)
  expect(await reader.read(request)).toBe(timeout)
  expect(request).toHaveBeenCalledOnce()
  response.resolve('ada')
  await expect.poll(() => reader.read(request)).toBe('ada')
})
