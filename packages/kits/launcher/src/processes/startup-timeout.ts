/**
 * Tells a slow startup from a stuck one. On a loaded machine a server may spend minutes loading its
 * code, and cannot report progress meanwhile, so the launcher asks the operating system instead.
 */
import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { type Clock, sleep } from '@naru/base'

const sampleIntervalMs = 500
/** An endless loop looks like progress, so the whole wait is limited to this many timeouts. */
const maxTimeouts = 10

/**
 * Resolves with the elapsed milliseconds once `timeoutMs` of them have passed without progress, or
 * with undefined when `signal` aborts.
 */
export async function startupTimeout(
  clock: Clock,
  timeoutMs: number,
  isProgressing: () => Promise<boolean>,
  signal: AbortSignal,
): Promise<number | undefined> {
  const stepMs = Math.min(sampleIntervalMs, timeoutMs)
  const startMs = clock.monotonic()
  const elapsedMs = () => Math.round(clock.monotonic() - startMs)
  for (let idleMs = 0; idleMs < timeoutMs && elapsedMs() < timeoutMs * maxTimeouts;) {
    await sleep(clock, stepMs, signal)
    if (!signal.aborted && !(await isProgressing())) idleMs += stepMs
    if (signal.aborted) return undefined
  }
  return elapsedMs()
}

/** Whether one of the processes runs, or waits for a CPU or a disk. False if that is unknown. */
export async function isAnyBusy(pids: readonly number[]): Promise<boolean> {
  const states = await (process.platform === 'linux' ? statesFromProc(pids) : statesFromPs(pids))
  // A wait for the disk is D on Linux, and U on macOS.
  return states.some((state) => /^\s*[RDU]/.test(state))
}

function statesFromProc(pids: readonly number[]): Promise<string[]> {
  return Promise.all(
    pids.map(async (pid) => {
      const stat = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => '')
      return stat.slice(stat.lastIndexOf(')') + 1)
    }),
  )
}

function statesFromPs(pids: readonly number[]): Promise<string[]> {
  return new Promise((resolve) => {
    execFile('ps', ['-o', 'state=', '-p', pids.join()], (_, output) => resolve(output.split('\n')))
  })
}
