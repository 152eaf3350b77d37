// The gRPC examples of every language, through every fault, route and kind of security.
// See docs/internals/TESTING.md#grpc-clients.
import { beforeAll, expect, it } from 'vitest'
import { isPrepared, languages } from '../support/example-programs.ts'
import { installTraefik } from '../support/grpc-proxies.ts'
import { createReplicated } from '../support/replicated-topic.ts'
import { isExtended } from '../support/run-length.ts'
import { type Role, readLog, violationsOf } from './fault-matrix/checker.ts'
import {
  deploy,
  type Fault,
  faults,
  outagesOf,
  type Route,
  type Security,
} from './fault-matrix/deployment.ts'
import { topic, Workload } from './fault-matrix/workload.ts'

const sample: [Route, Security, Fault[]][] = [
  ['direct', 'secured', ['killed']],
  ['nginx', 'plain', ['frozen']],
  ['traefik', 'secured', ['half-open', 'restarted']],
]

const installed = languages.filter(isPrepared)
const missing = languages.filter((language) => !installed.includes(language))
if (missing.length > 0) process.stderr.write(`Skipped: ${missing.join(', ')}: not installed\n`)

beforeAll(async () => void (await installTraefik()))

it.each(sample)('%s: the examples outlive faults, and lose no record', async (route, ...short) => {
  if (!isExtended) return await check(route, ...short)
  await check(route, 'plain', faults)
  await check(route, 'secured', faults)
})

async function check(route: Route, security: Security, selected: readonly Fault[]): Promise<void> {
  await using deployment = await deploy(route, security)
  await createReplicated(deployment.cluster, topic, 3)
  await using workload = new Workload(installed, deployment)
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

// Each record is written as its offset and its value.
it.each<[string, Role, string, string]>([
  ['a lost write', 'produce', '0a', '0a 1b'],
  ['a duplicated write', 'produce', '0a 1a', '1a'],
  ['a reordered write', 'produce', '0b 1a', '1a 0b'],
  ['a false offset', 'produce', '0a', '1a'],
  ['a record that a consumer skips at first', 'consume', '0a 1b', '1b 0a 1b'],
  ['a record that a tail repeats', 'tail', '0a', '0a 0a'],
  ['a record that a worker skips', 'worker', '0a 1b', '1b'],
])('the checker finds %s', (_, role, stored, printed) => {
  const parse = (text: string) =>
    text.split(' ').map(([offset, value = '']) => ({ position: `t/0@${offset}`, value }))
  const log = parse(stored)
  const others = role === 'produce' ? [] : [{ name: 'p', role: 'produce' as const, entries: log }]
  expect(violationsOf(log, [...others, { name: role, role, entries: parse(printed) }])).not.toEqual(
    [],
  )
})
