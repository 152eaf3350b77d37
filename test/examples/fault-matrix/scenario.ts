/** Runs the example programs through faults, and compares their output with the log. */
import { expect } from 'vitest'
import type { ExampleTree, Language } from '../../support/example-programs.ts'
import { createReplicated } from '../../support/replicated-topic.ts'
import { readLog, violationsOf } from './checker.ts'
import { deploy, type Fault, outagesOf, type Route, type Security } from './deployment.ts'
import { topic, Workload } from './workload.ts'

export async function checkFaults(
  languages: readonly Language[],
  route: Route,
  security: Security,
  selected: readonly Fault[],
  tree?: ExampleTree,
): Promise<void> {
  await using deployment = await deploy(route, security)
  await createReplicated(deployment.cluster, topic, 3)
  await using workload = new Workload(languages, deployment, tree)
  const { programs } = workload
  await workload.waitForProgress(`at the start (${security})`)
  for (const program of programs) program.takeStallMs()
  for (const fault of selected) {
    const cell = `${route}, ${security}, ${fault}`
    for (const outage of outagesOf(fault, deployment)) {
      // The fault should meet records in flight.
      workload.submit(3)
      await outage.begin()
      await workload.waitForProgress(`during the outage of ${outage.target} (${cell})`)
      await outage.end?.()
    }
    await workload.waitForProgress(`after the last outage (${cell})`)
    const stalls = programs.map((each) => `${each.name} ${(each.takeStallMs() / 1_000).toFixed(1)}`)
    process.stdout.write(`Longest stalls in seconds (${cell}): ${stalls.join(', ')}\n`)
  }
  await workload.finish()
  const log = await readLog(deployment.cluster.bootstrap, topic)
  expect(violationsOf(log, programs), security).toEqual([])
  // A tail has nothing to finish, so it need not handle Ctrl-C.
  for (const { name, role, exit, stderr } of programs)
    if (role !== 'tail') expect(exit, `${name}: ${stderr}`).toBe(0)
}
