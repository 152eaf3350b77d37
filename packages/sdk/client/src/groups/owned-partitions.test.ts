// Tests offset commits and revocation against a fake coordinator.

import { SimulatedClock } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { type Api, apis, type RequestOf } from '@naru/protocol'
import { beforeEach, expect, it } from 'vitest'
import type { Cluster } from '../cluster.ts'
import { brokerError } from '../errors.ts'
import type { CoordinatorClient } from './coordinator-client.ts'
import { type InFlightRecords, OwnedPartitions } from './owned-partitions.ts'

const target = { topic: 't', partition: 0 }
const maxPollIntervalMs = 1_000

let clock: SimulatedClock
let committed: bigint[]
/** Error codes for the next commits. */
let errorCodes: number[]
let callbacks: string[]
let owned: OwnedPartitions

beforeEach(async () => {
  clock = new SimulatedClock()
  committed = []
  errorCodes = []
  callbacks = []
  const connection = {
    request: async (api: Api<unknown, unknown>, request: RequestOf<typeof apis.offsetCommit>) => {
      if (api.name === apis.offsetFetch.name)
        return { errorCode: 0, groups: [offsetFetchResponse()] }
      const errorCode = errorCodes.shift() ?? 0
      const [topic] = request.topics
      if (errorCode === 0) committed.push(topic?.partitions[0]?.committedOffset ?? -1n)
      return { topics: [{ name: 't', partitions: [{ partitionIndex: 0, errorCode }] }] }
    },
  }
  const coordinator = {
    withRetries: (attempt: (connection: unknown) => unknown) => attempt(connection),
  }
  const options = {
    groupId: 'g',
    autoOffsetReset: 'earliest',
    enableAutoCommit: true,
    maxPollIntervalMs,
  } as const
  const recordCallback = (name: string) => () => void callbacks.push(`${name} ${committed}`)
  owned = new OwnedPartitions(
    { clock } as unknown as Cluster,
    {
      ...options,
      autoCommitIntervalMs: 100,
      onRevoked: recordCallback('revoked'),
      onLost: recordCallback('lost'),
    },
    {
      coordinator: coordinator as unknown as CoordinatorClient,
      groupMetadata: () => ({
        groupId: 'g',
        memberId: 'm',
        generationId: 1,
        groupInstanceId: null,
      }),
    },
  )
  await owned.add([target])
})

function offsetFetchResponse() {
  const partitions = [{ partitionIndex: 0, committedOffset: 5n, metadata: '', errorCode: 0 }]
  return { errorCode: 0, topics: [{ name: 't', partitions }] }
}

async function beginRecord(offset: bigint): Promise<InFlightRecords> {
  const [cursor] = await owned.fetchable()
  return owned.begin(cursor!, offset) as InFlightRecords
}

const advance = (ms: number) => clock.drive(clock.sleep(ms))

it('starts at the committed offset and commits each processed offset once', async () => {
  expect((await owned.fetchable())[0]?.offset).toBe(5n)
  owned.end(await beginRecord(5n))
  await advance(350)
  expect(committed).toEqual([6n])
})

it('commits up to the first record that is still being processed', async () => {
  const [first, second, third] = [
    await beginRecord(5n),
    await beginRecord(6n),
    await beginRecord(7n),
  ]
  owned.end(second as InFlightRecords)
  await advance(150)
  expect(committed).toEqual([])
  owned.end(first as InFlightRecords)
  await advance(100)
  expect(committed).toEqual([7n])
  owned.end(third as InFlightRecords)
  await advance(100)
  expect(committed).toEqual([7n, 8n])
})

it('never commits a lower offset except after a seek', async () => {
  const [cursor] = await owned.fetchable()
  await owned.commitUpTo(cursor!, 9n)
  owned.end(await beginRecord(5n))
  await owned.commit()
  expect(committed).toEqual([9n])
  await owned.seek(target, 2n)
  await owned.commit()
  expect(committed).toEqual([9n, 2n])
})

it('revocation waits for the in-flight record, calls onRevoked, then commits', async () => {
  const record = await beginRecord(5n)
  const revocation = owned.revoke([target])
  await advance(50)
  expect(callbacks).toEqual([])
  expect(owned.begin(record.cursor, 6n)).toBeUndefined()
  owned.end(record)
  await revocation
  expect(callbacks).toEqual(['revoked '])
  expect([committed, owned.partitions]).toEqual([[6n], []])
})

it('loses a partition without committing when processing times out', async () => {
  const record = await beginRecord(5n)
  await advance(900)
  await clock.drive(owned.revoke([target]))
  expect(clock.monotonic()).toBeGreaterThanOrEqual(maxPollIntervalMs)
  expect([callbacks, owned.partitions, owned.isStalled]).toEqual([['lost '], [], true])
  owned.end(record)
  expect(owned.isStalled).toBe(false)
  await expect(owned.commitUpTo(record.cursor, 6n)).rejects.toThrow('another member')
})

it('abandons an in-flight batch after a seek or partition loss', async () => {
  const [cursor] = await owned.fetchable()
  const batch = owned.begin(cursor!, 5n, 9n) as InFlightRecords
  expect(await owned.seek(target, 2n)).toBe(2n)
  await batch.ended.promise
  const [newCursor] = await owned.fetchable()
  owned.begin(newCursor!, 2n, 5n)
  await advance(maxPollIntervalMs)
  expect(owned.isStalled).toBe(true)
  await owned.lose()
  expect(owned.isStalled).toBe(false)
  await owned.idle()
})

it('ignores ILLEGAL_GENERATION from an auto-commit', async () => {
  owned.end(await beginRecord(5n))
  errorCodes = [kafkaErrors.ILLEGAL_GENERATION.code]
  await advance(150)
  expect(committed).toEqual([])
  await expect(owned.fetchable()).resolves.toHaveLength(1)
})

it('fails when a commit is not authorized', async () => {
  owned.end(await beginRecord(5n))
  errorCodes = [kafkaErrors.GROUP_AUTHORIZATION_FAILED.code]
  await advance(150)
  const expected = brokerError(kafkaErrors.GROUP_AUTHORIZATION_FAILED, 'commit', {})
  await expect(owned.fetchable()).rejects.toMatchObject({ kafka: expected.kafka })
})
