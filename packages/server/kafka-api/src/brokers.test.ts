import { expect, it } from 'vitest'
import { advertisedControllerId } from './brokers.ts'

const brokers = [2, 3].map((nodeId) => {
  return { nodeId, host: 'h', port: 9092, rack: null, isFenced: false }
})

it.each([
  ['the controller', 3, 3],
  ['another broker if the controller is not listed', 1, 2],
  ['another broker if the controller is unknown', -1, 2],
])('sends clients to %s', (_, controllerId, expected) => {
  expect(advertisedControllerId(brokers, controllerId)).toBe(expected)
})

it('returns -1 for an empty broker list', () => {
  expect(advertisedControllerId([], 1)).toBe(-1)
})
