/** The memory limit and usage of the control group that this process runs in. */
import { existsSync, readFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { totalmem } from 'node:os'

/** What the kernel cannot reclaim, unlike the page cache. */
export interface MemoryUsage {
  /** The anonymous memory of all processes in the group. */
  readonly processBytes: number
  /** The buffers of their sockets. Zero under cgroup v1, whose limit does not include them. */
  readonly socketBytes: number
}

/** Infinite if there is no limit. Node then reports 0 or a huge number, depending on the system. */
export function memoryLimitBytes(): number {
  const bytes = process.constrainedMemory()
  return bytes > 0 && bytes < totalmem() ? bytes : Number.POSITIVE_INFINITY
}

/** Returns a function that reads the usage, or undefined if the system does not report it. */
export function memoryUsageReader(): (() => Promise<MemoryUsage>) | undefined {
  const groups = '/proc/self/cgroup'
  if (!existsSync(groups)) return undefined
  const path = statisticsPaths(readFileSync(groups, 'utf8')).find((file) => existsSync(file))
  return path === undefined ? undefined : async () => parseUsage(await readFile(path, 'utf8'))
}

/** Candidates for memory.stat. A container may have its own group mounted as the root. */
export function statisticsPaths(groups: string): string[] {
  const v1 = /^\d+:memory:(.*)$/m.exec(groups)?.[1]
  const root = v1 === undefined ? '/sys/fs/cgroup' : '/sys/fs/cgroup/memory'
  const group = v1 ?? /^0::(.*)$/m.exec(groups)?.[1] ?? ''
  return [`${root}${group}/memory.stat`, `${root}/memory.stat`]
}

export function parseUsage(statistics: string): MemoryUsage {
  const bytesOf = (pattern: RegExp) => Number(pattern.exec(statistics)?.[1] ?? 0)
  return {
    processBytes: bytesOf(/^(?:anon|total_rss) (\d+)$/m),
    socketBytes: bytesOf(/^sock (\d+)$/m),
  }
}
