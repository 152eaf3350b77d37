import { expect, it } from 'vitest'
import { type Guarantee, idAt, keyCount, Ledger } from './ledger.ts'

function ledgerOf(guarantee: Guarantee): Ledger {
  const ledger = new Ledger(guarantee)
  ledger.issue(3 * keyCount, 0)
  return ledger
}

it.each([
  ['exactly-once', [2, 1, 11], []],
  ['exactly-once', [1, 1], ['1 was delivered twice']],
  ['exactly-once', [11, 1], ['1 was delivered after 11']],
  ['at-least-once', [11, 1, 1], []],
  ['at-least-once', [31], ['31 was delivered, but never written']],
  ['at-least-once', [-1], ['-1 was delivered, but never written']],
  ['at-least-once', [Number.NaN], ['NaN was delivered, but never written']],
] as const)('%s delivery of %j has the violations %j', (guarantee, ids, violations) => {
  const ledger = ledgerOf(guarantee)
  for (const id of ids) ledger.deliver(id)
  expect(ledger.violations).toEqual(violations)
})

it('a record stays pending while later ones arrive', () => {
  const ledger = new Ledger('at-least-once')
  for (const nowMs of [100, 200, 300]) ledger.issue(1, nowMs)
  for (const id of [1, 3]) ledger.deliver(id)
  expect(ledger.oldestPending).toEqual({ id: 2, issuedMs: 200 })
  ledger.deliver(2)
  expect(ledger.oldestPending).toBeUndefined()
})

it('the count of a key delivers that many of its records', () => {
  const ledger = ledgerOf('exactly-once')
  for (let key = 0; key < keyCount; key++) ledger.advanceTo(idAt(key, key === 4 ? 2 : 3))
  expect(ledger.oldestPending?.id).toBe(25)
  ledger.advanceTo(idAt(4, 2))
  ledger.advanceTo(idAt(4, 3))
  expect(ledger.oldestPending).toBeUndefined()
  expect(ledger.violations).toEqual([])
})

it('a count that is too high, or that decreases, is a violation', () => {
  const ledger = ledgerOf('exactly-once')
  for (const id of [idAt(0, 4), idAt(1, 2), idAt(1, 1)]) ledger.advanceTo(id)
  expect(ledger.violations).toEqual([
    '31 was delivered, but never written',
    'The state of a key went from 12 back to 2',
  ])
})
