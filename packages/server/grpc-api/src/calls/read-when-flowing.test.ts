import { Readable } from 'node:stream'
import { expect, it } from 'vitest'
import { readWhenFlowing } from './read-when-flowing.ts'

/** Waits one event-loop tick. */
const nextTick = () => new Promise((resolve) => setImmediate(resolve))

it('reads no messages while paused and continues after resume', async () => {
  let reads = 0
  const call = new Readable({
    objectMode: true,
    read() {
      const message = ++reads
      setImmediate(() => this.push(message <= 10 ? message : null))
    },
  })
  readWhenFlowing(call)
  const received: number[] = []
  call.on('data', (message: number) => {
    received.push(message)
    call.pause()
  })
  for (let count = 1; count <= 10; count++) {
    await expect.poll(() => received.length).toBe(count)
    for (let tick = 0; tick < 5; tick++) await nextTick()
    expect([received.length, reads]).toEqual([count, count])
    call.resume()
  }
  await expect.poll(() => call.readableEnded).toBe(true)
  expect(received).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10])
})
