import { expect, it } from 'vitest'
import { ReceiveQueue } from './receive-queue.ts'

function setUp() {
  const connection = {
    isPaused: false,
    pause() {
      this.isPaused = true
    },
    resume() {
      this.isPaused = false
    },
  }
  const clock = { setTimer: () => ({ cancel() {} }) }
  const context = { clock, signal: new AbortController().signal, config: { 'max.batch.size': 3 } }
  const queue = new ReceiveQueue<string>(context, connection)
  return { connection, queue, batches: queue.batches() }
}

it.each([
  ['rows', [1, 1, 1]],
  ['bytes', [1, 1 << 20]],
])('pauses the connection while a batch is full of %s', async (_, sizes) => {
  const { connection, queue, batches } = setUp()
  for (const size of sizes) {
    expect(connection.isPaused).toBe(false)
    queue.push('row', size)
  }
  expect(connection.isPaused).toBe(true)
  expect((await batches.next()).value).toHaveLength(sizes.length)
  expect(connection.isPaused).toBe(false)
})

it('delivers what precedes a failure, and nothing after it', async () => {
  const { queue, batches } = setUp()
  const waiting = batches.next()
  queue.push('before', 1)
  queue.fail(new Error('undecodable'))
  queue.push('after', 1)
  expect((await waiting).value).toEqual(['before'])
  await expect(batches.next()).rejects.toThrow('undecodable')
})
