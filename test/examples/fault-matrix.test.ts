// The gRPC examples of every language, through every fault, route and kind of security.
// See docs/internals/TESTING.md#grpc-clients.
import { beforeAll, expect, it } from 'vitest'
import { isPrepared, languages } from '../support/example-programs.ts'
import { installTraefik } from '../support/grpc-proxies.ts'
import { isExtended } from '../support/run-length.ts'
import { type Role, violationsOf } from './fault-matrix/checker.ts'
import { type Fault, faults, type Route, type Security } from './fault-matrix/deployment.ts'
import { checkFaults } from './fault-matrix/scenario.ts'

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
  if (!isExtended) return await checkFaults(installed, route, ...short)
  await checkFaults(installed, route, 'plain', faults)
  await checkFaults(installed, route, 'secured', faults)
})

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
