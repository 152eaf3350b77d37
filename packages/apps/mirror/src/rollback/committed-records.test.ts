import type { Client } from '@naru/client'
import { expect, it } from 'vitest'
import { committedIn } from './committed-records.ts'

/** Reads the offsets 3 to 5 of a log whose fetches below offset 5 are empty. */
function read(logStartOffset: bigint) {
  const client = {
    fetch: async ({ offset }: { offset: bigint }) =>
      offset < 5n
        ? { records: [], nextOffset: offset }
        : { records: [{ offset }], nextOffset: offset + 1n },
    offsets: async () => new Map([[0, logStartOffset]]),
  } as unknown as Client
  return Array.fromAsync(committedIn(client, { topic: 'orders', partition: 0 }, [3, 6]))
}

it('continues at the log start if its offset is deleted during a fetch', async () => {
  expect(await read(5n)).toEqual([{ offset: 5n }])
})

it('fails if the fetch of a retained offset is empty', async () => {
  await expect(read(0n)).rejects.toThrow('orders:0 returned no batch at offset 3')
})
