import { staticShareMemberId } from '@naru/model'
import { expect, it } from 'vitest'
import { ack, TestLeader } from '../testing/test-leader.ts'

const worker = { overrides: { keepsLocks: true } }
const idOf = (nonce: number, instance = 0) =>
  staticShareMemberId(Buffer.alloc(12, instance), Buffer.alloc(9, nonce))

/** The member `former` holds the offsets 0 and 1. */
async function start() {
  const leader = await TestLeader.start()
  leader.store.isPaged = true
  await leader.append(2)
  const former = leader.member(idOf(1))
  await former.fetch(worker)
  const handover = { isKept: false, claimedEpoch: leader.replica.leader!.leaderEpoch }
  const claim = { ...ack('accept', 0), details: { retryAtMs: -1n, error: null, handover } }
  return { leader, former, claim }
}

it.each(['closed', 'disconnected', 'frozen'])('passes on the locks of a %s member', async (how) => {
  const { leader, former, claim } = await start()
  const details = { retryAtMs: 0n, error: null, handover: { isKept: true, claimedEpoch: -1 } }
  if (how === 'closed') await former.close({ ...ack('release', 0, 1), details })
  if (how === 'disconnected') former.disconnect()
  expect((await leader.member('other').fetch()).acquired).toEqual([])
  const next = leader.member(idOf(2))
  await next.fetch(worker)
  expect(await next.acknowledge(claim)).toEqual([])
  expect((await next.fetch(worker)).inherited).toEqual(['1-1'])
})

it('lets the locks expire at no cost if no member follows', async () => {
  const { leader, former } = await start()
  former.disconnect()
  const { acquired } = await leader.member('other').fetch({ maxWaitMs: 60_000 })
  expect(acquired).toEqual(['0:0-1#1'])
})

it('rejects the claims of another instance and of another user', async () => {
  const { leader, former, claim } = await start()
  former.disconnect()
  for (const member of [leader.member(idOf(2, 1)), leader.member(idOf(2), 'User:eve')]) {
    await member.fetch(worker)
    expect(await member.acknowledge(claim)).toEqual(['INVALID_RECORD_STATE'])
  }
})

it('rejects a claim whose offset has another record by now', async () => {
  const { leader, former, claim } = await start()
  await leader.electUncleanly(0n)
  await leader.append(1)
  expect((await former.fetch(worker)).acquired).toEqual(['0:0-0#1'])
  former.disconnect()
  const next = leader.member(idOf(2))
  await next.fetch(worker)
  expect(await next.acknowledge(claim)).toEqual(['INVALID_RECORD_STATE'])
})
