import { expect, it } from 'vitest'
import { AdaptiveTimeout } from './adaptive-timeout.ts'

function timeoutAfter(intervalsMs: readonly number[]): number {
  const timeout = new AdaptiveTimeout({ minMs: 600, maxMs: 1_800 })
  let nowMs = 0
  for (const intervalMs of intervalsMs) {
    nowMs += intervalMs
    timeout.recordHeartbeat(intervalMs, nowMs)
  }
  return timeout.timeoutMs
}

it.each([
  ['stays at the minimum while heartbeats are punctual', [150, 150, 300, 300, 300], 600],
  ['ignores two delays', [1_000, 150, 1_000], 600],
  ['rises to twice the third longest delay', [400, 1_500, 150, 500, 700], 1_000],
  ['does not exceed the maximum', [1_500, 1_500, 1_500], 1_800],
  ['ignores outages', [2_000, 5_000, 2_000], 600],
  ['falls after a minute without delays', [900, 900, 900, ...Array(400).fill(150)], 600],
])('the timeout %s', (_, intervalsMs, expectedMs) => {
  expect(timeoutAfter(intervalsMs)).toBe(expectedMs)
})
