import { SimulatedClock } from '@naru/fakes'
import { DiskQueue } from '@naru/log'
import { expect, it } from 'vitest'
import { readUnlessStalled } from './stalled-reads.ts'

it('makes progress on a disk that stalls during every large read', async () => {
  const clock = new SimulatedClock()
  const disk = new DiskQueue(clock)
  const replica = { directory: { disk }, log: {} } as never
  const memory = { allocate: Buffer.alloc, disown() {} } as never
  const bytesPerMs = 500
  const fetch = async () => {
    const request = { offset: 7n, maxBytes: 1 << 20 }
    const result = readUnlessStalled(replica, request, memory, async ({ maxBytes }) => {
      await disk.run(() => clock.sleep(maxBytes / bytesPerMs))
      return { maxBytes }
    })
    await clock.drive(clock.sleep(5_000))
    return result
  }
  expect([await fetch(), await fetch()]).toEqual([undefined, { maxBytes: 64 << 10 }])
})
