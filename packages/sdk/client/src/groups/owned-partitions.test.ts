// Tests offset commits and revocation against a fake coordinator.

import { SimulatedClock } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { type Api, apis, type RequestOf } from '@naru/protocol'
import { beforeEach, expect, it } from 'vitest'
import type { Cluster } from '../cluster.ts'
import { brokerError } from '../errors.ts'
import { CoordinatorClient } from './coordinator-client.ts'
import { resolveGroupSettings } from './group-member.ts'
import { type Delivery, OwnedPartitions } from './owned-partitions.ts'

const target = { topic: 't', partition: 0 }
const maxPollIntervalMs = 1_000

let clock: SimulatedClock
let committed: bigint[]
/** Error codes for the next commits. */
let errorCodes: number[]
let generationId: number
let callbacks: string[]
let owned: OwnedPartitions

beforeEach(async () => {
  clock = new SimulatedClock()
  committed = []
  errorCodes = []
  callbacks = []
  generationId = 1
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
  const cluster: Cluster = {
    clock,
    dedicatedConnections() {},
    withSignal: () => cluster,
    report: (task: string) => callbacks.push(task),
    retry: (attempt: () => unknown) => attempt(),
    metadata: async () => ({ topics: [] }),
    coordinatorOf: async () => 1,
    broker: async () => connection,
  } as unknown as Cluster
  const options = resolveGroupSettings('t', { groupId: 'g', maxPollIntervalMs })
  const recordCallback = (name: string) => () => void callbacks.push(`${name} ${committed}`)
  owned = new OwnedPartitions(
    cluster,
    {
      ...options,
      autoCommitIntervalMs: 100,
      onRevoked: recordCallback('revoked'),
      onLost: recordCallback('lost'),
    },
    {
      coordinator: new CoordinatorClient(cluster, 'g'),
      runCallback: async (callback) => void (await callback()),
      groupMetadata: () => ({
        groupId: 'g',
        memberId: 'm',
        generationId,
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

const currentCursor = () => owned.assignment.require(target)

function beginRecord(offset: bigint): Delivery {
  const delivery = owned.begin(currentCursor()) as Delivery
  delivery.cursor.offset = offset + 1n
  return delivery
}

function beginBatch(size: bigint): Delivery {
  const queued = owned.enqueue(currentCursor())
  queued.cursor.offset += size
  const batch = owned.beginBatch(queued)
  owned.end(queued)
  return batch
}

const advance = (ms: number) => clock.drive(clock.sleep(ms))

it('starts at the committed offset and commits each processed offset once', async () => {
  expect(currentCursor().offset).toBe(5n)
  owned.end(beginRecord(5n))
  await advance(350)
  expect(committed).toEqual([6n])
})

it('commits up to the first record that is still being processed', async () => {
  const [first, second, third] = [beginRecord(5n), beginRecord(6n), beginRecord(7n)]
  owned.end(second as Delivery)
  await advance(150)
  expect(committed).toEqual([])
  owned.end(first as Delivery)
  await advance(100)
  expect(committed).toEqual([7n])
  owned.end(third as Delivery)
  await advance(100)
  expect(committed).toEqual([7n, 8n])
})

it('never commits a lower offset except after a seek', async () => {
  await owned.commitUpTo(currentCursor(), 9n)
  owned.end(beginRecord(5n))
  await owned.commit()
  expect(committed).toEqual([9n])
  await owned.assignment.seek(target, 2n)
  await owned.commit()
  expect(committed).toEqual([9n, 2n])
})

it('commits explicit offsets that are lower, and rejects those of other partitions', async () => {
  await owned.commitOffsets([{ ...target, offset: 2n }])
  const offsets = [0, 1].map((partition) => ({ topic: 't', partition, offset: 7n }))
  await expect(owned.commitOffsets(offsets)).rejects.toThrow('t:1@7: the partition is not assigned')
  expect(committed).toEqual([2n])
})

it('revocation waits for the in-flight record, calls onRevoked, then commits', async () => {
  const record = beginRecord(5n)
  const revocation = owned.revoke([target])
  await advance(50)
  expect(callbacks).toEqual([])
  expect(owned.begin(record.cursor)).toBeUndefined()
  owned.end(record)
  await revocation
  expect(callbacks).toEqual(['revoked '])
  expect([committed, owned.partitions]).toEqual([[6n], []])
})

it('loses a partition without committing when processing times out', async () => {
  const record = beginRecord(5n)
  await advance(900)
  await clock.drive(owned.revoke([target]))
  expect(clock.monotonic()).toBeGreaterThanOrEqual(maxPollIntervalMs)
  expect([callbacks, owned.partitions, owned.isStalled]).toEqual([['lost '], [], true])
  owned.end(record)
  expect(owned.isStalled).toBe(false)
  await expect(owned.commitUpTo(record.cursor, 6n)).rejects.toThrow('another member')
})

it('abandons an in-flight batch after a seek or partition loss', async () => {
  beginBatch(10n)
  expect(await owned.assignment.seek(target, 2n)).toBe(2n)
  await owned.idle()
  beginBatch(10n)
  await advance(maxPollIntervalMs)
  expect(owned.isStalled).toBe(true)
  await owned.lose()
  expect(owned.isStalled).toBe(false)
  await owned.idle()
})

it('does not time out while the application works through queued batches', async () => {
  for (const batch of [beginBatch(2n), beginBatch(2n), beginBatch(2n)]) {
    for (const step of [
      () => owned.advance(batch, batch.offset + 1n, -1),
      () => owned.end(batch),
    ]) {
      await advance(maxPollIntervalMs - 1)
      expect(owned.isStalled).toBe(false)
      step()
    }
  }
})

it('times out on a forgotten batch although later ones are processed', async () => {
  beginBatch(1n)
  await advance(maxPollIntervalMs)
  owned.end(beginBatch(1n))
  expect(owned.isStalled).toBe(true)
})

it('times the batch of a paused partition from its resumption', async () => {
  beginBatch(1n)
  owned.setPaused([target], true)
  await advance(2 * maxPollIntervalMs)
  expect(owned.isStalled).toBe(false)
  owned.setPaused([target], false)
  await advance(maxPollIntervalMs - 1)
  owned.setPaused([target], false)
  expect(owned.isStalled).toBe(false)
  await advance(1)
  expect(owned.isStalled).toBe(true)
})

it('reports ILLEGAL_GENERATION from an auto-commit, and carries on', async () => {
  owned.end(beginRecord(5n))
  errorCodes = [kafkaErrors.ILLEGAL_GENERATION.code]
  await advance(150)
  expect(committed).toEqual([])
  expect([owned.failed.aborted, owned.partitions]).toEqual([false, [target]])
  expect(callbacks).toEqual(['auto-commit'])
})

it('fails when a commit is not authorized', async () => {
  owned.end(beginRecord(5n))
  errorCodes = [kafkaErrors.GROUP_AUTHORIZATION_FAILED.code]
  await advance(150)
  const expected = brokerError(kafkaErrors.GROUP_AUTHORIZATION_FAILED, 'commit', {})
  expect(owned.failed.reason).toMatchObject({ kafka: expected.kafka })
})

it('reports the old generation from a loss until the next delivery', async () => {
  generationId = 2
  expect(owned.groupMetadata.generationId).toBe(2)
  await owned.lose()
  generationId = 4
  await owned.add([target])
  expect(owned.groupMetadata.generationId).toBe(2)
  beginRecord(5n)
  expect(owned.groupMetadata.generationId).toBe(4)
})
