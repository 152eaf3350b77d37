// Tests an observer whose quorum leader has stalled, using real metadata runtimes.

import { SeededRandom, SimulatedClock, SimulatedNetwork } from '@naru/fakes'
import { beforeEach, expect, it } from 'vitest'
import type { MetadataRuntime } from '../metadata-runtime.ts'
import { startBroker } from '../testing/single-voter.ts'

let clock: SimulatedClock
let network: SimulatedNetwork
let observer: MetadataRuntime

beforeEach(async () => {
  clock = new SimulatedClock()
  network = new SimulatedNetwork(clock, new SeededRandom(1))
  await startBroker({ clock, network }, 1)
  observer = await startBroker({ clock, network }, 2)
  expect(observer.controllerId).toBe(1)
  network.stop('n1')
  await clock.drive(clock.sleep(2_000))
})

it('an observer drops a stalled leader and rediscovers it when it resumes', async () => {
  expect(observer.controllerId).toBeUndefined()
  network.resume('n1')
  await clock.drive(clock.sleep(2_000))
  expect(observer.controllerId).toBe(1)
})

it('an observer shuts down without waiting for a stalled leader', async () => {
  const beforeMs = clock.monotonic()
  await clock.drive(observer.membership.leave())
  expect(clock.monotonic() - beforeMs).toBeLessThan(2_000)
})
