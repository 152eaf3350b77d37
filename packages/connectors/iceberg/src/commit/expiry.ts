/**
 * Expires a connector's own snapshots (table spec, "Snapshot Retention Policy"). Only files that
 * the sink has written are ever deleted.
 */
import { isAssertionFailure } from '@naru/base'
import { readAvro } from '../spec/avro.ts'
import { entryStatus, type ManifestEntry } from '../spec/manifest.ts'
import {
  directoryOf,
  integerProperty,
  isEnabled,
  type Snapshot,
  type SnapshotId,
  type TableChange,
  type TableMetadata,
} from '../spec/metadata.ts'
import { isOwnFile } from './file-names.ts'
import { connectorKey } from './snapshots.ts'
import type { Table } from './table.ts'

const defaultMaxAgeMs = 5 * 86_400_000
/** Bounds the time for which one round delays the records. */
const maxSnapshotsPerRound = 100

/**
 * The oldest snapshots of the connector that neither a ref nor the table's policy retains, and that
 * have no remaining ancestor. An ancestor would be cut off and look rolled back, and the engine
 * that expires it would delete its data files, which are live.
 */
export function expiredSnapshots(table: TableMetadata, connector: string, nowMs: number) {
  const { properties, snapshots } = table
  if (!isEnabled(properties, 'gc.enabled')) return []
  const maxAgeMs = integerProperty(
    properties,
    'history.expire.max-snapshot-age-ms',
    defaultMaxAgeMs,
  )
  const minCount = integerProperty(properties, 'history.expire.min-snapshots-to-keep', 1)
  const byId = new Map(snapshots.map((snapshot) => [snapshot['snapshot-id'], snapshot]))
  const retained = new Set<SnapshotId>()
  const ancestors = new Set<SnapshotId>()
  for (const ref of Object.values(table.refs)) {
    retained.add(ref['snapshot-id'])
    if (ref.type !== 'branch') continue
    const oldestMs = nowMs - Number(ref['max-snapshot-age-ms'] ?? maxAgeMs)
    let snapshot = byId.get(ref['snapshot-id'])
    for (let depth = 0; snapshot !== undefined && depth < snapshots.length; depth++) {
      ancestors.add(snapshot['snapshot-id'])
      if (
        depth < (ref['min-snapshots-to-keep'] ?? minCount) ||
        snapshot['timestamp-ms'] >= oldestMs
      )
        retained.add(snapshot['snapshot-id'])
      snapshot = byId.get(snapshot['parent-snapshot-id'] ?? -1)
    }
  }
  const candidates = snapshots
    .filter(({ summary }) => summary?.[connectorKey] === connector)
    .filter(({ 'snapshot-id': id }) => !retained.has(id))
    .filter((each) => ancestors.has(each['snapshot-id']) || each['timestamp-ms'] < nowMs - maxAgeMs)
    .sort(bySequence)
  const expired: Snapshot[] = []
  for (const snapshot of candidates) {
    if (byId.has(snapshot['parent-snapshot-id'] ?? -1)) continue
    byId.delete(snapshot['snapshot-id'])
    if (expired.push(snapshot) === maxSnapshotsPerRound) break
  }
  return expired
}

/** Removes snapshots unless a ref has moved, perhaps back to one of them. */
export function expiryChange(table: TableMetadata, expired: readonly Snapshot[]): TableChange {
  return {
    requirements: [
      { type: 'assert-table-uuid', uuid: table['table-uuid'] },
      ...Object.entries(table.refs).map(
        ([ref, { 'snapshot-id': id }]) =>
          ({ type: 'assert-ref-snapshot-id', ref, 'snapshot-id': id }) as const,
      ),
    ],
    updates: [{ action: 'remove-snapshots', 'snapshot-ids': expired.map((s) => s['snapshot-id']) }],
  }
}

/**
 * The sink's own metadata files that only `expired` snapshots reference. The proof rests on the
 * table's current metadata alone, so it holds whatever the outcome of the removal was.
 *
 * @throws MissingFileError if another task is expiring snapshots too.
 */
export async function unreferencedFiles(
  table: Pick<Table, 'metadata' | 'manifestsOf'>,
  expired: readonly Snapshot[],
): Promise<string[]> {
  const { metadata } = table
  if (!isEnabled(metadata.properties, 'gc.enabled')) return []
  const directory = directoryOf(metadata, 'metadata')
  const live = new Set(metadata.snapshots.map((snapshot) => snapshot['manifest-list']))
  const removed = expired.filter((snapshot) => !live.has(snapshot['manifest-list']))
  const manifests = new Set<string>()
  for (const snapshot of removed) {
    for (const { manifest_path: location } of await table.manifestsOf(snapshot))
      if (isOwnFile(location, directory)) manifests.add(location)
  }
  // The next snapshot has all of the manifests unless it merged some, so one read is typical.
  const newest = removed.at(-1)
  const sorted = metadata.snapshots.toSorted(bySequence)
  const next = newest && sorted.find((snapshot) => bySequence(snapshot, newest) > 0)
  for (const snapshot of new Set(next ? [next, ...sorted] : sorted)) {
    if (manifests.size === 0) break
    for (const manifest of await table.manifestsOf(snapshot))
      manifests.delete(manifest.manifest_path)
  }
  const lists = removed.map((snapshot) => snapshot['manifest-list'] ?? '')
  return [...manifests, ...lists.filter((location) => isOwnFile(location, directory))]
}

/**
 * The sink's own data and delete files that `expired` snapshots have removed from the table. A
 * snapshot that does not descend from the removal, as on another branch, may still have them.
 *
 * @throws MissingFileError if another task is expiring snapshots too.
 */
export async function removedFiles(
  table: Pick<Table, 'metadata' | 'manifestsOf' | 'read'>,
  expired: readonly Snapshot[],
): Promise<string[]> {
  const { metadata } = table
  if (!isEnabled(metadata.properties, 'gc.enabled')) return []
  const lineage = [...expired, ...metadata.snapshots].sort(bySequence)
  const files: string[] = []
  for (const snapshot of expired) {
    if (snapshot.summary?.['operation'] !== 'overwrite') continue
    const descendants = new Set<SnapshotId | undefined>()
    for (const { 'snapshot-id': id, 'parent-snapshot-id': parent } of lineage)
      if (parent === snapshot['snapshot-id'] || descendants.has(parent)) descendants.add(id)
    if (!metadata.snapshots.every((each) => descendants.has(each['snapshot-id']))) continue
    for (const manifest of await table.manifestsOf(snapshot)) {
      const isNew = manifest.added_snapshot_id === BigInt(snapshot['snapshot-id'])
      if (!isNew || manifest.deleted_files_count === 0) continue
      const { items } = await readAvro<ManifestEntry>(await table.read(manifest.manifest_path))
      for await (const { status, data_file } of items)
        if (status === entryStatus.deleted) files.push(data_file.file_path)
    }
  }
  return files.filter((location) => isOwnFile(location, directoryOf(metadata, 'data')))
}

function bySequence(a: Snapshot, b: Snapshot): number {
  return (a['sequence-number'] ?? 0) - (b['sequence-number'] ?? 0)
}

/** One round, on freshly loaded metadata. A failure loses nothing, and is only logged. */
export async function expireSnapshots(table: Table): Promise<void> {
  const { connectorName, clock, logger } = table.context
  try {
    const expired = expiredSnapshots(table.metadata, connectorName, clock.now())
    if (expired.length === 0) return
    if ((await table.commit(expiryChange(table.metadata, expired))) === 'conflict') return
    await table.refresh()
    const removed = await removedFiles(table, expired)
    await table.discard([...removed, ...(await unreferencedFiles(table, expired))])
  } catch (err) {
    if (isAssertionFailure(err)) throw err
    logger.warn('iceberg-expiry-failed', { table: table.name, err })
  }
}
