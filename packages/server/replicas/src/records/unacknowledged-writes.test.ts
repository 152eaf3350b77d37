// With acks=0, the only backpressure is the connection's limit on in-flight requests.

import { SimulatedClock } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { encodeBatch } from '@naru/records'
import { expect, it } from 'vitest'
import { assignment, startReplica } from '../testing/single-replica.ts'
import { appendInOrder, clientOrigin, type ProduceResult } from './append.ts'

it('an acks=0 produce completes when the leader has written it, regardless of its timeout', async () => {
  const clock = new SimulatedClock()
  const { replica } = await clock.drive(startReplica(clock, { ...assignment, leader: 1 }))
  const bytes = encodeBatch([{ key: null, value: Buffer.from('a'), headers: [], timestamp: 0n }])
  const { promise, resolve } = Promise.withResolvers<ProduceResult & { written: bigint }>()
  appendInOrder(
    replica,
    { bytes, origin: clientOrigin, produceVersion: 9, acks: 0, timeoutMs: 0 },
    (result) => resolve({ ...result, written: replica.log.confirmedOffset }),
  )
  expect(await clock.drive(promise)).toMatchObject({ error: kafkaErrors.NONE, written: 1n })
})

it('a write that times out retains its memory until it is written', async () => {
  const clock = new SimulatedClock()
  const { replica } = await clock.drive(startReplica(clock, { ...assignment, leader: 1 }))
  const bytes = encodeBatch([{ key: null, value: Buffer.from('a'), headers: [], timestamp: 0n }])
  const released = Promise.withResolvers<bigint>()
  const retain = () => () => released.resolve(replica.log.confirmedOffset)
  const responses: unknown[] = []
  appendInOrder(
    replica,
    { bytes, origin: clientOrigin, produceVersion: 9, acks: 1, timeoutMs: 0, retain },
    ({ error }) => responses.push([error, replica.log.confirmedOffset]),
  )
  expect(await clock.drive(released.promise)).toBe(1n)
  expect(responses).toEqual([[kafkaErrors.REQUEST_TIMED_OUT, 0n]])
})
