/** Naming and retention of quarantined partition directories. */
import { type FileSystem, maxFileNameBytes } from '@naru/base'
import { basename, dirname, join } from '../paths.ts'
import { readIdentity } from './log-files.ts'

/**
 * Neither Naru nor Kafka loads a directory with one of these suffixes.
 * - `delete`: pending deletion, at the latest on the next startup.
 * - `stray`: belongs to an unknown topic.
 * - `damaged`: corrupt, and replaced by a new log.
 */
export type QuarantineSuffix = 'delete' | 'stray' | 'damaged'

/** The number of corrupt logs retained for analysis. */
const maxCorruptLogs = 4

const corruptLogPattern = /\.(\d{15})[0-9a-f]{32}-damaged$/

/** `nowMs` is in milliseconds since the Unix epoch. */
export function quarantinePath(
  path: string,
  { suffix, nowMs, unique }: { suffix: QuarantineSuffix | 'future'; nowMs: number; unique: string },
): string {
  // The timestamp lets retention find the oldest corrupt logs.
  const timestamp = suffix === 'damaged' ? String(nowMs).padStart(15, '0') : ''
  const tail = `.${timestamp}${unique}-${suffix}`
  return join(dirname(path), basename(path).slice(0, maxFileNameBytes - tail.length) + tail)
}

/** Whether a path is, or is in, the directory of a future log (KIP-113). */
export function isFuturePath(path: string): boolean {
  return /\.[0-9a-f]{32}-future(\/[^/]+)?$/.test(path)
}

export function isQuarantined(name: string): boolean {
  return /\.[0-9a-f]{32}-(delete|stray)$/.test(name) || corruptLogPattern.test(name)
}

/** Returns the paths of the oldest corrupt logs beyond the retention limit. */
export async function excessCorruptLogs(fileSystem: FileSystem, path: string): Promise<string[]> {
  const timestampOf = (name: string) => corruptLogPattern.exec(name)?.[1] ?? ''
  const corruptLogs: string[] = []
  for (const name of await fileSystem.list(path)) {
    const directory = join(path, name)
    if (corruptLogPattern.test(name) && (await readIdentity(fileSystem, directory)))
      corruptLogs.push(directory)
  }
  return corruptLogs
    .sort((a, b) => (timestampOf(a) < timestampOf(b) ? -1 : 1))
    .slice(0, -maxCorruptLogs)
}
