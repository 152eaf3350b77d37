// Injects every fault into a cluster of real processes. `npm run faults` runs for longer.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFailed } from 'vitest'
import { roundCount } from '../support/run-length.ts'
import { hasStandaloneConsumer } from './clients/clients.ts'
import { runFaults } from './fault-run.ts'
import { faultNames } from './fault-schedule.ts'

/** This seed yields short faults, except for a leader freeze that outlasts the broker session. */
const seed = 21059
const rounds = roundCount({ short: 1, extended: 3 })

it.skipIf(!hasStandaloneConsumer())(
  'clients observe no anomalies under any fault',
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'naru-faults-'))
    const lines: string[] = []
    onTestFailed(() => console.error([`history and logs: ${directory}`, ...lines].join('\n')))
    const { findings, acknowledged } = await runFaults({
      seed,
      directory,
      isDone: (steps) => steps === rounds * faultNames.length,
      log: (line) => lines.push(line),
    })
    expect(findings).toBe('')
    expect(acknowledged).toBeGreaterThan(1_000)
    rmSync(directory, { recursive: true })
  },
  rounds * 600_000,
)
