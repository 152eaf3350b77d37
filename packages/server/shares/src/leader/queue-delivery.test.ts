// What Naru's own workers add to the delivery of share groups.
import { deliverAtHeader, kafkaErrors } from '@naru/model'
import { expect, it } from 'vitest'
import type { ShareGroupSettings } from '../ports.ts'
import { ack, TestLeader, type TestMember } from '../testing/test-leader.ts'

const worker = { overrides: { keepsLocks: true } }
const details = (retryAtMs: number, error: string | null = null) => ({
  details: { retryAtMs: BigInt(retryAtMs), error },
})

async function startPaged(settings: Partial<ShareGroupSettings> = {}, partitionCount = 1) {
  const leader = await TestLeader.start({ maxDelayMs: 1e9, ...settings }, partitionCount)
  leader.store.isPaged = true
  return leader
}

/** Repeats an acknowledgement while the new leader loads the locks. */
async function reclaim(
  leader: TestLeader,
  member: TestMember,
  ...acks: Parameters<TestMember['acknowledge']>
) {
  expect(await member.acknowledge(...acks)).toEqual(['COORDINATOR_LOAD_IN_PROGRESS'])
  await leader.advance(100)
  return member.acknowledge(...acks)
}

it("a worker's locks outlast their leader, and those of Kafka's clients do not", async () => {
  const leader = await startPaged()
  await leader.append(4)
  const [own, other] = [leader.member('own'), leader.member('other')]
  await own.fetch({ ...worker, maxRecords: 2 })
  await other.fetch({ maxRecords: 2 })
  leader.elect(1)
  expect(await reclaim(leader, own, ack('accept', 0), ack('renew', 1))).toEqual([])
  expect((await other.fetch()).acquired).toEqual(['0:2-3#1'])
})

it('a lock that its worker never reclaims expires without costing an attempt', async () => {
  const leader = await startPaged()
  await leader.append(2)
  const own = leader.member('own')
  await own.fetch(worker)
  leader.elect(1)
  expect((await own.fetch(worker)).inherited).toEqual(['0-1'])
  await own.acknowledge(ack('accept', 1))
  const { acquired } = await leader.member('other').fetch({ maxWaitMs: 60_000 })
  expect(acquired).toEqual(['0:0-0#1'])
})

it('the sessions that a stopping broker closes cost no attempt', async () => {
  const leader = await startPaged()
  await leader.append(1)
  const member = leader.member('a')
  await member.fetch()
  leader.shares.onStopping()
  member.disconnect()
  await leader.advance(100)
  leader.elect(1)
  expect((await leader.member('b').fetch()).acquired).toEqual(['0:0-0#1'])
})

it('a release with a time costs no attempt, and one beyond the limit is a dead letter', async () => {
  const deadLetters = { topic: 'dlq.a', copiesRecord: true }
  const leader = await startPaged({ hasDeadLetterQueue: true, deadLetters, maxDelayMs: 60_000 })
  await leader.append(2)
  const member = leader.member('a')
  await member.fetch(worker)
  const nowMs = leader.clock.now()
  await member.acknowledge(
    { ...ack('release', 0), ...details(nowMs + 20_000) },
    { ...ack('release', 1), ...details(nowMs + 70_000) },
  )
  expect((await member.fetch({ maxWaitMs: 90_000 })).acquired).toEqual(['0:0-0#1'])
  expect(leader.clock.now()).toBeGreaterThanOrEqual(nowMs + 20_000)
  expect(leader.deadLetters).toEqual([1])
})

it("a queue's failed records wait for a dead-letter topic, with their errors", async () => {
  const leader = await startPaged({ hasDeadLetterQueue: true })
  await leader.append(1)
  const member = leader.member('a')
  await member.fetch(worker)
  await member.acknowledge({ ...ack('reject', 0), ...details(-1, 'x'.repeat(5_000)) })
  await leader.advance(20_000)
  const [range] = leader.store.states.get(0)?.snapshot?.ranges ?? []
  expect(range).toMatchObject({ deadLetterCause: 'rejected', error: 'x'.repeat(1_024) })
  leader.settings = { ...leader.settings, deadLetters: { topic: 'dlq.a', copiesRecord: true } }
  await leader.advance(6_000)
  expect(leader.deadLetters).toEqual([0])
})

it('a failed write is repeated with its pages', async () => {
  const leader = await startPaged()
  const member = leader.member('a')
  await member.fetch()
  const dueAtMs = leader.clock.now() + 60_000
  const header = (at: number) => ({ key: deliverAtHeader, value: Buffer.from(`${dueAtMs + at}`) })
  await leader.append(Array.from({ length: 300 }, (_, at) => ({ headers: [header(at)] })))
  leader.store.writeError = kafkaErrors.COORDINATOR_NOT_AVAILABLE
  await member.fetch()
  leader.store.writeError = undefined
  await leader.advance(61_000)
  leader.elect(1)
  expect((await member.fetch()).acquired).toEqual(['0:0-299#1'])
})

it('a paused group delivers nothing, but takes acknowledgements', async () => {
  const leader = await startPaged()
  await leader.append(2)
  const member = leader.member('a')
  await member.fetch({ maxRecords: 1 })
  leader.settings = { ...leader.settings, isPaused: true }
  expect(await member.fetch({ acks: [ack('accept', 0)] })).toMatchObject({
    acquired: [],
    errors: [],
  })
  leader.settings = { ...leader.settings, isPaused: false }
  expect((await member.fetch()).acquired).toEqual(['0:1-1#1'])
})

it.each([0.5, 40])('partitions share a rate of %s records per second', async (rate) => {
  const leader = await startPaged({ maxRecordsPerSecond: rate }, 2)
  for (const partition of [0, 1]) await leader.append(1_000, { partition })
  const member = leader.member('a')
  const startMs = leader.clock.now()
  const counts = [0, 0]
  while (leader.clock.now() < startMs + 20_000) {
    for (const range of (await member.fetch({ isRecordLimit: false })).acquired) {
      const [partition, first, last] = range.split(/\D/).map(Number) as [number, number, number]
      counts[partition]! += last - first + 1
    }
  }
  for (const count of counts) expect(count).toBeGreaterThanOrEqual(0.9 * 10 * rate)
  expect(counts[0]! + counts[1]!).toBeLessThanOrEqual(21 * rate + 1)
})

it('delayed records use none of the rate', async () => {
  const leader = await startPaged({ maxRecordsPerSecond: 2 }, 3)
  await leader.append(100)
  const member = leader.member('a')
  const startMs = leader.clock.now()
  const headers = [{ key: deliverAtHeader, value: Buffer.from(`${startMs + 1e6}`) }]
  let count = 0
  while (leader.clock.now() < startMs + 20_000) {
    for (const partition of [1, 2]) await leader.append([{ headers }], { partition })
    count += (await member.fetch({ maxWaitMs: 200 })).acquired.length
  }
  expect(count).toBeGreaterThanOrEqual(38)
})

it("a worker's late acknowledgement counts unless the job was delivered again", async () => {
  const leader = await startPaged()
  await leader.append(4)
  const [own, kafka, other] = [leader.member('own'), leader.member('k'), leader.member('other')]
  await own.fetch({ ...worker, maxRecords: 3 })
  await kafka.fetch()
  await leader.advance(31_000)
  expect((await other.fetch({ maxRecords: 1 })).acquired).toEqual(['0:0-0#2'])
  await other.acknowledge(ack('release', 0))
  expect(await own.acknowledge(ack('accept', 0, 1))).toEqual(['INVALID_RECORD_STATE'])
  expect(await own.acknowledge(ack('accept', 1), ack('renew', 2))).toEqual([])
  expect(await kafka.acknowledge(ack('accept', 3))).toEqual(['INVALID_RECORD_STATE'])
  expect((await other.fetch()).acquired).toEqual(['0:0-0#3', '0:3-3#2'])
  expect(await own.acknowledge({ ...ack('release', 2), ...details(0) })).toEqual([])
  expect((await other.fetch()).acquired).toEqual(['0:2-2#1'])
})
