import { expect, it } from 'vitest'
import { naru } from '../support/naru.ts'

async function demo(...args: string[]) {
  const { code, stdout, stderr } = await naru(
    ['demo', 'exactly-once', '--temporary', '--rounds', '1', '--json', ...args],
    { timeoutMs: 200_000 },
  )
  const { items, errors } = JSON.parse(stdout)
  return { code, stderr, errors, ...items?.[0] }
}

it('keeps every balance exact while a processor and its coordinator are killed', async () => {
  const report = await demo()
  expect(report).toMatchObject({ code: 0, stderr: '', errors: [], wrongBalances: [] })
  expect(report.faults).toHaveLength(3)
  expect(report.transfers).toBeGreaterThan(10)
}, 240_000)

it('fails the audit under the same faults without transactions', async () => {
  const report = await demo('--no-transactions')
  expect(report).toMatchObject({ code: 1, errors: [{ reason: 'GUARANTEE_VIOLATED' }] })
  expect(report.wrongBalances).not.toEqual([])
}, 240_000)
