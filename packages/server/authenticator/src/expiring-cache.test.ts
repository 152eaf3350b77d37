import { expect, it } from 'vitest'
import { expiringCache } from './expiring-cache.ts'

it.each([0, 12.5])('expires a value set at %d ms after five minutes, even in use', (startMs) => {
  let nowMs = startMs
  const cache = expiringCache<number>({ monotonic: () => nowMs })
  cache.set('key', 1)
  nowMs += 299_999
  expect(cache.get('key')).toBe(1)
  nowMs += 2
  expect(cache.get('key')).toBeUndefined()
})

it('holds at most 10,000 values', () => {
  const cache = expiringCache<number>({ monotonic: () => 0 })
  for (let value = 0; value <= 10_000; value++) cache.set(`${value}`, value)
  expect([cache.get('0'), cache.get('1')]).toEqual([undefined, 1])
})
