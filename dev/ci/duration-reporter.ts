import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Reporter, TestModule } from 'vitest/node'
import { durationsFile, readDurations } from '../../test/support/durations.ts'
import { root } from '../../test/support/sources.ts'

/**
 * Updates the recorded durations of the files that passed, and drops those of deleted files.
 * Vitest's JSON report cannot supply them: it omits imports and the hooks that start a cluster.
 */
export default class DurationReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const durations = { ...readDurations() }
    for (const module of modules.filter((candidate) => candidate.state() === 'passed')) {
      const { setupDuration, collectDuration, duration } = module.diagnostic()
      const ms = setupDuration + collectDuration + duration
      durations[module.relativeModuleId] = Math.ceil(ms / 1000)
    }
    const files = Object.keys(durations).filter((file) => existsSync(join(root, file)))
    writeFileSync(durationsFile, `${JSON.stringify(durations, files.sort(), 2)}\n`)
  }
}
