import { readFileSync } from 'node:fs'

/** The descriptor limit of systems that report none. */
const fallbackLimit = 1_024
/** OPEN_MAX. macOS enforces `kern.maxfilesperproc`, by default no lower, whatever the rlimit is. */
const darwinLimit = 10_240

/**
 * How many files and sockets this process may have open. Node has raised the soft limit to the hard
 * one.
 */
export function maxDescriptors(): number {
  const soft = limitFromProc() ?? limitFromReport() ?? fallbackLimit
  const limit = soft === 'unlimited' ? Number.MAX_SAFE_INTEGER : Number(soft)
  return process.platform === 'darwin' ? Math.min(limit, darwinLimit) : limit
}

function limitFromProc(): string | undefined {
  try {
    return /^Max open files\s+(\d+|unlimited)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1]
  } catch {
    return undefined
  }
}

/** Reads the limit from the diagnostic report, which is portable but slower than /proc. */
export function limitFromReport(): number | string | undefined {
  const report: { userLimits?: Record<string, { soft: number | string }> } =
    process.report.getReport()
  return report.userLimits?.['open_files']?.soft
}
