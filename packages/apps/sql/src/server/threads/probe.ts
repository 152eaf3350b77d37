/** Measures a thread from the outside, also while it is busy. */
import { readFileSync, readlinkSync } from 'node:fs'
import { basename } from 'node:path'
import type { Worker } from 'node:worker_threads'
import type { Activity } from './activity.ts'
import type { Probe } from './watchdog.ts'

/** `USER_HZ` is 100 on every architecture that Node supports. */
const msPerTick = 10

/** The kernel's id of the calling thread, or 0 without Linux's `/proc`. */
export function ownSystemThreadId(): number {
  try {
    return Number(basename(readlinkSync('/proc/thread-self')))
  } catch {
    return 0
  }
}

export function probeOf(worker: Worker, activity: Activity): Probe {
  return {
    turn: () => activity.turn,
    async cpuMs() {
      // `cpuUsage` has to wait for a native call such as JSON.parse.
      if (activity.systemThreadId !== 0) return readCpuMs(activity.systemThreadId)
      const { user, system } = await worker.cpuUsage()
      return (user + system) / 1000
    },
    memoryBytes: async () => bytesInUse(await worker.getHeapStatistics()),
  }
}

/** Objects and buffers, including garbage. */
export const bytesInUse = (heap: { used_heap_size: number; external_memory: number }) =>
  heap.used_heap_size + heap.external_memory

/** Adds the fields utime and stime of proc_pid_stat(5). The name before them may have spaces. */
function readCpuMs(threadId: number): number {
  const stat = readFileSync(`/proc/self/task/${threadId}/stat`, 'latin1')
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[11]) + Number(fields[12])) * msPerTick
}
