/**
 * Applies the merges of ACLs, quotas and group configs, until a mirror's first promotion.
 * settings-merge.ts computes the merges.
 */
import { hasPromoted, type Mirror } from '../mirror.ts'
import { type Merge, mergeSettings, type Settings } from './settings-merge.ts'

const maxChunkLength = 500

export interface SettingsSync {
  readonly kind: 'acls' | 'quotas' | 'group-configs'
  readonly source: Settings
  readonly target: Settings
  /** Writes changes to the target, and resolves with the keys of those that have failed. */
  apply(changes: Merge['changes']): Promise<readonly string[]>
}

/**
 * Resolves with the differences that remain: the conflicts and, after a promotion, all changes.
 *
 * Applications then run in both clusters, and the mirror cannot know for which of them a change is
 * meant. For example, an operator revokes a transactional id on the source to fence a producer that
 * has moved. The same change on the target would stop that producer where it now runs.
 */
export async function syncSettings(
  mirror: Mirror,
  { kind, source, target, apply }: SettingsSync,
): Promise<Merge> {
  const { store } = mirror.context
  const prefix = `${mirror.definition.id}/${kind}/`
  const stored = [...store.copiedSettings].filter(([key]) => key.startsWith(prefix))
  const copied = new Map(stored.map(([key, value]) => [key.slice(prefix.length), value]))
  const merge = mergeSettings(source, target, copied)
  if (merge.changes.size === 0) return merge
  // Another worker may have promoted a topic before the source was read.
  await store.configs.catchUp()
  if (hasPromoted(store, mirror.definition)) return merge
  const remember = (entries: readonly (readonly [string, number | null])[]) =>
    store.report(...entries.map(([key, value]) => store.copiedSettings.record(prefix + key, value)))
  const changes = [...merge.changes]
  // An addition is remembered first, so that it can be revoked even after a crash.
  const added = changes.filter(([key, value]) => !target.has(key) && copied.get(key) !== value)
  await inChunks(added, remember)
  const failed = new Set(await apply(merge.changes))
  const updated = changes.filter(([key]) => target.has(key) && !failed.has(key))
  await inChunks(updated, remember)
  return { changes: new Map(), conflicts: merge.conflicts }
}

export async function inChunks<T>(items: readonly T[], work: (chunk: T[]) => Promise<unknown>) {
  for (let from = 0; from < items.length; from += maxChunkLength)
    await work(items.slice(from, from + maxChunkLength))
}
