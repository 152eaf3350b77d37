import type { GroupView, PartitionLag } from '@naru/client'
import { SimulatedClock } from '@naru/fakes'
import { expect, it } from 'vitest'
import { watchGroup } from './watch-group.ts'

const group: GroupView = {
  groupId: 'billing',
  type: 'consumer',
  protocolType: 'consumer',
  state: 'Stable',
  assignor: 'uniform',
  epoch: 1,
  coordinator: 2,
  members: [],
}

it('emits the group on each change until the call is cancelled', async () => {
  const clock = new SimulatedClock()
  let polls = 0
  const groups = {
    describe: async () => ({ ...group, state: polls < 8 ? 'Stable' : 'Empty' }),
    // The offset advances on every fourth poll.
    lagOf: async (): Promise<PartitionLag[]> => {
      const committed = BigInt(polls++ >> 2)
      return [{ topic: 'orders', partition: 0, committed, end: 10n, lag: 10n - committed }]
    },
  }
  const abort = new AbortController()
  const received: object[] = []
  const watching = (async () => {
    for await (const message of watchGroup({ groups, clock }, 'billing', abort.signal)) {
      received.push(message)
      if (received.length === 3) abort.abort()
    }
  })()
  await clock.drive(watching)
  const common = { topic: 'orders', partition: 0, endOffset: '10' }
  expect(received).toEqual([
    {
      state: 'Stable',
      coordinatorId: 2,
      members: [],
      offsets: [{ ...common, offset: '0', lag: '10' }],
    },
    {
      state: 'Stable',
      coordinatorId: 2,
      members: [],
      offsets: [{ ...common, offset: '1', lag: '9' }],
    },
    {
      state: 'Empty',
      coordinatorId: 2,
      members: [],
      offsets: [{ ...common, offset: '2', lag: '8' }],
    },
  ])
  expect(polls).toBe(9)
})
