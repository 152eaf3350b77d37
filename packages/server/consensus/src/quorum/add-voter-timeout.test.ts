// Tests how long the leader waits for a new voter to catch up, using real metadata runtimes.

import { SeededRandom, SimulatedClock, SimulatedNetwork } from '@naru/fakes'
import { beforeEach, expect, it } from 'vitest'
import type { MetadataRuntime } from '../metadata-runtime.ts'
import { directoryIdOf, startBroker } from '../testing/single-voter.ts'

const addition = { kind: 'add', nodeId: 3, directoryId: directoryIdOf(3) } as const

let clock: SimulatedClock
let network: SimulatedNetwork
let leader: MetadataRuntime
let observer: MetadataRuntime

beforeEach(async () => {
  clock = new SimulatedClock()
  network = new SimulatedNetwork(clock, new SeededRandom(1))
  leader = await startBroker({ clock, network }, 1)
  observer = await startBroker({ clock, network }, 2)
})

const nodes = { leader: () => leader, observer: () => observer }

it.each(['leader', 'observer'] as const)(
  'adding a voter via the %s waits for the requested timeout',
  async (role) => {
    const result = nodes[role]().changeQuorum(addition, 20_000)
    await clock.drive(clock.sleep(15_000))
    expect(leader.voterIds).toEqual([1])
    await startBroker({ clock, network }, 3)
    expect(await clock.drive(result)).toBeUndefined()
    expect(leader.voterIds).toEqual([1, 3])
  },
)

it.each([
  ['adding a voter times out within seconds by default', undefined, 5_000],
  ["adding a voter fails before the caller's timeout expires", 2_000, 2_000],
] as const)('%s', async (_, timeoutMs, withinMs) => {
  const beforeMs = clock.monotonic()
  expect(await clock.drive(observer.changeQuorum(addition, timeoutMs))).toBe('lagging')
  expect(clock.monotonic() - beforeMs).toBeLessThan(withinMs)
})

it('time without a leader counts toward the timeout', async () => {
  network.stop('n1')
  await clock.drive(clock.sleep(2_000))
  const result = observer.changeQuorum(addition, 20_000)
  await clock.drive(clock.sleep(15_000))
  network.resume('n1')
  expect(await clock.drive(result)).toBe('lagging')
})
