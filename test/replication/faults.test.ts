// Replication under controlled shutdown, an undersized ISR and disk loss.
import { connect } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { afterAll, beforeAll, beforeEach, expect, it, onTestFailed } from 'vitest'
import { AckRecorder, backgroundLoad } from '../support/ack-recorder.ts'
import { eventually } from '../support/eventually.ts'
import { waitForVote } from '../support/quorum-steps.ts'
import { auditRecords } from '../support/record-audit.ts'
import {
  createReplicated,
  divergentReplicas,
  leaderOf,
  waitForFullIsr,
} from '../support/replicated-topic.ts'
import { batch, produce } from '../support/requests.ts'
import { isExtended } from '../support/run-length.ts'
import { SteadySender } from '../support/steady-sender.ts'
import { TestCluster } from '../support/test-cluster.ts'

const produceVersion = 9

let cluster: TestCluster

beforeAll(async () => {
  cluster = await TestCluster.start()
})
beforeEach(() => onTestFailed(() => console.error(cluster.report)))
afterAll(() => cluster?.[Symbol.asyncDispose]())

it('transfers leadership during controlled shutdown', async () => {
  await createReplicated(cluster, 'steady', 3)
  await using sender = await SteadySender.start(cluster.bootstrap, 'steady')
  for (const broker of isExtended ? cluster.brokers : [await cluster.controller()]) {
    await sender.acknowledged.waitForMore(100)
    expect(await broker.stop()).toBe(0)
    await sender.acknowledged.waitForMore(50)
    await broker.start()
    await waitForFullIsr(cluster, 'steady')
  }
  await sender.stop()
  expect(sender.failed).toBe(0)
  expect(await sender.acknowledged.findLost(cluster.bootstrap)).toEqual([])
})

it('rebuilds a replica under load after its disk is lost', async () => {
  await createReplicated(cluster, 'load', 3)
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 20_000 })
  const recorder = new AckRecorder(client, { topic: 'load', partitions: 3, ...backgroundLoad })
  recorder.start()
  await recorder.until(500)
  const broker = cluster.broker(2)
  await broker.kill()
  broker.wipe()
  await recorder.until(recorder.acknowledged + 300)
  await broker.start()
  await waitForFullIsr(cluster, 'load')
  expect(broker.log).not.toContain('replica-offline')
  await recorder.until(recorder.acknowledged + 300)
  const sent = await recorder.stop()
  await waitForFullIsr(cluster, 'load')
  expect(await auditRecords(cluster.bootstrap, 'load', sent)).toEqual([])
  expect(await divergentReplicas(cluster, 'load')).toEqual([])
})

// Runs last, because it leaves the cluster without a quorum.
it('rejects acks=all but accepts acks=1 below min.insync.replicas', async () => {
  for (const broker of cluster.brokers) await waitForVote(cluster, broker)
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 20_000 })
  const configs = { 'min.insync.replicas': '3' }
  await client.admin.createTopic('few', { partitions: 1, replicas: 3, configs })
  const leader = await leaderOf(cluster, 'few')
  const errorOf = async (acks: number) => {
    const records = batch(['x'])
    const request = produce([{ topic: 'few', records }], { acks, timeoutMs: 1_000 })
    const response = await leader.request(apis.produce, produceVersion, request)
    return response?.responses[0]?.partitionResponses[0]?.errorCode
  }
  const waitForErrorCode = (code: number) =>
    eventually(`acks=all returns error code ${code}`, async () =>
      (await errorOf(-1)) === code ? true : undefined,
    )
  await waitForErrorCode(kafkaErrors.NONE.code)
  const [follower] = cluster.others(leader)
  await follower?.kill()
  await waitForErrorCode(kafkaErrors.NOT_ENOUGH_REPLICAS.code)
  expect(await errorOf(1)).toBe(kafkaErrors.NONE.code)
  await follower?.start()
  await waitForErrorCode(kafkaErrors.NONE.code)
  await Promise.all(cluster.others(leader).map((broker) => broker.kill()))
  // Without a quorum the ISR cannot shrink, so an acks=all write times out.
  expect(await errorOf(-1)).toBe(kafkaErrors.REQUEST_TIMED_OUT.code)
})
