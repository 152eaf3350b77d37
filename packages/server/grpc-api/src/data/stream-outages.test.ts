// A stream must end when its broker is cut off, so that the caller can turn to another broker.
import { ForwardingClient } from '@naru/client/internal'
import { SimulatedClock } from '@naru/fakes'
import type { MetadataImage } from '@naru/metadata'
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

it('Tail ends when its broker cannot reach the leaders', async () => {
  const { client, endOf, signal } = isolatedBroker()
  client.offsets = async () => new Map([[0, 0n]])
  const image = { topics: new Map([['t', { name: 't', partitions: [{}] }]]) }
  const request = {
    topic: 't',
    partitions: [],
    nextOffsets: {},
    limit: '0',
    untilEnd: false,
    isolationLevel: 'ISOLATION_LEVEL_UNSPECIFIED',
  }
  const frames = tail(
    { client, image: image as unknown as MetadataImage },
    request as unknown as TailRequest,
    { signal, fetchMaxBytes: 1 << 20, budget: undefined as never },
  )
  await expect(endOf(Array.fromAsync(frames))).rejects.toMatchObject({ code: 'NARU_UNREACHABLE' })
})

it('Consume ends when its broker cannot reach the coordinator', async () => {
  const { clock, client, endOf, signal } = isolatedBroker()
  const frames = { [Symbol.asyncIterator]: () => ({ next: () => new Promise(() => {}) }) }
  const member = new StreamMember(client, {
    clock,
    stream: { frames, signal, send: async () => {} } as never,
    topics: ['t'],
    consumer: { groupId: 'g' },
    host: { expectsSuccessor: () => false, isNewPartition: () => false },
    creditRecords: undefined,
    queueBytes: 1 << 20,
  })
  await expect(endOf(member.run())).rejects.toMatchObject({
    kafka: { name: 'COORDINATOR_NOT_AVAILABLE' },
  })
})
