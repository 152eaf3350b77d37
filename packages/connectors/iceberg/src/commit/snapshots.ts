/** The decisions of a commit: its snapshot, its change to the table, and what it merges. */
import type { Random } from '@naru/base'
import { type DataFile, fileContent, type ManifestFormat } from '../spec/manifest.ts'
import type { ManifestFile } from '../spec/manifest-list.ts'
import {
  headOf,
  integerProperty,
  isEnabled,
  type Properties,
  refOf,
  type Snapshot,
  type SnapshotId,
  type TableChange,
  type TableMetadata,
} from '../spec/metadata.ts'
import { fingerprintOf } from './file-names.ts'

/** The summary key that names the connector that wrote a snapshot. */
export const connectorKey = 'naru.connector'

/** A merge holds its inputs and its output in memory, compressed. */
const maxManifestBytes = 32 << 20

export type FileSize = Pick<DataFile, 'content' | 'record_count' | 'file_size_in_bytes'>

export interface SnapshotContent {
  readonly id: SnapshotId
  readonly connector: string
  readonly branch: string
  readonly schemaId: number
  readonly added: readonly FileSize[]
  readonly removed: readonly FileSize[]
}

/** A positive int64 that is too large for a number, so that `parseJson` returns a bigint. */
export function newSnapshotId(random: Random): bigint {
  return (random.bytes(8).readBigUInt64BE() >> 2n) | (1n << 62n)
}

export function nextSnapshot(
  table: TableMetadata,
  content: SnapshotContent,
  manifestList: string,
  nowMs: number,
): Snapshot {
  const parent = headOf(table, content.branch)
  return {
    'snapshot-id': content.id,
    'parent-snapshot-id': parent?.['snapshot-id'],
    'sequence-number': table['last-sequence-number'] + 1,
    // Time travel needs ordered timestamps, and the clock of another writer may be ahead.
    'timestamp-ms': Math.max(nowMs, table['last-updated-ms']),
    'manifest-list': manifestList,
    summary: summaryOf(content, parent),
    'schema-id': content.schemaId,
  }
}

const isData = (file: FileSize) => file.content === fileContent.data
const rowsOf = (content: number) => (file: FileSize) =>
  file.content === content ? file.record_count : 0n

/** The name of each count in a summary, the verb for its decrease, and what a file adds to it. */
const counts: readonly (readonly [string, string, (file: FileSize) => bigint])[] = [
  ['data-files', 'deleted', (file) => BigInt(isData(file))],
  ['records', 'deleted', rowsOf(fileContent.data)],
  ['files-size', 'removed', (file) => file.file_size_in_bytes],
  ['delete-files', 'removed', (file) => BigInt(!isData(file))],
  ['position-deletes', 'removed', rowsOf(fileContent.positionDeletes)],
  ['equality-deletes', 'removed', rowsOf(fileContent.equalityDeletes)],
]

function summaryOf({ connector, added, removed }: SnapshotContent, parent: Snapshot | undefined) {
  // A compaction in Iceberg's Java library looks for conflicting deletes in no append or replace.
  const operation = removed.length === 0 && added.every(isData) ? 'append' : 'overwrite'
  const summary: Record<string, string> = { operation, [connectorKey]: connector }
  for (const [name, verb, countOf] of counts) {
    const sum = (files: readonly FileSize[]) => files.reduce((n, file) => n + countOf(file), 0n)
    const [more, fewer] = [sum(added), sum(removed)]
    if (more > 0n) summary[`added-${name}`] = String(more)
    if (fewer > 0n) summary[`${verb}-${name}`] = String(fewer)
    // A total that the parent does not state stays unknown.
    const before = parent === undefined ? '0' : (parent.summary?.[`total-${name}`] ?? '')
    if (/^\d+$/.test(before)) summary[`total-${name}`] = String(BigInt(before) + more - fewer)
  }
  return summary
}

/** Adds a snapshot and sets properties, unless the branch has moved since `table` was loaded. */
export function appendChange(
  table: TableMetadata,
  branch: string,
  snapshot: Snapshot,
  properties: Properties,
): TableChange {
  const ref = refOf(table, branch)
  return {
    requirements: [
      { type: 'assert-table-uuid', uuid: table['table-uuid'] },
      { type: 'assert-ref-snapshot-id', ref: branch, 'snapshot-id': ref?.['snapshot-id'] ?? null },
    ],
    updates: [
      { action: 'add-snapshot', snapshot },
      {
        // The update replaces the ref, including its retention settings.
        ...ref,
        action: 'set-snapshot-ref',
        'ref-name': branch,
        type: 'branch',
        'snapshot-id': snapshot['snapshot-id'],
      },
      { action: 'set-properties', updates: properties },
    ],
  }
}

export function targetManifestBytes(properties: Properties): number {
  const configured = integerProperty(properties, 'commit.manifest.target-size-bytes', 8 << 20)
  return Math.min(configured, maxManifestBytes)
}

/**
 * The manifests to rewrite as one, or none. Only the sink's own small manifests of the current
 * format qualify: those of other writers may have fields that a rewrite would lose.
 */
export function manifestsToMerge(
  manifests: readonly ManifestFile[],
  format: Pick<ManifestFormat, 'fingerprint' | 'specId'>,
  properties: Properties,
): ManifestFile[] {
  if (!isEnabled(properties, 'commit.manifest-merge.enabled')) return []
  const minCount = integerProperty(properties, 'commit.manifest.min-count-to-merge', 100)
  const targetBytes = targetManifestBytes(properties)
  const candidates = manifests.filter(
    (manifest) =>
      fingerprintOf(manifest.manifest_path) === format.fingerprint &&
      manifest.partition_spec_id === format.specId &&
      manifest.manifest_length <= targetBytes / 2,
  )
  if (candidates.length < Math.max(minCount, 2)) return []
  let bytes = 0
  // The oldest are last in a list, and neighbors in time tend to share partitions.
  return candidates.toReversed().filter(({ manifest_length }) => {
    bytes += Number(manifest_length)
    return bytes <= targetBytes
  })
}
