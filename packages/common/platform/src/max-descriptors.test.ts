import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { limitFromReport, maxDescriptors } from './max-descriptors.ts'

const soft = execFileSync('sh', ['-c', 'ulimit -n'], { encoding: 'utf8' }).trim()

it('equals the limit that a child process inherits', { tags: 'procfs' }, () => {
  expect(maxDescriptors()).toBe(soft === 'unlimited' ? Number.MAX_SAFE_INTEGER : Number(soft))
})

it('finds the limit without /proc', () => {
  expect(String(limitFromReport())).toBe(soft)
})
