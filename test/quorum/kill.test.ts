// Kills the controller repeatedly during topic creation. Every acknowledged topic must exist
// exactly once, and no rejected topic may exist. Timings are printed, never asserted.

import { expect, it } from 'vitest'
import { CreateTopicsWorkload } from '../support/create-topics-workload.ts'
import { auditCreations, histogram } from '../support/creation-audit.ts'
import { startCluster } from '../support/reported-cluster.ts'
import { roundCount } from '../support/run-length.ts'

const rounds = roundCount({ short: 2, extended: 30 })

it(`keeps every acknowledged topic across ${rounds} controller kills`, async () => {
  await using cluster = await startCluster()
  await using workload = new CreateTopicsWorkload(cluster.brokers)
  const gaps: number[] = []
  for (let round = 0; round < rounds; round++) {
    await workload.waitForMore(20 + 7 * (round % 5))
    const controller = await cluster.controller()
    const killedMs = performance.now()
    await controller.kill()
    gaps.push(await workload.acknowledgedAfter(killedMs))
    await workload.waitForMore(10)
    await controller.start()
  }
  await workload.waitForMore(20)
  const creations = await workload.stop()
  const kinds = Map.groupBy(creations, ({ outcome }) => outcome.kind)
  const counts = [...kinds].map(([kind, entries]) => `${entries.length} ${kind}`)
  console.log(`${histogram('controller kill to next topic creation', gaps)}\n${counts.join(', ')}`)
  expect(await auditCreations(cluster, creations)).toEqual([])
}, 3_600_000)
