import type { File } from '@naru/base'
import { encodeBatch } from '@naru/records'
import { expect, it } from 'vitest'
import { scanHeaders } from './header-scan.ts'

const batch = encodeBatch([{ key: null, value: null, headers: [], timestamp: 1n }])

it.each([10_000, 40_000])('a scan of %i tiny batches yields regularly', async (count) => {
  const bytes = Buffer.concat(Array(count).fill(batch))
  const run = { length: 0, longest: 0 }
  const readSync = (target: Uint8Array, position: number) => bytes.copy(target, 0, position)
  const read = async (target: Uint8Array, position: number) => {
    run.length = 0
    return readSync(target, position)
  }
  const range = { from: 0, to: bytes.length }
  await scanHeaders({ read, readSync } as File, range, () => {
    run.longest = Math.max(run.longest, ++run.length)
    return true
  })
  expect(run.longest).toBeLessThan(6_000)
})
