import { kafkaErrors } from '@naru/model'
import { describe, expect, it } from 'vitest'
import { ack, TestLeader, topicId } from '../testing/test-leader.ts'
import { outageReportMs } from './share-leader.ts'

describe('after an unclean election', () => {
  it('delivers the records of an earlier leader that the stored state never covered', async () => {
    const leader = await TestLeader.start()
    await leader.append(2)
    await leader.append(4)
    const epoch = leader.replica.epochOf(0n)
    // The leader of the next epoch lacked the second batch, and wrote other records from offset 2.
    const lineage = [
      { epoch, startOffset: 0n },
      { epoch: epoch + 1, startOffset: 2n },
    ]
    leader.store.states.set(0, { snapshot: { endOffset: 5n, ranges: [] }, lineage })
    await leader.electUncleanly(6n)
    expect((await leader.member('a').fetch()).acquired).toEqual(['0:2-5#1'])
  })

  it('delivers the records that replace those before an offset reset', async () => {
    const leader = await TestLeader.start()
    await leader.append(2)
    await leader.append(3)
    await leader.reset(5n)
    await leader.electUncleanly(2n)
    await leader.append(4)
    expect((await leader.member('a').fetch()).acquired).toEqual(['0:2-5#1'])
  })
})

it('rejects an offset reset beyond the end of the log', async () => {
  const leader = await TestLeader.start()
  await leader.append(2)
  expect(await leader.reset(3n)).toMatchObject({
    name: 'OFFSET_OUT_OF_RANGE',
    message: 'StartOffset must be <= the log end offset 2, got 3',
  })
  expect(await leader.reset(2n)).toBeUndefined()
})

it.each(['loadError', 'writeError'] as const)('reports a long outage with a %s', async (fault) => {
  const leader = await TestLeader.start()
  const member = leader.member('a')
  await leader.append(1)
  leader.store[fault] = kafkaErrors.COORDINATOR_NOT_AVAILABLE
  expect(await member.fetch()).toMatchObject({ acquired: [], errors: [] })
  expect(leader.shares.unavailableCount).toBe(1)
  await leader.advance(outageReportMs)
  expect((await member.fetch()).errors).toEqual(['KAFKA_STORAGE_ERROR'])
  leader.store[fault] = undefined
  await leader.advance(1_000)
  expect(await member.fetch()).toMatchObject({ acquired: ['0:0-0#1'], errors: [] })
  expect(leader.shares.unavailableCount).toBe(0)
})

it('resumes dead letters without a session, and then unloads', async () => {
  const deadLetters = { topic: 'dlq.orders', copiesRecord: false }
  const leader = await TestLeader.start({ hasDeadLetterQueue: true, deadLetters })
  const member = leader.member('a')
  await leader.append(1)
  leader.deadLetterError = kafkaErrors.NOT_ENOUGH_REPLICAS
  await member.fetch()
  await member.close(ack('reject', 0))
  leader.elect(1)
  await leader.advance(1_000)
  leader.deadLetterError = undefined
  leader.shares.resume({ groupId: 'workers', principal: 'User:alice', topicId, partition: 0 })
  await leader.advance(70_000)
  expect(leader.deadLetters).toEqual([0])
  expect([...leader.shares.statuses()]).toEqual([])
})

it('keeps an unknown partition in its session, and serves it once it exists', async () => {
  const leader = await TestLeader.start({}, 2)
  const member = leader.member('a')
  await leader.append(1, { partition: 1 })
  const hidden = leader.replicas.splice(1)
  const partitions = [{ topicId, partition: 1, acknowledgements: [] }]
  const { errors } = await member.fetch({ overrides: { partitions } })
  expect(errors).toEqual(['UNKNOWN_TOPIC_OR_PARTITION'])
  leader.replicas.push(...hidden)
  expect((await member.fetch({ overrides: { partitions: [] } })).acquired).toEqual(['1:0-0#1'])
})
