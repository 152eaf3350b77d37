import { expect, it } from 'vitest'
import { BufferPool } from './buffer-pool.ts'

it('reuses a released buffer of the same size class', () => {
  const pool = new BufferPool(1 << 20)
  const first = pool.allocate(100_000)
  const other = pool.allocate(100_000)
  expect(other.buffer).not.toBe(first.buffer)
  pool.release(first)
  expect(pool.allocate(60_000).buffer).not.toBe(first.buffer)
  const reused = pool.allocate(131_072)
  expect(reused.buffer).toBe(first.buffer)
  expect([first.length, reused.length]).toEqual([100_000, 131_072])
  expect(pool.allocate(100_000).buffer).not.toBe(first.buffer)
})

it('evicts the least recently released buffers above its limit', () => {
  const pool = new BufferPool(300_000)
  const frames = Array.from({ length: 3 }, () => pool.allocate(100_000))
  for (const frame of frames) pool.release(frame)
  const allocated = Array.from({ length: 3 }, () => pool.allocate(100_000).buffer)
  expect(allocated.slice(0, 2)).toEqual([frames[2]?.buffer, frames[1]?.buffer])
  expect(frames.map(({ buffer }) => buffer)).not.toContain(allocated[2])
})

it('does not pool very small or very large buffers', () => {
  const pool = new BufferPool(64 << 20)
  for (const size of [0, 1_000, 3 << 20]) {
    const frame = pool.allocate(size)
    expect(frame.length).toBe(size)
    pool.release(frame)
    if (size > 1_000) expect(pool.allocate(size).buffer).not.toBe(frame.buffer)
  }
})
