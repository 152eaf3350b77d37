import { runSliced } from '@naru/async'
import { TimeSlicer } from '@naru/base'
import { zeroTopicId } from '@naru/model'
import { decodeProducerSnapshot } from '@naru/partition'
import { encodeBatch, readBatchHeader } from '@naru/records'
import { BrokerOperations } from '@naru/rpc/operations'
import { expect, it, vi } from 'vitest'
import { TestLog } from '../testing/test-log.ts'
import { PartitionState } from './partition-state.ts'
import {
  fetchProducerSnapshot,
  maxPartBytes,
  serveProducerSnapshots,
} from './producer-snapshots.ts'

const record = { key: null, value: null, headers: [], timestamp: 1n }
const header = readBatchHeader(encodeBatch([record], { producerEpoch: 0, baseSequence: 0 }))

function addProducers({ producers }: PartitionState, count: number): void {
  for (let id = 0n; id < count; id++) producers.append({ ...header, producerId: id })
}

it('a large snapshot is fetched in parts, unless the leader rebuilds it in between', async () => {
  const test = await TestLog.open()
  const { clock, log, state } = test
  await test.append('k', 1n)
  addProducers(state, maxPartBytes / 46)
  log.roll()
  const expected = Buffer.concat(await state.capture().encodeProducers())
  const peers = { callPeer: async () => undefined }
  const operations = new BrokerOperations({ nodeId: 1, clock, peers })
  let leader = { log, core: { leaderEpoch: 0 } }
  serveProducerSnapshots(operations, new TimeSlicer(clock), () => leader)
  const request = { topicId: zeroTopicId, partition: 0, leaderEpoch: 0, offset: 1n }
  const fetch = () => clock.drive(fetchProducerSnapshot(operations, 1, request))
  const call = operations.call.bind(operations)
  const calls = vi.spyOn(operations, 'call')
  expect((await fetch())?.producers.equals(expected)).toBe(true)
  expect(calls).toHaveBeenCalledTimes(2)

  calls.mockImplementationOnce(async (...args) => {
    const part = await call(...args)
    leader = { ...leader }
    return part
  })
  expect((await fetch()) === undefined).toBe(true)
})

it('a captured state is encoded in time slices, unaffected by the appends in between', async () => {
  const slicer = { shouldYield: () => true, yield: vi.fn(async () => {}) }
  const state = new PartitionState(slicer)
  addProducers(state, 5_000)
  const captured = state.capture()
  slicer.yield.mockImplementation(async () => addProducers(state, 5_001))
  const snapshot = await runSliced(
    decodeProducerSnapshot(Buffer.concat(await captured.encodeProducers())),
  )
  expect(Array.from(snapshot.entries, ({ batches }) => batches.length)).toEqual(
    Array(5_000).fill(1),
  )
  expect(slicer.yield).toHaveBeenCalledTimes(5)
})
