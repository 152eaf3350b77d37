// A stream must end when its broker is cut off, so that the caller can turn to another broker.
import { TimeSlicer } from '@naru/base'
import { ForwardingClient } from '@naru/client/internal'
import { SimulatedClock } from '@naru/fakes'
import type { TailRequest } from '@naru/proto/v1'
import { expect, it, onTestFinished } from 'vitest'
import { StreamMember } from './stream-member.ts'
import { tail } from './tail.ts'

function isolatedBroker() {
  const clock = new SimulatedClock()
  const client = new ForwardingClient(
    { host: 'localhost', port: 9092 },
    {
      clock,
      transport: { connect: () => Promise.reject(new Error('no route to host')) },
      forwardedFor: { principal: 'User:alice', clientAddress: '127.0.0.1' },
    },
  )
  onTestFinished(() => client.destroy())
  /** Resolves without a result if the stream is still open after five minutes. */
  const endOf = (stream: Promise<unknown>) =>
    clock.drive(Promise.race([stream, clock.sleep(300_000)]))
  return { clock, client, endOf, signal: new AbortController().signal }
}

it('Tail repeats its cursor while a lookup is stuck, and then ends as unavailable', async () => {
  const { clock, client, endOf, signal } = isolatedBroker()
  const request: TailRequest = {
    topic: 't',
    partitions: [],
    cursor: 'id:1:0.0',
    limit: '0',
    untilEnd: false,
    continueAtGaps: false,
    isolationLevel: 'ISOLATION_LEVEL_UNSPECIFIED',
    recordFormat: 'RECORD_FORMAT_UNSPECIFIED',
    incrementalCursor: false,
  }
  const messages: unknown[] = []
  let dueMs = clock.monotonic() + 1_000
  await endOf(
    Array.fromAsync(
      tail({ client, clock, slicer: new TimeSlicer(clock) }, request, { signal }),
      (message) => {
        expect(clock.monotonic()).toBeLessThanOrEqual(dueMs)
        dueMs = clock.monotonic() + 3_000
        messages.push(message)
      },
    ),
  )
  expect(messages.pop()).toMatchObject({ name: 'BROKER_NOT_AVAILABLE' })
  expect(messages.length).toBeGreaterThan(1)
  for (const message of messages)
    expect(message).toEqual({ cursor: request.cursor, cursorUpdates: [] })
})

it('Consume ends when its broker cannot reach the coordinator', async () => {
  const { clock, client, endOf, signal } = isolatedBroker()
  const frames = { [Symbol.asyncIterator]: () => ({ next: () => new Promise(() => {}) }) }
  const member = new StreamMember(client, {
    clock,
    slicer: new TimeSlicer(clock),
    encoding: { isPacked: false, recordsField: 3 },
    onDropped: () => {},
    maxAdaptiveRecords: 2_000,
    stream: { frames, signal, send: async () => {} } as never,
    topics: { names: ['t'], check: () => undefined, isDeleted: () => false },
    consumer: { groupId: 'g' },
    expectsSuccessor: () => false,
    creditRecords: undefined,
    windowBytes: 8 << 20,
    queueBytes: 1 << 20,
  })
  await expect(endOf(member.run())).rejects.toMatchObject({
    kafka: { name: 'COORDINATOR_NOT_AVAILABLE' },
  })
})
