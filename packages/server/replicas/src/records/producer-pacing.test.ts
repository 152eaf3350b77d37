// Rule D18: a real leader with a pipelining producer. The test plays the follower.
import { assert } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { isError } from '@naru/model'
import { encodeBatch } from '@naru/records'
import { expect, it } from 'vitest'
import type { Acks } from '../partitions/leader-append.ts'
import { assignment, startReplica } from '../testing/single-replica.ts'
import { appendInOrder, clientOrigin } from './append.ts'

const value = Buffer.alloc(256 << 10)
const offsets = (offset: bigint) => ({ logEndOffset: offset, flushedOffset: offset })
const firstOffsets = (length: number) => Array.from({ length }, (_, offset) => BigInt(offset))

async function startLeader(minIsr = 1) {
  const clock = new SimulatedClock()
  const assigned = { ...assignment, leader: 1, minIsr }
  const { replica } = await clock.drive(startReplica(clock, assigned))
  const { leaderReplica } = replica
  assert(leaderReplica !== undefined, 'Expected broker 1 to be the leader')
  const follower = { nodeId: 2, brokerEpoch: 1n, leaderEpoch: 4, lastEpoch: -1, ...offsets(0n) }
  const subscription = leaderReplica.subscribe(follower)
  assert(
    !isError(subscription) && subscription.kind === 'accepted',
    'Expected the subscription to be accepted',
  )
  /** The offset or error of each request. */
  const results: (bigint | string)[] = []
  const connection = { pauses: 0 }
  const pauseConnection = () => {
    connection.pauses++
    return () => void connection.pauses--
  }
  return {
    replica,
    connection,
    results,
    send(count: number, acks: Acks = -1, timeoutMs = 60_000) {
      for (let i = 0; i < count; i++) {
        const index = results.push('pending') - 1
        const bytes = encodeBatch([{ key: null, value, headers: [], timestamp: 0n }])
        appendInOrder(
          replica,
          { bytes, origin: clientOrigin, produceVersion: 9, acks, timeoutMs, pauseConnection },
          ({ error, baseOffset }) => {
            results[index] = error.code === 0 ? baseOffset : error.name
          },
        )
      }
    },
    /** Advances the clock and returns whether an ISR change is due. */
    async run(ms: number) {
      await clock.drive(clock.sleep(ms))
      leaderReplica.tick()
      return leaderReplica.core.isProposalDue
    },
    replicate: (offset: bigint) =>
      leaderReplica.onAcknowledgement(subscription.progress, offsets(offset)),
    change: (overrides: Partial<typeof assignment>) =>
      replica.applyAssignment({ ...assigned, partitionEpoch: 1, ...overrides }),
  }
}

it('a slow follower slows the producer and stays in the ISR', async () => {
  const { send, run, replicate, results } = await startLeader()
  send(24)
  for (const offset of firstOffsets(24)) {
    expect(await run(400)).toBe(false)
    replicate(offset + 1n)
  }
  expect(results).toEqual(firstOffsets(24))
})

it('a stuck follower leaves the ISR, and the producer continues', async () => {
  const { send, run, change, results } = await startLeader()
  send(8)
  expect([await run(2_500), await run(5_001)]).toEqual([false, true])
  change({ isr: [1] })
  await run(1_000)
  expect(results).toEqual(firstOffsets(8))
})

it.each([
  ['NOT_ENOUGH_REPLICAS', { isr: [1] }],
  ['NOT_LEADER_OR_FOLLOWER', { leader: 2, leaderEpoch: 5 }],
])('waiting appends fail with %s and are not stored', async (error, overrides) => {
  const { replica, send, run, change, results } = await startLeader(2)
  send(6)
  await run(1_000)
  change(overrides)
  await run(1_000)
  expect(results.slice(4)).toEqual([error, error])
  expect(replica.log.logEndOffset).toBe(4n)
})

it('acks=1 does not wait for followers, and does not overtake waiting appends', async () => {
  const { send, run, replicate, results } = await startLeader()
  send(6, 1)
  send(5)
  send(1, 1)
  await run(1_000)
  expect(results).toEqual([...firstOffsets(6), ...Array(6).fill('pending')])
  replicate(10n)
  await run(1_000)
  replicate(12n)
  expect(results).toEqual(firstOffsets(12))
})

it('a batch that cannot be admitted in time is refused, and not stored', async () => {
  const { replica, send, run, results } = await startLeader()
  send(6, -1, 1_000)
  await run(900)
  expect(results).toEqual([...Array(4).fill('pending'), ...Array(2).fill('NOT_ENOUGH_REPLICAS')])
  expect(replica.log.logEndOffset).toBe(4n)
})

it('the timeout of a batch starts at its append', async () => {
  const { send, run, replicate, results } = await startLeader()
  send(6, -1, 1_000)
  await run(700)
  replicate(4n)
  await run(700)
  replicate(6n)
  expect(results).toEqual(firstOffsets(6))
})

it('pauses the connection for as long as a batch waits', async () => {
  const { connection, send, run, replicate } = await startLeader()
  send(5)
  await run(100)
  expect(connection.pauses).toBe(1)
  replicate(4n)
  await run(1)
  expect(connection.pauses).toBe(0)
})
