import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { ProduceWorker, type ProduceWorkerOptions } from './produce-worker.ts'
import { StreamParser } from './stream-parser.ts'

const request = [Buffer.from('request')]
const response = Buffer.from([0, 0, 0, 1, 7])

/** Creates a worker on a fake connection that responds on each `reply()` call. */
function createWorker(options: Pick<ProduceWorkerOptions, 'inFlight' | 'perSecond'>) {
  const observed = { sent: 0, latencyMs: [] as number[], unsentMs: [] as number[] }
  let reply = () => {}
  const worker = new ProduceWorker({
    ...options,
    connection: {
      handle({ responses, onData }) {
        const parser = new StreamParser(responses)
        reply = () => {
          parser.push(response)
          onData?.()
        }
      },
      send: ({ length }) => {
        observed.sent += length
      },
    },
    requests: [request],
    onResponse: (_, __, latencyMs) => observed.latencyMs.push(latencyMs),
    onUnsent: (latencyMs) => observed.unsentMs.push(latencyMs),
    onFailure: (error) => {
      throw error
    },
  })
  return { worker, observed, reply: () => reply() }
}

beforeEach(() => {
  vi.useFakeTimers()
})

afterEach(() => {
  vi.useRealTimers()
})

it('measures latency from the scheduled time for delayed and unsent requests', () => {
  const { worker, observed, reply } = createWorker({ inFlight: 1, perSecond: 100 })
  worker.start()
  vi.advanceTimersByTime(50)
  expect(observed.sent).toBe(1)
  reply()
  vi.advanceTimersByTime(10)
  reply()
  expect(observed.latencyMs).toEqual([50, 50])
  void worker.finish()
  expect(observed.unsentMs).toEqual([30, 20, 10])
})

it('sends at the target rate without waiting for responses', async () => {
  const { worker, observed, reply } = createWorker({ inFlight: 100, perSecond: 100 })
  worker.start()
  vi.advanceTimersByTime(95)
  const finished = worker.finish()
  vi.advanceTimersByTime(1_000)
  expect(observed).toMatchObject({ sent: 10, unsentMs: [] })
  for (let count = 0; count < 10; count++) reply()
  await finished
})

it('fills the in-flight limit and measures from the send time when unthrottled', () => {
  const { worker, observed, reply } = createWorker({ inFlight: 3, perSecond: undefined })
  worker.start()
  expect(observed.sent).toBe(3)
  vi.advanceTimersByTime(5)
  reply()
  expect(observed).toMatchObject({ sent: 4, latencyMs: [5] })
})
