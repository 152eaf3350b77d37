import { expect, it } from 'vitest'
import type { Log } from './log.ts'
import { readConsistently } from './log-reader.ts'

it('retries a read when compaction replaces segments concurrently', async () => {
  const log = {
    isTruncating: false,
    truncationCount: 0,
    replacementCount: 0,
    segments: [],
    storage: { isDetached: () => false },
  }
  let attempts = 0
  const read = async () => {
    if (++attempts === 1) log.replacementCount++
    return attempts
  }
  expect(await readConsistently(log as unknown as Log, read)).toBe(2)
})
