import { expect, it } from 'vitest'
import { currentDecisions, currentStateVersion, decisionsOf } from './decisions.ts'

const stored = (decisions: object) => ({ stateVersion: currentStateVersion, decisions, sink: {} })

it('a query keeps the decisions that it was stored with', () => {
  const decisions = { ...currentDecisions, sharesRepeatedWindows: false }
  expect(decisionsOf(stored(JSON.parse(JSON.stringify(decisions))))).toEqual(decisions)
})

it('a decision that a query lacks is that of version 5', () => {
  expect(decisionsOf(stored({}))).toEqual(decisionsOf({ stateVersion: 5, createdAt: 1, sink: {} }))
  expect(decisionsOf(stored({}))).toMatchObject({ exactAggregates: false })
})

it('a query with a decision of a later release does not run', () => {
  expect(decisionsOf(stored({ ...currentDecisions, isLater: true }))).toBeUndefined()
})
