import { expect, it, vi } from 'vitest'
import { type MemoryLease, MemoryPool } from './memory-pool.ts'

function createPool() {
  const timers: (() => void)[] = []
  /** Runs `count` ticks, in each of which the pending timer is due. */
  const tick = (count: number) => {
    for (let index = 0; index < count; index++) timers.shift()?.()
  }
  const pool = new MemoryPool(16_000, {
    setTimer(_, callback) {
      timers.push(callback)
      return { cancel() {} }
    },
  })
  const exhaust = () => pool.charge('request', pool.available('request'))
  return { pool, timers, tick, exhaust }
}

it('keeps a reserve for each kind', () => {
  const { pool, exhaust } = createPool()
  exhaust()
  expect(pool.tryAcquire('request', 1)).toBeUndefined()
  expect(pool.tryAcquire('response', 400)).toBeDefined()
  expect(pool.tryAcquire('response', 400)).toBeDefined()
  expect(pool.tryAcquire('response', 400)).toBeUndefined()
})

it('grants an oversized lease once nothing else of its kind is held', async () => {
  const { pool } = createPool()
  const small = pool.charge('request', 1)
  const oversized = pool.acquire('request', 50_000)
  expect(pool.usedBytes).toBe(1)
  expect(pool.tryAcquire('request', 1)).toBeUndefined()
  small.release()
  expect((await oversized).bytes).toBe(50_000)
})

it('ignores a lease after its release', () => {
  const { pool } = createPool()
  const lease = pool.charge('request', 100)
  lease.release()
  lease.release()
  lease.resize(5)
  expect(pool.usedBytes).toBe(0)
})

it('grants nothing to a cancelled waiter', async () => {
  const { pool, exhaust } = createPool()
  const held = exhaust()
  const abort = new AbortController()
  const waiting = pool.acquire('request', 10, abort.signal)
  abort.abort()
  held.release()
  expect(await waiting).toBeUndefined()
  expect(pool.usedBytes).toBe(0)
})

it('serves the smallest, the newest and the oldest waiter in turn', async () => {
  const { pool, exhaust } = createPool()
  const held = exhaust()
  const order: number[] = []
  const use = (lease: MemoryLease) => {
    order.push(lease.bytes)
    lease.release()
  }
  const waiting = [8_000, 7_000, 5_000, 7_000, 6_000].map((bytes) =>
    pool.acquire('request', bytes).then(use),
  )
  held.release()
  await Promise.all(waiting)
  expect(order).toEqual([5_000, 6_000, 8_000, 7_000, 7_000])
})

it('evicts only slow clients whose kind of memory is under pressure', () => {
  const { pool, timers, tick, exhaust } = createPool()
  const evicted: string[] = []
  const createClient = (name: string, held: string, rate: number) => ({
    rate,
    transferredBytes: 0,
    heldBytes: (kind: string) => (kind === held ? 1_000 : 0),
    evict: () => evicted.push(name),
  })
  const clients = [
    createClient('silent', 'request', 0),
    createClient('trickling', 'request', 1),
    createClient('steady', 'request', 50),
    createClient('unrelated', 'response', 0),
  ]
  for (const client of clients) pool.watch(client)
  expect(timers).toEqual([])
  const held = exhaust()
  for (let sample = 0; sample < 20; sample++) {
    for (const client of clients) client.transferredBytes += client.rate
    tick(25)
  }
  expect(evicted).toEqual(['silent', 'trickling'])
  held.release()
  tick(25)
  expect(timers).toEqual([])
})

it('gives a client 150 ticks, however long they take, besides those in which it waits', () => {
  const { pool, tick, exhaust } = createPool()
  const evict = vi.fn()
  const client = { transferredBytes: 0, isWaitingForBroker: false, heldBytes: () => 1_000, evict }
  pool.watch(client)
  exhaust()
  tick(125)
  client.isWaitingForBroker = true
  tick(1_000)
  expect(evict).not.toHaveBeenCalled()
  client.isWaitingForBroker = false
  tick(25)
  expect(evict).toHaveBeenCalledOnce()
})

it('serves waiting principals in turn, however many waiters each has', async () => {
  const pool = new MemoryPool(1_600, { setTimer: () => ({ cancel() {} }) })
  const held = pool.charge('request', 900)
  const served: string[] = []
  const waits = [...'aaaabaaabaaa'].map(async (principal) => {
    using _ = await pool.acquire('request', 900, undefined, principal)
    served.push(principal)
  })
  held.release()
  await Promise.all(waits)
  expect(served.join('')).toBe('ababaaaaaaaa')
})

it('reports the release of a large decompressed batch, but not of a large response', () => {
  const pool = new MemoryPool(256 << 20, { setTimer: () => ({ cancel() {} }) })
  let count = 0
  pool.onLargeRelease = () => count++
  pool.charge('response', 50 << 20).release()
  pool.charge('grpc-response', 8 << 20).release()
  expect(count).toBe(0)
  pool.charge('grpc-response', 50 << 20).release()
  pool.charge('decompression', 50 << 20).release()
  expect(count).toBe(2)
})
