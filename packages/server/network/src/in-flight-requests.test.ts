import { expect, it } from 'vitest'
import type { Dispatch } from './dispatcher.ts'
import { InFlightRequests } from './in-flight-requests.ts'
import type { Reservation } from './request-reader.ts'

it.each([
  { yields: true, frameBytes: 100, heldBytes: 0 },
  { yields: true, frameBytes: 2_000, heldBytes: 2_000 },
  { yields: false, frameBytes: 100, heldBytes: 100 },
])('only a small request that yields to the next is exempt from eviction: %j', (example) => {
  const requests = new InFlightRequests({ maxInFlightBytes: 1e6, onOutcome() {}, onCapacity() {} })
  const start: Dispatch['start'] = ({ onNextRequest }) => {
    if (example.yields) onNextRequest(() => {})
    return new Promise(() => {})
  }
  const reservation = { kind: 'request', frameBytes: example.frameBytes } as Reservation
  requests.add({ isPipelined: false, isUnordered: false, start }, reservation)
  requests.startNext()
  expect(requests.heldBytes('request')).toBe(example.heldBytes)
})
