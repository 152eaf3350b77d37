// Response buffers are pooled. A buffer must not be reused while a slow client is still reading it.
import { once } from 'node:events'
import net from 'node:net'
import { ByteReader, ByteWriter, FrameSplitter } from '@naru/base'
import { apis, writeRequestHeader } from '@naru/protocol'
import { batchesOf, isCrcValid, readBatchHeader } from '@naru/records'
import { expect, it } from 'vitest'
import { requireResponse } from '../support/broker-driver.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { batch, create, fetch, newTopic, produce } from '../support/requests.ts'
import { WireClient } from '../support/wire-client.ts'

const topic = 'memory'
const fetchVersion = 11
const batchCount = 200
const batchBytes = 100_000
/** Enough responses to overflow the socket buffers of a client that does not read. */
const slowFetches = 40

/** Each batch has one record, and each response about ten batches. */
function fetchFrom(offset: number): ReturnType<typeof fetch> {
  return fetch([{ topic, fetchOffset: BigInt(offset) }], { sessionEpoch: -1 })
}

function fetchFrame(correlationId: number, offset: number): Buffer {
  const writer = new ByteWriter(256)
  writer.int32(0)
  const header = { apiVersion: fetchVersion, correlationId, clientId: 'slow' }
  writeRequestHeader(writer, apis.fetch, header)
  apis.fetch.encodeRequest(writer, fetchVersion, fetchFrom(offset))
  const bytes = Buffer.concat(writer.finishChunks())
  bytes.writeInt32BE(bytes.length - 4)
  return bytes
}

/** Asserts that the response has consecutive, valid batches starting at `offset`. */
function expectValidBatches(
  response: ReturnType<typeof apis.fetch.decodeResponse>,
  offset: number,
): void {
  const records = response.responses[0]?.partitions[0]?.records ?? Buffer.alloc(0)
  expect(records.length).toBeGreaterThan(batchBytes)
  let next = BigInt(offset)
  for (const bytes of batchesOf(records)) {
    expect(readBatchHeader(bytes).baseOffset).toBe(next++)
    expect(isCrcValid(bytes, 0, bytes.length)).toBe(true)
  }
}

it('a slow reader receives intact responses while other clients fetch', async () => {
  await using broker = await BrokerProcess.start()
  await using client = new WireClient(broker.bootstrap)
  requireResponse(await client.request(apis.createTopics, 5, create([newTopic(topic)])))
  for (let id = 0; id < batchCount; id++) {
    const records = batch([`${id} `.padEnd(batchBytes, `${id}`)])
    requireResponse(await client.request(apis.produce, 7, produce([{ topic, records }])))
  }
  const offsetOf = (index: number) => (index * 37) % (batchCount - 20)
  const slow = net.connect({ host: '127.0.0.1', port: broker.port }).pause()
  await once(slow, 'connect')
  for (let index = 0; index < slowFetches; index++) slow.write(fetchFrame(index, offsetOf(index)))
  for (let index = 0; index < 100; index++) {
    const offset = offsetOf(index + 1)
    expectValidBatches(
      requireResponse(await client.request(apis.fetch, fetchVersion, fetchFrom(offset))),
      offset,
    )
  }
  const splitter = new FrameSplitter(64 << 20)
  let received = 0
  for await (const chunk of slow) {
    for (const frame of splitter.push(chunk)) {
      const reader = new ByteReader(frame, 4)
      expectValidBatches(apis.fetch.decodeResponse(reader, fetchVersion), offsetOf(received++))
    }
    if (received === slowFetches) break
  }
  expect(received).toBe(slowFetches)
})
