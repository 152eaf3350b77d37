// Kills leaders under load. Producers must resume, and every acknowledged record must be stored
// exactly once and in order. Timings are printed, never asserted.

import { connect } from '@naru/client'
import { expect, it } from 'vitest'
import { AckRecorder, backgroundLoad } from '../support/ack-recorder.ts'
import type { Acknowledgements } from '../support/acknowledgements.ts'
import { histogram } from '../support/creation-audit.ts'
import { JavaSender } from '../support/java-sender.ts'
import { hasJavaTools } from '../support/java-tools.ts'
import { auditRecords } from '../support/record-audit.ts'
import {
  createReplicated,
  divergentReplicas,
  leaderOf,
  waitForFullIsr,
} from '../support/replicated-topic.ts'
import { startCluster } from '../support/reported-cluster.ts'
import { isExtended, roundCount } from '../support/run-length.ts'
import { SteadySender } from '../support/steady-sender.ts'
import type { TestCluster } from '../support/test-cluster.ts'

const rounds = roundCount({ short: 2, extended: 20 })
const partitions = 3

interface Failover {
  readonly ms: number
  readonly isController: boolean
}

/** Measures the time from a leader kill to the next ack, then restores the full ISR. */
async function measureFailover(
  cluster: TestCluster,
  topic: string,
  acknowledged: Acknowledgements,
) {
  await acknowledged.waitForMore(50)
  const leader = await leaderOf(cluster, topic)
  const isController = (await cluster.controller()) === leader
  const killedMs = performance.now()
  await leader.kill()
  const ms = (await acknowledged.firstAfter(killedMs)) - killedMs
  await leader.start()
  await waitForFullIsr(cluster, topic)
  return { ms, isController }
}

function printFailovers(client: string, failovers: readonly Failover[]): void {
  for (const isController of [false, true]) {
    const durations = failovers
      .filter((failover) => failover.isController === isController)
      .map(({ ms }) => ms)
    const role = isController ? 'a leader that is the controller' : 'a leader'
    if (durations.length > 0)
      console.log(histogram(`kill of ${role} to next ack (${client})`, durations))
  }
}

it(`keeps every acknowledged record across ${rounds} leader kills`, async () => {
  await using cluster = await startCluster()
  await createReplicated(cluster, 'load', partitions)
  await createReplicated(cluster, 'steady', 1)
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 20_000 })
  const recorder = new AckRecorder(client, { topic: 'load', partitions, ...backgroundLoad })
  recorder.start()
  await using sender = await SteadySender.start(cluster.bootstrap, 'steady')
  const failovers: Failover[] = []
  for (let round = 0; round < rounds; round++) {
    await recorder.until(recorder.acknowledged + 300 + 77 * (round % 7))
    failovers.push(await measureFailover(cluster, 'steady', sender.acknowledged))
    await waitForFullIsr(cluster, 'load')
  }
  await recorder.until(recorder.acknowledged + 300)
  const sent = await recorder.stop()
  await sender.stop()
  printFailovers('kafkajs', failovers)
  expect(await auditRecords(cluster.bootstrap, 'load', sent)).toEqual([])
  expect(await sender.acknowledged.findLost(cluster.bootstrap)).toEqual([])
  await waitForFullIsr(cluster, 'load')
  expect(await divergentReplicas(cluster, 'load')).toEqual([])
}, 3_600_000)

it(`Java producer resumes after each of ${rounds} leader failovers`, async (context) => {
  context.skip(!hasJavaTools())
  await using cluster = await startCluster()
  await createReplicated(cluster, 'steady', 1)
  await using sender = new JavaSender(cluster.bootstrap, 'steady')
  const failovers: Failover[] = []
  for (let round = 0; round < rounds; round++) {
    failovers.push(await measureFailover(cluster, 'steady', sender.acknowledged))
  }
  await sender.stop()
  printFailovers('VerifiableProducer', failovers)
  expect(await sender.acknowledged.findLost(cluster.bootstrap)).toEqual([])
}, 3_600_000)

it('keeps every acknowledged record when all brokers are killed at once', async () => {
  await using cluster = await startCluster()
  await createReplicated(cluster, 'load', partitions)
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 30_000 })
  const recorder = new AckRecorder(client, { topic: 'load', partitions, ...backgroundLoad })
  recorder.start()
  for (let round = 0; round < (isExtended ? 2 : 1); round++) {
    await recorder.until(recorder.acknowledged + 500)
    await cluster.killAll()
    await cluster.startAll()
  }
  await recorder.until(recorder.acknowledged + 300)
  const sent = await recorder.stop()
  await waitForFullIsr(cluster, 'load')
  expect(await auditRecords(cluster.bootstrap, 'load', sent)).toEqual([])
  expect(await divergentReplicas(cluster, 'load')).toEqual([])
}, 600_000)
