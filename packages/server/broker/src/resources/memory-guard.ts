/**
 * Closes connections before the kernel kills the container. Backpressure moves a client's backlog
 * into the kernel's socket buffers, which grow to megabytes each and count toward the limit of
 * cgroup v2. Node cannot size them, so no bound covers them.
 */
import { type Clock, type MemoryPool, sleep } from '@naru/base'
import type { MemoryUsage } from '@naru/platform'

/**
 * Between these shares of the limit, the part of the clients with a backlog that a sample evicts
 * rises from none to all. The rest is for the kernel's own memory, and the growth between samples.
 */
const shedding = { from: 0.8, to: 0.9 }
/** Socket buffers below this share are not worth closing connections for. */
const minSocketShare = 0.05
const busyIntervalMs = 100
const idleIntervalMs = 1_000

export interface MemoryGuardOptions {
  readonly clock: Clock
  readonly memory: Pick<MemoryPool, 'isScarce' | 'shed'>
  /** The limit and the usage of the whole container, which all shards share. */
  readonly limitBytes: number
  readonly readUsage: () => Promise<MemoryUsage>
}

/** Runs until disposed. */
export function startMemoryGuard(options: MemoryGuardOptions): Disposable {
  const stop = new AbortController()
  void guard(options, stop.signal)
  return { [Symbol.dispose]: () => stop.abort() }
}

async function guard(
  { clock, memory, limitBytes, readUsage }: MemoryGuardOptions,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    // A read fails while the process is out of descriptors.
    const { processBytes = 0, socketBytes = 0 } = (await readUsage().catch(() => undefined)) ?? {}
    // Without a backlog, high usage is the broker's own state, or memory that malloc has kept.
    const hasBacklog = memory.isScarce || socketBytes > limitBytes * minSocketShare
    const excess = (processBytes + socketBytes) / limitBytes - shedding.from
    if (hasBacklog && excess > 0) memory.shed(Math.min(1, excess / (shedding.to - shedding.from)))
    await sleep(clock, hasBacklog ? busyIntervalMs : idleIntervalMs, signal)
  }
}
