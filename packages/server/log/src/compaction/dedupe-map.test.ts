import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { DedupeMap } from './dedupe-map.ts'

const seed = Buffer.from('12345678')

/** Returns the number of keys added before the map was full. */
function addAll(map: DedupeMap, keys: readonly Buffer[]): number {
  const isFull = (key: Buffer) => !map.add(key, { from: 0, to: key.length })
  const firstRejected = keys.findIndex(isFull)
  return firstRejected < 0 ? keys.length : firstRejected
}

function has(map: DedupeMap, key: Buffer): boolean {
  return map.has(key, { from: 0, to: key.length })
}

it('tracks the latest record of each key, short or long', async () => {
  const key = fc
    .tuple(fc.uint8Array({ maxLength: 4 }), fc.constantFrom(0, 60, 64, 65, 300))
    .map(([bytes, padding]) => Buffer.concat([Buffer.alloc(padding), bytes]))
  await fc.assert(
    fc.property(fc.array(key, { maxLength: 300 }), key, (keys, other) => {
      const map = new DedupeMap({ maxBytes: 1 << 20, loadFactor: 0.9, seed })
      expect(addAll(map, keys)).toBe(keys.length)
      const latest = new Map(keys.map((recordKey, ordinal) => [recordKey.toString('hex'), ordinal]))
      for (const [ordinal, recordKey] of keys.entries()) {
        expect(map.isLatest(ordinal)).toBe(latest.get(recordKey.toString('hex')) === ordinal)
        expect(has(map, recordKey)).toBe(true)
      }
      expect(has(map, other)).toBe(latest.has(other.toString('hex')))
      expect(map.size).toBe(latest.size)
    }),
  )
})

it('rejects new keys at the memory limit and retains existing entries', () => {
  const keys = Array.from({ length: 100_000 }, (_, ordinal) => Buffer.from(`key-${ordinal}`))
  const map = new DedupeMap({ maxBytes: 1 << 20, loadFactor: 0.9, seed })
  const addedCount = addAll(map, keys)
  expect(addedCount).toBeGreaterThan(20_000)
  expect(addedCount).toBeLessThan(70_000)
  expect(keys.findIndex((key) => !has(map, key))).toBe(addedCount)
  expect(keys.slice(0, addedCount).every((_, ordinal) => map.isLatest(ordinal))).toBe(true)
  // Each further record of a known key costs one bit, so millions may fit.
  const key = keys.slice(0, 1)
  let duplicateCount = 0
  while (addAll(map, key) === 1) duplicateCount++
  expect(duplicateCount).toBeLessThan(8 << 20)
  const last = addedCount + duplicateCount - 1
  expect([0, last - 1, last].map((ordinal) => map.isLatest(ordinal))).toEqual([false, false, true])
})
