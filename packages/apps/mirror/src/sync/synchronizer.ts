import { isDeepStrictEqual } from 'node:util'
import { sleep } from '@naru/base'
import { messageOf } from '../errors.ts'
import type { Mirror } from '../mirror.ts'
import type { SyncErrors } from '../store.ts'
import { syncGroups } from './group-sync.ts'
import { syncResources } from './resource-sync.ts'
import { TopicSync } from './topic-sync.ts'

const tickMs = 250

/** Copies a mirror's metadata periodically and after every change of its definition. */
export async function synchronize(mirror: Mirror, isOwner: () => boolean): Promise<void> {
  const { clock, syncIntervalMs } = mirror.context
  let synced = mirror.definition
  let dueMs = 0
  while (!mirror.signal.aborted) {
    if (isOwner() && (clock.monotonic() >= dueMs || synced !== mirror.definition)) {
      synced = mirror.definition
      await report(mirror, await syncOnce(mirror))
      dueMs = clock.monotonic() + syncIntervalMs
    }
    await sleep(clock, tickMs, mirror.signal)
  }
}

async function syncOnce(mirror: Mirror): Promise<SyncErrors> {
  let topics = {}
  try {
    await mirror.context.store.configs.catchUp()
    const sync = await TopicSync.begin(mirror)
    topics = await sync.syncAll()
    const passes = [syncResources(mirror), syncGroups(mirror, mirror.activeLinks)] as const
    await Promise.allSettled(passes)
    const [warnings] = await Promise.all(passes)
    return { topics, warnings: [...sync.warnings, ...warnings] }
  } catch (error) {
    return { topics, mirror: messageOf(error) }
  }
}

async function report({ definition, context, signal }: Mirror, errors: SyncErrors): Promise<void> {
  const { store, logger } = context
  const stored = store.syncErrors.get(definition.id)
  if (signal.aborted || isDeepStrictEqual(stored, errors)) return
  const reason = errors.mirror ?? Object.values(errors.topics)[0]
  if (reason !== undefined) logger.warn('mirror-sync-failed', { mirror: definition.name, reason })
  for (const reason of new Set(errors.warnings).difference(new Set(stored?.warnings)))
    logger.warn('mirror-sync-incomplete', { mirror: definition.name, reason })
  // The next pass repeats a report that is lost.
  await store.report(store.syncErrors.record(definition.id, errors)).catch(() => {})
}
