import { SeededRandom, SimulatedClock, SimulatedObjectStore } from '@naru/fakes'
import { expect, it } from 'vitest'
import { CountingStore } from './counting-store.ts'

const hourMs = 3_600_000

function setUp() {
  const clock = new SimulatedClock()
  const bucket = new SimulatedObjectStore(clock, new SeededRandom(1))
  return { clock, bucket, store: new CountingStore(bucket.connect(), clock) }
}

it('counts requests, failures and bytes by kind', async () => {
  const { clock, bucket, store } = setUp()
  const send = (request: Promise<unknown>) => clock.drive(request.catch(() => {}))
  await send(store.put('a', [Buffer.alloc(100), Buffer.alloc(20)]))
  await send(store.replace('b', Buffer.alloc(3), undefined))
  await send(store.replace('b', Buffer.alloc(3), undefined))
  await send(store.get('b'))
  await send(store.get('absent'))
  await send(store.getRange('a', { position: 110, length: 50 }))
  await send(store.list(''))
  await send(store.delete(['a', 'b']))
  await send(store.delete([]))
  bucket.isDown = true
  await send(store.put('c', [Buffer.alloc(1_000)]))
  expect(store.requests).toMatchObject([
    { kind: 'GET', count: 3, failures: 0, bytes: 13 },
    { kind: 'PUT', count: 4, failures: 1, bytes: 123 },
    { kind: 'LIST', count: 1, failures: 0, bytes: 0 },
    { kind: 'DELETE', count: 1, failures: 0, bytes: 0 },
  ])
})

it('estimates a month from the last two days at most', async () => {
  const { clock, store } = setUp()
  const readEachHour = async (hours: number, count: number) => {
    for (let hour = 0; hour < hours; hour++) {
      for (let index = 0; index < count; index++) void store.get('a')
      await clock.drive(clock.sleep(hourMs))
    }
    return store.requests[0]?.perMonth
  }
  expect(await readEachHour(5, 10)).toBe(10 * 24 * 30)
  expect(await readEachHour(48, 1)).toBe(24 * 30)
})
