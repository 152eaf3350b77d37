import { BufferPool, MemoryPool } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { expect, it } from 'vitest'
import { FetchMemory } from './fetch-memory.ts'

it.each([
  { isForwarded: false, megabytes: 16, admitted: 9 },
  { isForwarded: true, megabytes: 16, admitted: 2 },
  { isForwarded: true, megabytes: 1, admitted: 40 },
])('admits $admitted of 40 reads of $megabytes MiB (forwarded: $isForwarded)', (read) => {
  const pool = new MemoryPool(256 << 20, new SimulatedClock())
  const fetches = Array.from({ length: 40 }, () => new FetchMemory(pool, new BufferPool(0), read))
  expect(fetches.filter((memory) => memory.tryAcquire(read.megabytes << 20))).toHaveLength(
    read.admitted,
  )
  for (const memory of fetches) memory.release()
  expect(pool.usedBytes).toBe(0)
})
