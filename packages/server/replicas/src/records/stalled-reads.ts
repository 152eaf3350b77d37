/**
 * Keeps a read from a stalled disk from holding up the other partitions of its fetch. A disk read
 * cannot be cancelled, so the fetch *abandons* it: the read goes on, and its result is ignored.
 */
import { crashOnAssertion } from '@naru/base'
import type { Log, LogDirectory } from '@naru/log'
import type { FetchMemory } from './fetch-memory.ts'

/** A disk whose writes are stalled may still serve reads. */
const readGraceMs = 100

/**
 * The number of abandoned reads that are still running. Their buffers no longer count against the
 * memory pool, so no fetch reads from their directory until they have ended.
 */
const abandonedReads = new WeakMap<LogDirectory, number>()

/**
 * The retry of an abandoned read is at most this large. A saturated disk may stall briefly every
 * few seconds, and a consumer whose reads take longer than that would never receive a record.
 */
const maxRetryBytes = 64 << 10
const abandonedOffsets = new WeakMap<Log, bigint>()

interface ReadLimits {
  readonly maxBytes: number
  readonly allocate: FetchMemory['allocate']
}

/** Settles like `read`, or resolves with undefined if that would wait for a stalled disk. */
export async function readUnlessStalled<T extends object>(
  { directory, log }: { directory: LogDirectory; log: Log },
  { offset, maxBytes }: { offset: bigint; maxBytes: number },
  memory: FetchMemory,
  read: (limits: ReadLimits) => Promise<T>,
): Promise<T | undefined> {
  if (abandonedReads.get(directory)) return undefined
  const isRetry = abandonedOffsets.get(log) === offset
  if (isRetry) abandonedOffsets.delete(log)
  let allocate = memory.allocate
  const reading = read({
    maxBytes: isRetry ? Math.min(maxBytes, maxRetryBytes) : maxBytes,
    allocate: (size) => allocate(size),
  })
  const result = await directory.disk.unlessStalled(reading, readGraceMs)
  if (result !== undefined) return result
  abandonedOffsets.set(log, offset)
  allocate = Buffer.allocUnsafeSlow
  memory.disown()
  const count = (change: number) =>
    abandonedReads.set(directory, (abandonedReads.get(directory) ?? 0) + change)
  count(1)
  void reading.catch(crashOnAssertion).then(() => count(-1))
  return undefined
}
