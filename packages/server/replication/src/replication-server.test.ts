import type { Clock, Logger, MessageStream } from '@naru/base'
import { FollowerLinks } from '@naru/partition'
import { expect, it } from 'vitest'
import { ReplicationServer } from './replication-server.ts'
import { Throttle } from './throttle.ts'

const leader = { clusterId: 'c', nodeId: 1, brokerEpoch: 1n, incarnationId: 'i' }

/** A server that leads nothing, and a follower that has subscribed to `count` partitions. */
function setUp(count: number) {
  const immediates: (() => void)[] = []
  const clock = { monotonic: () => 0, setImmediate: (run: () => void) => immediates.push(run) }
  const lookups: number[] = []
  const server = new ReplicationServer({
    clock: clock as unknown as Clock,
    logger: {} as Logger,
    self: () => leader,
    replicas: { leaderReplica: (_, partition) => void lookups.push(partition) },
    links: new FollowerLinks(5_000),
    throttle: new Throttle(clock as unknown as Clock),
  })
  let events!: Parameters<MessageStream['handle']>[0]
  server.accept({
    handle: (handlers) => {
      events = handlers
    },
    send: () => true,
    end() {},
    reset() {},
  })
  const receive = (frame: object) =>
    events.message({
      subscriptions: [],
      cancelled: [],
      acknowledgements: [],
      credits: [],
      receipts: [],
      ...frame,
    })
  const subscriptions = Array.from({ length: count }, (_, id) => ({
    id,
    topicId: 't',
    partition: id,
  }))
  receive({ handshake: { ...leader, nodeId: 2, expectedNodeId: 1 }, subscriptions })
  /** Returns the partitions whose subscriptions are retried. */
  const lead = (...partitions: number[]) => {
    lookups.length = 0
    for (const partition of partitions) server.onLeadershipChange({ topicId: 't', partition })
    for (const run of immediates.splice(0)) run()
    return lookups
  }
  return { receive, lead }
}

it.each([10, 1_000])('retries only those of %i subscriptions whose leader changed', (count) => {
  const { lead } = setUp(count)
  expect(lead(3, 7)).toEqual([3, 7])
  expect(lead(3, count)).toEqual([3])
})

it('does not retry a cancelled subscription', () => {
  const { receive, lead } = setUp(2)
  receive({ cancelled: [0] })
  expect(lead(0, 1)).toEqual([1])
})

it('retains a subscription when its predecessor is cancelled', () => {
  const { receive, lead } = setUp(1)
  receive({ subscriptions: [{ id: 9, topicId: 't', partition: 0 }] })
  receive({ cancelled: [0] })
  expect(lead(0)).toEqual([0])
})
