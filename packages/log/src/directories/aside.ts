/** Names of log directories that were put aside, and how many are kept. */
import type { FileSystem } from '@naru/base'
import { dirname, join } from '../paths.ts'
import { readIdentity } from './log-files.ts'

/**
 * `delete`: removed soon, at the latest by the next start. `stray`: of an unknown topic. `damaged`: replaced by another log. Neither Naru
 * nor Kafka takes such names for logs.
 */
export type Aside = 'delete' | 'stray' | 'damaged'

/** Of a file system, in bytes. */
const nameBytesMax = 255
/** Damaged logs that are kept for analysis. */
const damagedLogsMax = 4

const damagedName = /\.(\d{15})[0-9a-f]{32}-damaged$/

/** `nowMs`: since 1970. */
export function asidePath(
  path: string,
  { suffix, nowMs, unique }: { suffix: Aside; nowMs: number; unique: string },
): string {
  // Names of damaged logs contain the time.
  const age = suffix === 'damaged' ? String(nowMs).padStart(15, '0') : ''
  const tail = `.${age}${unique}-${suffix}`
  const directory = dirname(path)
  const name = path.slice(directory.length + 1)
  return join(directory, name.slice(0, nameBytesMax - tail.length) + tail)
}

export function isAside(name: string): boolean {
  return /\.[0-9a-f]{32}-(delete|stray)$/.test(name) || damagedName.test(name)
}

/** Paths of the oldest damaged logs beyond the limit. */
export async function excessDamagedLogs(fileSystem: FileSystem, path: string): Promise<string[]> {
  const ageOf = (name: string) => damagedName.exec(name)?.[1] ?? ''
  const damaged: string[] = []
  for (const name of await fileSystem.list(path)) {
    const directory = join(path, name)
    if (damagedName.test(name) && (await readIdentity(fileSystem, directory)))
      damaged.push(directory)
  }
  return damaged.sort((a, b) => (ageOf(a) < ageOf(b) ? -1 : 1)).slice(0, -damagedLogsMax)
}
