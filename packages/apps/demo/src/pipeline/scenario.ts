/** Feeds the pipeline, and kills a broker on the way. */

import { abortable } from '@naru/async'
import { waitForLeader, waitUntilInSync } from '../cluster/in-sync.ts'
import { loadFlights } from '../flights.ts'
import type { DemoRun } from '../run-demo.ts'
import { waitFor } from '../wait.ts'
import { computeResults, countFlights, findMismatches, type Results } from './audit.ts'
import { Pipeline } from './pipeline.ts'
import type { Services } from './services.ts'

export interface PipelineReport {
  readonly results: Results
  readonly killedBroker: number
  readonly mismatches: readonly string[]
}

const flightsPerRequest = 250

/** On Ctrl-C, completes the write in flight, which could otherwise follow the cleanup. */
export async function runPipeline(
  run: DemoRun,
  services: Services,
  onStep: (text: string) => void,
): Promise<PipelineReport> {
  const { cluster, client, resources, signal } = run
  const data = await abortable(loadFlights(), signal)
  const pipeline = new Pipeline(services, resources)
  await pipeline.deploy()
  await pipeline.sendAirports(data.airports)
  onStep(`deployed 3 queries and 2 file sinks, and sent ${data.airports.length} airports`)

  const send = async (start: number, end: number) => {
    for (let next = start; next < end; next += flightsPerRequest) {
      await pipeline.sendFlights(data.flights.slice(next, Math.min(next + flightsPerRequest, end)))
    }
  }
  const total = data.flights.length
  const [quarter, half] = [Math.floor(total / 4), Math.floor(total / 2)]
  await send(0, quarter)
  await waitForOutput(run, pipeline, 'the first results', ({ states }) => states.size > 0)
  onStep('the first results are in the files')

  await send(quarter, half)
  await abortable(waitUntilInSync(client, cluster.nodeIds), signal)
  const killedBroker = await abortable(waitForLeader(client, pipeline.flightsTopic), signal)
  const sending = send(half, total)
  const killing = cluster.control.kill(killedBroker).then(() => {
    onStep(`killed broker ${killedBroker}, a leader of the flights, with records in flight`)
  })
  // If one fails, the cleanup must not overlap the other.
  await Promise.allSettled([sending, killing])
  await Promise.all([sending, killing])
  onStep(`sent ${total} flights over HTTP as Avro`)

  const expected = computeResults(data)
  const isComplete = (output: Results) =>
    countFlights(output) >= countFlights(expected) &&
    output.lateFlights.size >= expected.lateFlights.size
  const results = await waitForOutput(run, pipeline, `all ${total} flights`, isComplete)
  onStep(
    `the files have ${results.states.size} states and ${results.lateFlights.size} late flights`,
  )
  await cluster.control.restart(killedBroker)
  onStep(`restarted broker ${killedBroker}`)
  return { results, killedBroker, mismatches: findMismatches(results, expected) }
}

function waitForOutput(
  run: DemoRun,
  pipeline: Pipeline,
  subject: string,
  isComplete: (output: Results) => boolean,
): Promise<Results> {
  const waiting = waitFor(`${subject} to reach the files`, async (reportProgress) => {
    run.signal.throwIfAborted()
    const output = await pipeline.readResults()
    if (isComplete(output)) return output
    reportProgress(countFlights(output) + output.lateFlights.size + (await countConsumed(run)))
    await pipeline.restartFailedSink()
    return undefined
  })
  return abortable(waiting, run.signal)
}

/** Grows whenever a query or sink starts or commits, long before its work shows in the files. */
async function countConsumed({ client: { admin }, resources }: DemoRun): Promise<number> {
  const groups = (await admin.groups.list()).filter(({ groupId }) =>
    groupId.toLowerCase().includes(resources.id),
  )
  const offsets = await Promise.all(
    groups.map(({ groupId }) => admin.groups.offsets(groupId, { requireStable: false })),
  )
  return offsets.flat().reduce((sum, { offset }) => sum + Number(offset), groups.length)
}
