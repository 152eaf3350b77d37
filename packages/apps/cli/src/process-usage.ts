/** CPU time and memory of a process, from /proc. */
import { readFileSync } from 'node:fs'

const ticksPerSecond = 100

export interface Memory {
  readonly residentMb: number
  /** Peak resident set size. */
  readonly peakMb: number
}

/** Cumulative user and system CPU time in seconds. */
export function cpuSeconds(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
  // `comm` may contain any character, so split after it. Index 0 is field 3 in proc(5).
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[11]) + Number(fields[12])) / ticksPerSecond
}

export function memory(pid: number): Memory {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8')
  const mb = (name: string) =>
    Math.round(Number(new RegExp(`^${name}:\\s+(\\d+) kB`, 'm').exec(status)?.[1]) / 1024)
  return { residentMb: mb('VmRSS'), peakMb: mb('VmHWM') }
}
