/**
 * The periodic synchronization of a mirror. Each pass compares the two clusters, and updates the
 * topics, settings and group offsets of the target. Records are copied separately, by
 * copy/copier.ts.
 */
import { isDeepStrictEqual } from 'node:util'
import { sleep } from '@naru/base'
import { type Comparison, compareClusters } from '../comparison/comparison.ts'
import { known, required, settle } from '../comparison/result.ts'
import { lateWritesOf } from '../comparison/topic-comparison.ts'
import type { Mirror } from '../mirror.ts'
import type { SyncErrors } from '../store.ts'
import { Freshness } from './freshness.ts'
import { syncGroups } from './group-sync.ts'
import { syncResources } from './resource-sync.ts'
import { syncTopics } from './topic-sync.ts'

const tickMs = 250
/** The share of the interval for which both clusters rest, however long a pass has taken. */
const minPauseShare = 0.2

/** Copies a mirror's metadata periodically and after every change of its definition. */
export async function synchronize(mirror: Mirror, isOwner: () => boolean): Promise<void> {
  const { clock, syncIntervalMs } = mirror.context
  const freshness = new Freshness()
  let synced = mirror.definition
  let dueMs = 0
  while (!mirror.signal.aborted) {
    if (isOwner() && (clock.monotonic() >= dueMs || synced !== mirror.definition)) {
      synced = mirror.definition
      const startMs = clock.monotonic()
      const pass = await settle(syncOnce(mirror, freshness))
      await report(mirror, pass instanceof Error ? { topics: {}, mirror: pass.message } : pass)
      dueMs = Math.max(startMs + syncIntervalMs, clock.monotonic() + minPauseShare * syncIntervalMs)
    }
    await sleep(clock, tickMs, mirror.signal)
  }
}

async function syncOnce(mirror: Mirror, freshness: Freshness): Promise<SyncErrors> {
  await mirror.context.store.configs.catchUp()
  const copiedBefore = new Map(mirror.context.store.copiedOffsets)
  const comparison = await compareClusters(mirror, mirror.signal)
  required(comparison.source.topics)
  required(comparison.target.topics)
  const results = await Promise.all([
    settle(syncTopics(mirror, comparison)),
    settle(syncResources(mirror, comparison)),
    settle(syncOffsets(mirror, comparison, freshness, copiedBefore)),
  ])
  const [topics, warnings] = results
  const error = results.find((result) => result instanceof Error)
  return {
    topics: known(topics) ?? {},
    ...(!(warnings instanceof Error) && { warnings: [...comparison.omissions, ...warnings] }),
    lateWrites: comparison.topics.reduce(
      (sum, topic) => sum + lateWritesOf(topic),
      comparison.foreignRecords ?? 0,
    ),
    ...(error && { mirror: error.message }),
  }
}

/** Copies group offsets, and stores their age on the target, where it outlives the source. */
async function syncOffsets(
  mirror: Mirror,
  comparison: Comparison,
  freshness: Freshness,
  copiedBefore: ReadonlyMap<string, unknown>,
) {
  const { store } = mirror.context
  const { id } = comparison.definition
  const { unfinished, error } = await syncGroups(mirror, comparison, copiedBefore)
  const times = freshness.next(store.offsetTimes.get(id), comparison, unfinished)
  await store.report(store.offsetTimes.record(id, times))
  if (error !== undefined) throw error
}

async function report({ definition, context, signal }: Mirror, pass: SyncErrors): Promise<void> {
  const { store, logger } = context
  const stored = store.syncErrors.get(definition.id)
  // What the target lacks matters most once the source is lost, so a failed pass keeps that list.
  const errors = { warnings: stored?.warnings ?? [], ...pass }
  if (signal.aborted || isDeepStrictEqual(stored, errors)) return
  const reason = errors.mirror ?? Object.values(errors.topics)[0]
  if (reason !== undefined) logger.warn('mirror-sync-failed', { mirror: definition.name, reason })
  for (const reason of new Set(errors.warnings).difference(new Set(stored?.warnings)))
    logger.warn('mirror-sync-incomplete', { mirror: definition.name, reason })
  // The next pass repeats a report that is lost.
  await store.report(store.syncErrors.record(definition.id, errors)).catch(() => {})
}
