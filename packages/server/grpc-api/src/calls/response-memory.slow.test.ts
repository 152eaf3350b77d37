import type { ClientHttp2Stream } from 'node:http2'
import type { ServerWritableStream } from '@grpc/grpc-js'
import { MemoryPool } from '@naru/base'
import type { ReadBudget } from '@naru/client/internal'
import { SimulatedClock } from '@naru/fakes'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { frameOf, startServer, WorkClock } from '../testing/test-server.ts'
import { readBudgetOf } from './response-memory.ts'

type Call = ServerWritableStream<Buffer, Buffer>

const eventually = (check: () => unknown) => vi.waitUntil(check, { timeout: 60_000, interval: 10 })
const batchBytes = 100_000
const fetchFor = (budget: ReadBudget) =>
  budget.fetch(
    async () => batchBytes,
    (bytes) => bytes,
  )
const decodeFor = (budget: ReadBudget) =>
  budget.decode(
    () => batchBytes,
    (bytes) => bytes,
  )

/** Starts a call that has fetched a batch. The pool has a clock of its own. */
async function startReader(type: 'serverStream' | 'bidi', settings = {}) {
  const poolClock = new SimulatedClock()
  const memory = new MemoryPool(64 << 20, poolClock)
  const clock = new WorkClock()
  const { handle, connect } = await startServer(onTestFinished, { clock, memory })
  const started = Promise.withResolvers<Call>()
  handle('/s/Read', type, started.resolve)
  const client = (await connect(settings)).open('/s/Read').end(frameOf())
  const call = await started.promise
  const budget = readBudgetOf(call)
  await fetchFor(budget)
  const exhaust = () => memory.charge('grpc-response', memory.available('grpc-response'))
  /** Lets a minute pass with all memory taken, without a tick of the server. */
  const squeeze = () => {
    using _response = exhaust()
    using _fetch = memory.charge('grpc-fetch', memory.available('grpc-fetch'))
    const endMs = poolClock.monotonic() + 60_000
    while (poolClock.monotonic() < endMs && poolClock.run());
  }
  return { clock, memory, client, call, budget, exhaust, squeeze }
}

/** Resolves with whether the client gets another message, or else is evicted. */
async function survives(call: Call, client: ClientHttp2Stream): Promise<boolean> {
  let hasMessage = false
  client.on('data', () => (hasMessage = true))
  call.write(Buffer.alloc(1))
  await eventually(() => hasMessage || client.closed)
  return !client.closed
}

describe.each(['serverStream', 'bidi'] as const)('a %s reader', (type) => {
  it('reserves nothing, and is not evicted, while it waits for its turn', async () => {
    const { clock, memory, client, call, budget, squeeze } = await startReader(type)
    await decodeFor(budget)
    clock.spend(1_000)
    const decoded = decodeFor(budget)
    for (let count = 0; count < 10; count++) await Promise.resolve()
    expect(memory.usedBytes).toBe(batchBytes)
    squeeze()
    await decoded
    expect(await survives(call, client)).toBe(true)
  })

  it('is not evicted while it waits for memory, or for a turn with its reservation', async () => {
    const { clock, memory, client, call, budget, exhaust, squeeze } = await startReader(type)
    const taken = exhaust()
    const decoded = decodeFor(budget)
    squeeze()
    clock.spend(1_000)
    taken.release()
    for (let count = 0; count < 10; count++) await Promise.resolve()
    expect(memory.usedBytes).toBeGreaterThan(1 << 20)
    squeeze()
    await decoded
    expect(await survives(call, client)).toBe(true)
  })

  it('is evicted if it does not read, and frees its memory', async () => {
    const { memory, client, call, budget, squeeze } = await startReader(type, {
      initialWindowSize: 0,
    })
    await decodeFor(budget)
    call.write(Buffer.alloc(batchBytes))
    await eventually(() => memory.usedBytes > 3 * batchBytes)
    squeeze()
    await eventually(() => client.closed && memory.usedBytes === 0)
  })
})

it.each([
  ['serverStream', 'can only wait for the broker', true],
  ['bidi', 'waits for its client to acknowledge', false],
] as const)('a %s reader with nothing to send %s', async (type, _, isKept) => {
  const { client, call, budget, squeeze } = await startReader(type)
  await decodeFor(budget)
  squeeze()
  expect(await survives(call, client)).toBe(isKept)
})

it('readers that wait for memory end in turns when their connection closes', async () => {
  const memory = new MemoryPool(64 << 20, new SimulatedClock())
  memory.charge('grpc-response', memory.available('grpc-response'))
  const clock = new WorkClock()
  const { handle, connect } = await startServer(onTestFinished, { clock, memory })
  let waiting = 0
  handle('/s/Read', 'serverStream', (call: Call) => {
    waiting++
    decodeFor(readBudgetOf(call)).catch(() => {
      clock.spend(1)
      waiting--
    })
  })
  const { open, socket } = await connect()
  for (let count = 0; count < 400; count++) open('/s/Read').end(frameOf())
  await eventually(() => waiting === 400)
  socket.destroy()
  await eventually(() => waiting === 0)
  expect(clock.longestTickMs).toBeLessThan(100)
})
