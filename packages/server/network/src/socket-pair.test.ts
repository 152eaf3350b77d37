import type { ByteSocket } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { beforeEach, expect, it } from 'vitest'
import { socketPair } from './socket-pair.ts'

let clock: SimulatedClock
let ends: readonly [ByteSocket, ByteSocket]
/** The events that each end received. */
let received: [string[], string[]]

beforeEach(() => {
  clock = new SimulatedClock()
  ends = socketPair(clock, { host: 'here', port: 9092 })
  received = [[], []]
  for (const [index, end] of ends.entries()) {
    const record = (event: string) => received[index]?.push(event)
    end.handle({
      data: (chunk) => record(String(chunk)),
      drain: () => record('(drain)'),
      close: () => record('(close)'),
    })
  }
})

const write = (end: 0 | 1, ...texts: string[]) =>
  ends[end].write(texts.map((text) => Buffer.from(text)))
const settle = () => clock.drive(new Promise<void>((resolve) => clock.setTimer(1, resolve)))

it('delivers writes asynchronously, intact and in order', async () => {
  write(0, 'a', 'b')
  write(0, 'c')
  write(1, 'd')
  expect(received).toEqual([[], []])
  await settle()
  expect(received).toEqual([['d'], ['ab', 'c']])
})

it('buffers while the reader is paused, and emits drain after it resumes', async () => {
  ends[1].pause()
  const large = 'x'.repeat(1 << 20)
  expect(write(0, large)).toBe(true)
  expect(write(0, 'y')).toBe(false)
  await settle()
  expect(ends[0].queuedBytes).toBe(large.length + 1)
  expect(received).toEqual([[], []])
  ends[1].resume()
  await settle()
  expect(ends[0].queuedBytes).toBe(0)
  expect(received).toEqual([['(drain)'], [large, 'y']])
})

it('closes both ends after end() once all data is delivered', async () => {
  write(0, 'last')
  ends[0].end()
  expect(write(0, 'late')).toBe(false)
  await settle()
  expect(received).toEqual([['(close)'], ['last', '(close)']])
})

it('discards in-flight data on reset', async () => {
  write(0, 'lost')
  ends[1].reset()
  await settle()
  expect(received).toEqual([['(close)'], ['(close)']])
  expect(write(0, 'late')).toBe(false)
})

it('reports a close to handlers registered later in the same tick', async () => {
  const [client, server] = socketPair(clock, { host: 'here', port: 9092 })
  server.reset()
  await Promise.resolve()
  const closed = new Promise<void>((resolve) => {
    client.handle({ data() {}, drain() {}, close: () => resolve() })
  })
  await clock.drive(closed)
})
