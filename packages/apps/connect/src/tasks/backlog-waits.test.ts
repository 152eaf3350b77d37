import type { Client } from '@naru/client'
import { expect, it, vi } from 'vitest'
import { BacklogWaits, type HeldOffset, storedField } from './backlog-waits.ts'

const at = (partition: number, offset: bigint) => ({ topic: 't', partition, offset })

/** Two partitions, with records from `start` to offset 8, and a transaction's marker at 9. */
function setUp(start = 0n) {
  const committed: HeldOffset[] = []
  const offsets = async () => committed.map((it) => ({ ...it, metadata: storedField(it) }))
  const client = {
    admin: { groups: { offsets } },
    offsets: async (_: string, which: string) =>
      new Map([0, 1].map((partition) => [partition, which === 'latest' ? 10n : start])),
    consume: (_: string, { from }: { from: bigint }) => (from < 9n && start < 9n ? [{}] : []),
  } as unknown as Client
  const open = () => new BacklogWaits(client, 'g', new AbortController().signal)
  const [waits, action] = [open(), vi.fn(async () => {})]
  waits.add(at(0, 3n), 'a', action)
  return { committed, open, waits, action }
}

it('holds back the latest record until the other tasks have stored the backlog', async () => {
  const { committed, waits, action } = setUp()
  waits.add(at(0, 5n), 'a', action)
  committed.push(at(1, 8n))
  await waits.poll([at(0, 9n)])
  expect(waits.hold([at(0, 9n)])).toMatchObject([at(0, 5n)])
  committed.push(at(1, 9n))
  await waits.poll([at(0, 9n)])
  expect(action).toHaveBeenCalledOnce()
  expect(waits.hold([at(0, 9n)])).toEqual([at(0, 9n)])
})

it('does not wait for an offset that another task holds back', async () => {
  const { committed, open, waits, action } = setUp()
  const other = open()
  other.add(at(1, 2n), 'b', async () => {})
  committed.push(...other.hold([at(1, 9n)]))
  await waits.poll([at(0, 9n)])
  expect(action).toHaveBeenCalledOnce()
})

it('does not take deleted records for stored ones', async () => {
  const { waits, action } = setUp(10n)
  await waits.poll([at(0, 10n), at(1, 4n)])
  expect(action).not.toHaveBeenCalled()
})
