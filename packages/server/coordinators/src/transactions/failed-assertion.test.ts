import { AssertionError } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import {
  type ProducerIdAndEpoch,
  type Transaction,
  TransactionCoordinator,
  transactionRecordCodec,
} from '@naru/transaction-coordinator'
import { expect, it, vi } from 'vitest'
import { MemoryPartition } from '../testing/memory-partition.ts'

const settings = {
  maxTimeoutMs: 60_000,
  idExpirationMs: 1_000_000,
  idExpirationCheckMs: 1_000_000,
  maxImplicitAddWaitMs: 100,
  maxStateBytes: 4_000,
  sharePercent: 50,
}

it('a failed assertion unloads the transaction coordinator before its pending commit is written', async () => {
  const clock = new SimulatedClock()
  const log = new MemoryPartition(clock)
  log.autoCommit = true
  const [append, writeMarkers, onFailed] = [vi.spyOn(log, 'append'), vi.fn(), vi.fn()]
  const runtime = log.lead({
    core: new TransactionCoordinator(settings, {
      allocateProducerId: () => 7n,
      firstProducerId: () => 0n,
      usedBytes: () => 0,
      onLimitReached: () => {},
      writeMarkers,
    }),
    codec: transactionRecordCodec,
    onFailed,
  })
  const producer = { transactionalId: 't', producerId: 7n, producerEpoch: 0, transactionVersion: 2 }
  const partitions = [{ topic: 'orders', partition: 0 }]
  const ongoing = await clock.drive(
    runtime.execute<Transaction>('t', (core, respond, time) => {
      core.initProducer({ ...producer, timeoutMs: 1_000 }, () => {}, time)
      core.addPartitions({ ...producer, partitions }, () => {}, time)
      core.describe('t', respond)
    }),
  )
  append.mockClear()

  const commit = runtime.execute<ProducerIdAndEpoch>('t', (core, respond, time) =>
    core.endTransaction({ ...producer, isCommit: true }, respond, time),
  )
  const broken = runtime.execute('t', (core, _, time) =>
    core.onMarkersWritten(ongoing as Transaction, time),
  )
  expect(await broken).toBe(kafkaErrors.UNKNOWN_SERVER_ERROR)
  expect(await commit).toBe(kafkaErrors.NOT_COORDINATOR)
  await clock.drive(clock.sleep(10_000))
  expect(onFailed.mock.calls).toEqual([
    [new AssertionError('Markers of t were written in state Ongoing'), 'running'],
  ])
  expect(append).not.toHaveBeenCalled()
  expect(writeMarkers).not.toHaveBeenCalled()
})
