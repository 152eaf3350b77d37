// A leader that resumes after a pause does not know that it was replaced. Writes continue on the
// new leader, and the stale leader must not acknowledge any. Timings are printed, never asserted.
import { connect } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { afterAll, beforeAll, beforeEach, expect, it, onTestFailed } from 'vitest'
import { AckRecorder, backgroundLoad } from '../support/ack-recorder.ts'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { auditRecords } from '../support/record-audit.ts'
import * as topics from '../support/replicated-topic.ts'
import { batch, produce } from '../support/requests.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { WireClient } from '../support/wire-client.ts'

const pausedMs = 5_000
const partitions = 3
const version = 9

let cluster: TestCluster

beforeAll(async () => {
  cluster = await TestCluster.start()
})
beforeEach(() => onTestFailed(() => console.error(cluster.report)))
afterAll(() => cluster?.[Symbol.asyncDispose]())

function produceRequest(topic: string, partition: number, value: string) {
  return produce([{ topic, partition, records: batch([value]) }])
}

/** Finds a partition led by the controller, or one led by another broker. */
async function findPartition(topic: string, byController: boolean) {
  const controller = await cluster.controller()
  for (let partition = 0; partition < partitions; partition++) {
    const leader = await topics.leaderOf(cluster, topic, partition)
    if ((leader === controller) === byController) return { leader, partition }
  }
  throw new Error('Expected several leaders, but one broker leads all partitions')
}

/** The time in milliseconds until a new leader acknowledges a write to the partition. */
async function measureFailover(topic: string, partition: number): Promise<number> {
  const startMs = performance.now()
  await eventually('a write is acknowledged', async () => {
    const newLeader: ClusterBroker = await topics.leaderOf(cluster, topic, partition)
    const response = await newLeader.request(
      apis.produce,
      version,
      produceRequest(topic, partition, 'next'),
    )
    return response?.responses[0]?.partitionResponses[0]?.errorCode === 0 || undefined
  })
  return performance.now() - startMs
}

// The controller comes first, while every broker is certain to lead a partition.
it.each([
  ['a leader that is the controller', true],
  ['a leader', false],
])('fails over when %s is paused, and rejects its stale writes', async (role, byController) => {
  const contested = `contested-${byController}`
  const load = `load-${byController}`
  for (const topic of [contested, load]) {
    await topics.createReplicated(cluster, topic, partitions)
    await topics.waitForFullIsr(cluster, topic)
  }
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 20_000 })
  const recorder = new AckRecorder(client, { topic: load, partitions, ...backgroundLoad })
  recorder.start()
  await recorder.until(300)
  const { leader, partition } = await findPartition(contested, byController)
  await using staleClient = new WireClient(leader.bootstrap)

  const pausedAtMs = performance.now()
  await leader.pause()
  // This request waits in the socket buffer of the stale leader.
  await staleClient.send(apis.produce, version, produceRequest(contested, partition, 'late'))
  const ms = await measureFailover(contested, partition)
  console.log(`${role} was paused: next write after ${Math.round(ms)} ms`)
  await eventually(
    'the pause has elapsed',
    () => performance.now() > pausedAtMs + pausedMs || undefined,
  )
  await leader.resume()

  const response = await staleClient.receive(apis.produce, version)
  if (typeof response === 'string')
    throw new Error(`The connection to the old leader was ${response}`)
  const code = response.responses[0]?.partitionResponses[0]?.errorCode
  expect(code).toBe(kafkaErrors.NOT_LEADER_OR_FOLLOWER.code)
  await recorder.until(recorder.acknowledged + 300)
  const sent = await recorder.stop()
  for (const topic of [contested, load]) await topics.waitForFullIsr(cluster, topic)
  const stored: string[] = []
  const options = { from: 'earliest', partitions: [partition], untilEnd: true } as const
  for await (const { value } of client.consume(contested, options)) stored.push(String(value))
  expect(new Set(stored)).toEqual(new Set(['next']))
  expect(await auditRecords(cluster.bootstrap, load, sent)).toEqual([])
  expect(await topics.divergentReplicas(cluster, load)).toEqual([])
})
