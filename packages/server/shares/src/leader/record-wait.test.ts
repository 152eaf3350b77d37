import { kafkaErrors, resourceTypes } from '@naru/model'
import { expect, it } from 'vitest'
import { ack, type Fetched, TestLeader } from '../testing/test-leader.ts'
import { watcherGraceMs } from './turn-queue.ts'

const worker = { overrides: { keepsLocks: true } }

/** Opens a session, and parks a wait of an hour in it. */
async function park(leader: TestLeader, memberId = 'a') {
  const member = leader.member(memberId)
  const parked = { member, response: undefined as Fetched | undefined, interrupt() {} }
  const onInterrupt = (interrupt: () => void) => Object.assign(parked, { interrupt })
  const wait = { maxWaitMs: 3_600_000, onInterrupt }
  const overrides = { keepsLocks: true, limits: undefined, wait }
  await member.fetch({ overrides })
  void member
    .startFetch({ overrides: { ...overrides, partitions: [] } })
    .then((response) => Object.assign(parked, { response }))
  await leader.advance(100)
  return parked
}

it('a wait reports a record that came before or after it, and acquires nothing', async () => {
  const leader = await TestLeader.start({}, 2)
  const early = await park(leader, 'early')
  expect(early.response).toBeUndefined()
  await leader.append(1, { partition: 1 })
  const late = await park(leader, 'late')
  for (const { response } of [early, late])
    expect(response).toMatchObject({ hasRecords: true, acquired: [] })
  expect(await late.member.fetch(worker)).toMatchObject({
    hasRecords: false,
    acquired: ['1:0-0#1'],
  })
})

it('a record wakes one worker, and twice as many each time that none has fetched it', async () => {
  const leader = await TestLeader.start()
  const all: Awaited<ReturnType<typeof park>>[] = []
  for (const id of 'abcdefgh') all.push(await park(leader, id))
  const wokenAfter = async (ms: number) => {
    await leader.advance(ms)
    return all.filter(({ response }) => response).length
  }
  await leader.append(1)
  expect(await wokenAfter(1)).toBe(1)
  expect(await wokenAfter(watcherGraceMs)).toBe(3)
  await all[2]?.member.fetch(worker)
  expect(await wokenAfter(1_000)).toBe(3)
  await leader.append(1)
  expect(await wokenAfter(1)).toBe(4)
})

it.each([
  ['a backoff', { retryBackoffMs: 2_000 }],
  ['a rate limit', { maxRecordsPerSecond: 1 }],
])('a wait lasts until %s lets a record be delivered', async (_, settings) => {
  const leader = await TestLeader.start(settings)
  await leader.append(1)
  const other = leader.member('other')
  await other.fetch({ maxWaitMs: 5_000 })
  await other.acknowledge(ack('release', 0))
  const parked = await park(leader)
  expect(parked.response).toBeUndefined()
  await leader.advance(3_000)
  expect(parked.response?.hasRecords).toBe(true)
})

it('a wait lasts until a paused queue is resumed', async () => {
  const leader = await TestLeader.start({ isPaused: true })
  await leader.append(1)
  const parked = await park(leader)
  expect(parked.response).toBeUndefined()
  leader.settings = { ...leader.settings, isPaused: false }
  const group = { resourceType: resourceTypes.group, resourceName: 'workers' }
  leader.shares.onMetadataRecords([
    { type: 'config', ...group, name: 'naru.share.paused', value: 'false' },
  ])
  await leader.advance(1)
  expect(parked.response?.hasRecords).toBe(true)
})

it('a wait ends with an interruption, its session or its leader', async () => {
  const leader = await TestLeader.start()
  const [a, b, c] = [await park(leader, 'a'), await park(leader, 'b'), await park(leader, 'c')]
  a.interrupt()
  b.member.disconnect()
  await leader.advance(1)
  expect([a, b, c].map(({ response }) => response?.errors)).toEqual([[], [], undefined])
  leader.elect(-1)
  await leader.advance(1)
  expect(c.response?.errors).toEqual(['NOT_LEADER_OR_FOLLOWER'])
})

it('a wait reveals no record after its permission has ended', async () => {
  const leader = await TestLeader.start()
  const parked = await park(leader)
  leader.denial = kafkaErrors.TOPIC_AUTHORIZATION_FAILED
  await leader.append(1)
  await leader.advance(1)
  expect(parked.response).toMatchObject({ hasRecords: false, errors: [leader.denial.name] })
})

it('a wait at a new leader ends once the inherited locks are loaded', async () => {
  const leader = await TestLeader.start()
  leader.store.isPaged = true
  await leader.append(1)
  await leader.member('a').fetch(worker)
  leader.elect(1)
  expect((await park(leader, 'a')).response?.inherited).toEqual(['0-0'])
})
