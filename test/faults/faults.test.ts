// Injects every fault into a cluster of real processes. `npm run faults` runs for longer.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFailed } from 'vitest'
import { isExtended, roundCount } from '../support/run-length.ts'
import { hasStandaloneConsumer } from './clients/clients.ts'
import { type RunOptions, runFaults } from './fault-run.ts'
import { faultNames } from './fault-schedule.ts'

/** This seed yields short faults, except for a leader freeze that outlasts the broker session. */
const seed = 21059
/** Likewise, for the freeze of a shard. */
const shardSeed = 21962
const rounds = roundCount({ short: 1, extended: 3 })
/** Groups commit after every poll, so the default rates keep two cores busy. */
const rates = isExtended ? undefined : { kafkajs: 200, java: 12 }
/** Most member faults start a process, so an unbroken series of them keeps a core busy. */
const memberPauseMs = isExtended ? 0 : 4_000

async function expectNoAnomalies(
  steps: number,
  options: Pick<RunOptions, 'seed' | 'faults' | 'shards'>,
) {
  const directory = mkdtempSync(join(tmpdir(), 'naru-faults-'))
  const lines: string[] = []
  onTestFailed(() => console.error([`operations and logs: ${directory}`, ...lines].join('\n')))
  const { findings, acknowledged } = await runFaults({
    ...options,
    directory,
    rates,
    memberPauseMs,
    settings: isExtended ? {} : { 'offsets.topic.num.partitions': '6' },
    isDone: (done) => done === steps,
    log: (line) => lines.push(line),
  })
  expect(findings).toBe('')
  rmSync(directory, { recursive: true })
  return acknowledged
}

it.skipIf(!hasStandaloneConsumer())(
  'clients observe no anomalies under any fault',
  async () => {
    expect(await expectNoAnomalies(rounds * faultNames.length, { seed })).toBeGreaterThan(1_000)
  },
  rounds * 600_000,
)

it(
  'clients observe no anomalies when hosts, shards and supervisors are killed',
  async ({ skip }) => {
    if (!hasStandaloneConsumer()) skip('needs Java or kcat')
    const faults = ['kill leader', 'kill shard', 'kill supervisor', 'freeze shard'] as const
    const options = { seed: shardSeed, faults, shards: 2 }
    expect(await expectNoAnomalies(rounds * faults.length, options)).toBeGreaterThan(100)
  },
  rounds * 600_000,
)
