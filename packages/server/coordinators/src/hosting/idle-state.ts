/**
 * Background work on the ids of a coordinator: expiring them, and warming the cache after a
 * failover. An idle id may be only in the coordinator's checkpoint on disk, whose index lists the
 * ids by the time since which they are idle.
 */
import { type Clock, type ClusterTime, sleep } from '@naru/base'
import type { IndexEntry, IndexRange } from '../checkpoints/checkpoint-format.ts'
import type { ClockReading, CoordinatorCore } from '../runtime/coordinator-core.ts'
import type { CoordinatorRuntime } from '../runtime/coordinator-runtime.ts'

type Runtime<C, R, S> = CoordinatorRuntime<C & CoordinatorCore<R>, R, S>

export interface Retention<C> {
  readonly retentionMs: number
  readonly checkIntervalMs: number
  /** The delay of the first check. */
  readonly firstCheckMs: number
  /** Deletes what has expired of an id. */
  apply(core: C, id: string, time: ClockReading): void
}

/** Preloading waits this long, so that it does not compete with clients right after a failover. */
const preloadDelayMs = 5_000
/** Bounds how far preloading exceeds the room in the cache. */
const idsPerPreload = 16

/** Applies retention until the runtime is closed. Reads only those ids from disk that are due. */
export async function enforceRetention<C, R, S>(
  runtime: Runtime<C, R, S>,
  { retentionMs, checkIntervalMs, firstCheckMs, apply }: Retention<C>,
  { clock, clusterTime }: { readonly clock: Clock; readonly clusterTime: ClusterTime },
): Promise<void> {
  await sleep(clock, firstCheckMs, runtime.signal)
  await runtime.whenLoaded
  while (runtime.isActive) {
    const nowMs = clusterTime.expiryTimeMs()
    if (Number.isFinite(nowMs)) {
      await runtime.forEachResident(apply)
      for await (const entries of runtime.scan({ toMs: nowMs - retentionMs }))
        await visit(runtime, entries, apply)
    }
    await sleep(clock, checkIntervalMs, runtime.signal)
  }
}

/** Fills the cache with the ids that were last in use, so that metrics report them. */
export async function preload<C, R, S>(runtime: Runtime<C, R, S>, clock: Clock): Promise<void> {
  await runtime.whenLoaded
  await sleep(clock, preloadDelayMs, runtime.signal)
  const newestFirst: IndexRange = { reverse: true }
  for await (const entries of runtime.scan(newestFirst)) {
    for (let from = 0; from < entries.length; from += idsPerPreload) {
      if (!runtime.hasRoom) return
      await visit(runtime, entries.slice(from, from + idsPerPreload), () => {})
    }
  }
}

/** Brings ids into memory, and resolves once the records of `command` are committed. */
async function visit<C, R, S>(
  runtime: Runtime<C, R, S>,
  entries: readonly IndexEntry<S>[],
  command: (core: C, id: string, time: ClockReading) => void,
): Promise<void> {
  const execute = ({ id }: IndexEntry<S>) =>
    runtime.execute<undefined>(id, (core, respond, time) => {
      command(core, id, time)
      runtime.respondOnceCommitted(respond)
    })
  await Promise.all(entries.map(execute))
}
