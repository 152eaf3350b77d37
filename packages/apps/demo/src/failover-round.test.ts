import { NaruError } from '@naru/client'
import { expect, it } from 'vitest'
import type { DemoContext } from './demo-context.ts'
import { selectVictims } from './failover-round.ts'

it('repeats a leadership transfer that times out, or that another voter wins', async () => {
  const nodeIds = [1, 2, 3]
  const brokers = nodeIds.map((nodeId) => ({ nodeId }))
  const winners = [undefined, 3, 1]
  let controller = 2
  const admin = {
    describeTopic: async () => ({ partitions: [{ leader: 1 }] }),
    partitions: { list: async () => [] },
    cluster: {
      describe: async () => ({ brokers }),
      unreachableBrokers: async () => [],
      quorum: async () => ({ leader: controller, voters: brokers }),
      async transferLeader() {
        const winner = winners.shift()
        if (winner === undefined) throw new NaruError('NARU_TIMEOUT', 'no response')
        controller = winner
      },
    },
  }
  const context = { client: { admin }, cluster: { nodeIds } } as unknown as DemoContext
  const victims = { leader: 1, controller: 1, killed: [1] }
  expect(await selectVictims(context, 'both')).toEqual({ ...victims, controllerMovedTo: 1 })
  expect(controller).toBe(1)
  expect(await selectVictims(context, 'both')).toEqual({ ...victims, controllerMovedTo: undefined })
})
