import type { BrokerImage } from '@naru/metadata'
import { FollowerProgress, IsrState } from '@naru/partition'
import { expect, it } from 'vitest'
import { rackAwareSelector } from './replica-selectors.ts'

/**
 * Broker 1 is the leader in rack a. Followers 2 and 3 are in rack b, with log end offsets 100 and
 * 90.
 */
function setUp() {
  const follower = (nodeId: number, logEndOffset: bigint) =>
    new FollowerProgress({
      nodeId,
      brokerEpoch: 1n,
      logStartOffset: 0n,
      caughtUpMs: 0,
      nowMs: 0,
      offsets: { logEndOffset, flushedOffset: logEndOffset },
      leaderEnd: { offset: 100n, isFlushed: true },
    })
  const followers = new Map([
    [2, follower(2, 100n)],
    [3, follower(3, 90n)],
  ])
  const broker = (nodeId: number, rack: string) => {
    const endpoints = [{ listener: 'PLAINTEXT', host: 'h', port: nodeId }]
    const state = { isFenced: false, isShuttingDown: false }
    return [nodeId, { nodeId, rack, endpoints, ...state } as unknown as BrokerImage] as const
  }
  const brokers = new Map([broker(1, 'a'), broker(2, 'b'), broker(3, 'b')])
  const change = (nodeId: number, changes: Partial<BrokerImage>) =>
    brokers.set(nodeId, { ...brokers.get(nodeId), ...changes } as BrokerImage)
  const select = ({ isr = [1, 2, 3], rack = 'b' } = {}) => {
    const inSync = new IsrState({ partitionEpoch: 0, isr })
    const client = { rack, listener: 'PLAINTEXT', fetchOffset: 80n }
    return rackAwareSelector(1, { brokers })({ isr: inSync, followers }, client)
  }
  return { followers, change, select }
}

it("selects the most caught-up follower in the client's rack, if there is one", () => {
  const { select } = setUp()
  expect(select()).toBe(2)
  expect(select({ rack: 'a' })).toBeUndefined()
  expect(select({ rack: 'c' })).toBeUndefined()
  expect(select({ rack: '' })).toBeUndefined()
})

it('skips an out-of-sync follower', () => {
  expect(setUp().select({ isr: [1, 3] })).toBe(3)
})

it('skips a disconnected follower that is not fenced yet', () => {
  const { followers, select } = setUp()
  followers.get(2)?.markEnded()
  expect(select()).toBe(3)
})

it.each<[string, Partial<BrokerImage>]>([
  ['is fenced', { isFenced: true }],
  ['is shutting down', { isShuttingDown: true }],
  ["has no endpoint on the client's listener", { endpoints: [] }],
  ['is in another rack', { rack: 'c' }],
])('skips a follower whose broker %s', (_, changes) => {
  const { change, select } = setUp()
  change(2, changes)
  expect(select()).toBe(3)
})

it("prefers the leader if it is registered in the client's rack", () => {
  const { change, select } = setUp()
  change(1, { rack: 'b' })
  expect(select()).toBeUndefined()
})
