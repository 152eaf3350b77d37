import { kafkaErrors, maxBatchBytes } from '@naru/model'
import { apis } from '@naru/protocol'
import { encodeBatch } from '@naru/records'
import { expect, it } from 'vitest'
import { requireResponse } from '../support/broker-driver.ts'
import {
  createReplicated,
  divergentReplicas,
  leaderOf,
  waitForFullIsr,
} from '../support/replicated-topic.ts'
import { startCluster } from '../support/reported-cluster.ts'
import { produce, record } from '../support/requests.ts'
import { WireClient } from '../support/wire-client.ts'

const timeoutMs = 60_000
const settings = {
  'message.max.bytes': String(2 * maxBatchBytes),
  'socket.request.max.bytes': String(2 * maxBatchBytes),
  // Copying such a batch takes seconds on a busy machine.
  'broker.session.timeout.ms': '30000',
  'replica.lag.time.max.ms': '60000',
  'controller.quorum.election.timeout.ms': '3000',
}

it('the largest accepted batch is replicated and survives a crash of all brokers', async () => {
  await using cluster = await startCluster({ settings })
  await createReplicated(cluster, 'large', 1)
  const send = async (valueBytes: number) => {
    const leader = await leaderOf(cluster, 'large')
    await using client = new WireClient(leader.bootstrap, { requestTimeoutMs: timeoutMs })
    const records = encodeBatch([record(null, { value: Buffer.alloc(valueBytes) })])
    const request = produce([{ topic: 'large', records }], { acks: -1, timeoutMs })
    return requireResponse(await client.request(apis.produce, 9, request)).responses[0]
      ?.partitionResponses[0]
  }
  expect(await send(maxBatchBytes)).toMatchObject({ errorCode: kafkaErrors.MESSAGE_TOO_LARGE.code })
  expect(await send(maxBatchBytes - 100)).toMatchObject({ errorCode: 0, baseOffset: 0n })
  await Promise.all(cluster.brokers.map((broker) => broker.kill()))
  await cluster.startAll()
  await waitForFullIsr(cluster, 'large')
  expect(await send(1)).toMatchObject({ errorCode: 0, baseOffset: 1n })
  expect(await divergentReplicas(cluster, 'large')).toEqual([])
})
