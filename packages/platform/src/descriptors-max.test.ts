import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { descriptorsMax, limitFromReport } from './descriptors-max.ts'

const soft = execFileSync('sh', ['-c', 'ulimit -n'], { encoding: 'utf8' }).trim()

it.skipIf(process.platform === 'darwin')('equals the limit that a child process inherits', () => {
  expect(descriptorsMax()).toBe(soft === 'unlimited' ? Number.MAX_SAFE_INTEGER : Number(soft))
})

it('finds the limit without /proc', () => {
  expect(String(limitFromReport())).toBe(soft)
})
