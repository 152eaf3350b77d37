/** The durations of the slow test files, as `.ci/run --record` has saved them. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './sources.ts'

/** Seconds of wall time, by path relative to the repository root. */
export type Durations = Readonly<Record<string, number>>

export const durationsFile = join(root, '.ci/durations.json')

export function readDurations(): Durations {
  let durations: Durations
  try {
    durations = JSON.parse(readFileSync(durationsFile, 'utf8'))
  } catch (cause) {
    throw new Error('.ci/durations.json must hold JSON; restore any committed version', { cause })
  }
  for (const [file, seconds] of Object.entries(durations)) {
    if (Number.isFinite(seconds) && seconds >= 0) continue
    const value = JSON.stringify(seconds)
    throw new Error(`${file} in .ci/durations.json must have a number >= 0, got ${value}`)
  }
  return durations
}
