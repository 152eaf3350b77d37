import fs from 'node:fs'
import { expect, it, vi } from 'vitest'
import { nodeFileSystem } from './node-file-system.ts'

it('counts disk space in fundamental blocks, not in the size of a transfer', async () => {
  const virtiofs = { bsize: 1 << 20, frsize: 4096, blocks: 1000, bfree: 300, bavail: 250 }
  const statfs = (_: string, done: (error: null, stats: object) => void) => done(null, virtiofs)
  using _ = vi.spyOn(fs, 'statfs').mockImplementation(statfs as never)
  expect(await nodeFileSystem.diskSpace('/data')).toEqual({
    totalBytes: 4_096_000,
    usableBytes: 1_024_000,
  })
})
