import { expect, it } from 'vitest'
import { naru } from '../support/naru.ts'

async function demo(...args: string[]) {
  const { code, stdout, stderr } = await naru(
    ['demo', 'queue', '--temporary', '--rounds', '1', '--json', ...args],
    {
      timeoutMs: 200_000,
    },
  )
  const { items, errors } = JSON.parse(stdout)
  return { code, stderr, errors, ...items?.[0] }
}

it('accounts for every job while workers and the leader are killed', async () => {
  const report = await demo()
  expect(report).toMatchObject({ code: 0, stderr: '', errors: [], unaccounted: [] })
  expect(report.faults).toHaveLength(3)
  expect(report.poison).toBeGreaterThan(0)
  expect(report.deadLettered).toBeGreaterThanOrEqual(report.poison)
  expect(report.completed).toBeGreaterThan(report.deadLettered)
  expect(report.completed + report.deadLettered).toBe(report.jobs)
}, 240_000)

it('fails the audit if workers accept jobs before they are done', async () => {
  const report = await demo('--accept-early')
  expect(report).toMatchObject({ code: 1, errors: [{ reason: 'GUARANTEE_VIOLATED' }] })
  expect(report.unaccounted).not.toEqual([])
  const lostPoison = report.unaccounted.filter((job: number) => job % 50 === 1)
  expect(lostPoison).toHaveLength(report.poison)
}, 240_000)
