import { setImmediate as nextTick } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { BatchExecutor } from './batch-executor.ts'

let nowMs = 0
const executor = new BatchExecutor({
  monotonic: () => nowMs,
  setImmediate: (callback) => setImmediate(callback),
})
const items = [...Array(300).keys()]
const megabyte = Buffer.alloc(1 << 20)

it('runs a bounded number of mutations at once, and keeps their order', async () => {
  const commit = Promise.withResolvers<void>()
  let started = 0
  const results = executor.mutate(items, (item) => {
    started++
    return commit.promise.then(() => item)
  })
  await nextTick()
  expect(started).toBe(128)
  commit.resolve()
  expect(await results).toEqual(items)
})

it('serves a small request while a slow one is in progress', async () => {
  const slow = executor.query(items, () => {
    nowMs += 10
  })
  const small = nextTick().then(() => executor.query(['small'], (item) => item))
  expect(await Promise.race([slow, small])).toEqual(['small'])
  await slow
})

it('rejects an amplified response, and builds the next large one afterwards', async () => {
  const amplified = executor.query(items, () => ({ members: [{ metadata: megabyte }] }))
  const large = executor.query(items.slice(0, 20), () => megabyte)
  await expect(Promise.race([amplified, large])).rejects.toThrow('Response must take at most')
  expect(await large).toHaveLength(20)
})
