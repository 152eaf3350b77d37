import { SimulatedClock } from '@naru/fakes'
import { beforeEach, expect, it } from 'vitest'
import { ReadReplicas } from './read-replicas.ts'

let clock: SimulatedClock
let replicas: ReadReplicas

beforeEach(() => {
  clock = new SimulatedClock()
  replicas = new ReadReplicas(clock)
})

const advance = (delayMs: number) => clock.drive(clock.sleep(delayMs))

it('uses the leader until it returns a preferred read replica', () => {
  expect(replicas.get('0')).toBeUndefined()
  replicas.prefer('0', 7)
  expect(replicas.get('0')).toBe(7)
  expect(replicas.get('1')).toBeUndefined()
  replicas.prefer('0', 8)
  expect(replicas.get('0')).toBe(8)
})

it('expires the preferred read replica', async () => {
  replicas.prefer('0', 7)
  await advance(299_000)
  expect(replicas.get('0')).toBe(7)
  await advance(2_000)
  expect(replicas.get('0')).toBeUndefined()
  expect(replicas.shouldSendRack('0')).toBe(true)
})

it('pins a partition to the leader temporarily after a follower failure', async () => {
  replicas.prefer('0', 7)
  replicas.prefer('1', 7)
  replicas.fallBackToLeader('0')
  expect([replicas.get('0'), replicas.get('1')]).toEqual([undefined, 7])
  expect([replicas.shouldSendRack('0'), replicas.shouldSendRack('1')]).toEqual([false, true])
  await advance(4_000)
  expect(replicas.shouldSendRack('0')).toBe(false)
  await advance(2_000)
  expect(replicas.shouldSendRack('0')).toBe(true)
})
