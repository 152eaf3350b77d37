import { SeededRandom, SimulatedClock } from '@naru/fakes'
import { kafkaErrors, zeroTopicId } from '@naru/model'
import type { RequestContext } from '@naru/pipeline'
import { expect, it, vi } from 'vitest'
import { LocalAdmin, type LocalAdminPorts } from './local-admin.ts'

const topic = { name: 'a', partitions: 1, replicationFactor: 3, assignments: [], configs: [] }
const created = { topicId: zeroTopicId, partitions: 1, replicationFactor: 3 }

function setUp(gate: Partial<LocalAdminPorts['gate']> = { isOpen: true }) {
  const clock = new SimulatedClock()
  const create = vi.fn<LocalAdminPorts['topics']['create']>(async () => created)
  const ports = { clock, random: new SeededRandom(1), localMetadata: {}, gate, topics: { create } }
  const call = new AbortController()
  const admin = new LocalAdmin(ports as unknown as LocalAdminPorts, {
    caller: { context: {} as RequestContext },
    signal: call.signal,
  })
  return { clock, create, call, createTopic: () => admin.createTopic(topic, false) }
}

it.each([
  ['applies it afterwards', false, 1],
  ['drops it if the call has ended', true, 0],
])('holds a change until the broker has joined, and %s', async (_, isCancelled, submissions) => {
  const joined = Promise.withResolvers<void>()
  const { clock, create, call, createTopic } = setUp({ isOpen: false, wait: () => joined.promise })
  const result = createTopic()
  await clock.drive(clock.sleep(1_000))
  expect(create).not.toHaveBeenCalled()
  if (isCancelled) call.abort()
  joined.resolve()
  await result
  expect(create).toHaveBeenCalledTimes(submissions)
})

it('retries a creation while too few brokers are registered, but not forever', async () => {
  const { clock, create, createTopic } = setUp()
  create.mockResolvedValueOnce(kafkaErrors.REPLICA_NOT_AVAILABLE)
  expect(await clock.drive(createTopic())).toEqual(created)
  create.mockResolvedValue(kafkaErrors.REPLICA_NOT_AVAILABLE)
  expect(await clock.drive(createTopic())).toMatchObject({ name: 'REPLICA_NOT_AVAILABLE' })
})

it('does not retry a creation whose outcome is unknown', async () => {
  const { clock, create, createTopic } = setUp()
  create.mockResolvedValueOnce(kafkaErrors.REQUEST_TIMED_OUT)
  expect(await clock.drive(createTopic())).toMatchObject({ name: 'REQUEST_TIMED_OUT' })
  expect(create).toHaveBeenCalledOnce()
})
