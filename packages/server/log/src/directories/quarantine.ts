/** Naming of quarantined partition directories. */
import { maxFileNameBytes } from '@naru/base'
import { basename, dirname, join } from '../paths.ts'

/**
 * Neither Naru nor Kafka loads a directory with one of these suffixes.
 * - `delete`: pending deletion, at the latest on the next startup.
 * - `stray`: belongs to an unknown topic.
 */
export type QuarantineSuffix = 'delete' | 'stray'

export function quarantinePath(
  path: string,
  { suffix, unique }: { suffix: QuarantineSuffix | 'future'; unique: string },
): string {
  const tail = `.${unique}-${suffix}`
  return join(dirname(path), basename(path).slice(0, maxFileNameBytes - tail.length) + tail)
}

/** Whether a path is, or is in, the directory of a future log (KIP-113). */
export function isFuturePath(path: string): boolean {
  return /\.[0-9a-f]{32}-future(\/[^/]+)?$/.test(path)
}

/** Earlier releases also set corrupt logs aside, with a timestamp and the suffix `damaged`. */
export function isQuarantined(name: string): boolean {
  return /\.([0-9a-f]{32}-(delete|stray)|[0-9a-f]{47}-damaged)$/.test(name)
}
