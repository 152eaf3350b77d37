/** Writes the manifests of one snapshot, and commits it. */
import { type LiveFile, liveEntries, manifestFormatOf } from '../read/live-files.ts'
import {
  type DataFile,
  entryStatus,
  type ManifestEntry,
  type ManifestFormat,
} from '../spec/manifest.ts'
import { encodeManifestList, type ManifestFile } from '../spec/manifest-list.ts'
import {
  directoryOf,
  headOf,
  type Properties,
  type TableChange,
  type TableMetadata,
} from '../spec/metadata.ts'
import { AttemptCache } from './attempt-cache.ts'
import { manifestListName, manifestName } from './file-names.ts'
import {
  appendChange,
  manifestsToMerge,
  newSnapshotId,
  nextSnapshot,
  targetManifestBytes,
} from './snapshots.ts'
import type { Table } from './table.ts'

export interface SnapshotDraft {
  readonly schemaId: number
  /** The files of each new manifest. */
  readonly added: readonly { format: ManifestFormat; files: readonly DataFile[] }[]
  readonly removed: readonly LiveFile[]
  readonly properties: Properties
  /** Applies before the snapshot, in the same commit. */
  readonly change?: TableChange
  /** Rewrites the whole commit before it is sent. */
  readonly finish?: ((change: TableChange) => TableChange) | undefined
}

/** A manifest that has been written, but has no sequence number before it is committed. */
interface NewManifest extends Omit<ManifestFile, 'sequence_number' | 'min_sequence_number'> {
  readonly min_sequence_number: bigint | undefined
}

/**
 * Each attempt requires the branch to still be at the snapshot from which the attempt was derived.
 * Retrying after an unknown outcome is therefore safe: of two attempts that are based on the same
 * snapshot, the catalog applies at most one.
 */
export class SnapshotWriter {
  readonly #table: Table
  readonly #branch: string
  readonly #snapshotId: bigint
  /** The files of all attempts. */
  readonly #written = new Set<string>()
  readonly #manifests = new AttemptCache<NewManifest>()
  #attempts = 0
  #hasUnknownAttempt = false

  constructor(table: Table, branch: string) {
    this.#table = table
    this.#branch = branch
    this.#snapshotId = newSnapshotId(table.context.random)
  }

  /** Takes over new files, to delete those that end up in no snapshot. */
  adopt(files: readonly DataFile[]): void {
    for (const file of files) this.#written.add(file.file_path)
  }

  /** Deletes the written files, unless a commit was sent, whose snapshot may reference them. */
  async abandon(): Promise<void> {
    if (this.#attempts === 0) await this.#table.discard(this.#written)
  }

  /** Whether an attempt has been applied, whatever its response was. */
  isIn({ snapshots }: TableMetadata): boolean {
    return snapshots.some((snapshot) => snapshot['snapshot-id'] === this.#snapshotId)
  }

  /** Returns whether the catalog has confirmed the commit. */
  async attempt(metadata: TableMetadata, draft: SnapshotDraft): Promise<boolean> {
    const { connectorName: connector, clock, random } = this.#table.context
    const [id, branch] = [this.#snapshotId, this.#branch]
    const manifests = await this.#manifestsAfter(metadata, draft)
    const location = this.#locate(manifestListName(random, id, this.#attempts + 1))
    const added = draft.added.flatMap(({ files }) => files)
    const content = { ...draft, id, connector, branch, added }
    const snapshot = nextSnapshot(metadata, content, location, clock.now())
    const list = encodeManifestList(manifests, snapshot, random.bytes(16))
    await this.#table.files.write(location, list)
    const { requirements, updates } = appendChange(metadata, branch, snapshot, draft.properties)
    this.#attempts++
    const change = {
      requirements: [...requirements, ...(draft.change?.requirements ?? [])],
      updates: [...(draft.change?.updates ?? []), ...updates],
    }
    const outcome = await this.#table.commit(draft.finish?.(change) ?? change)
    this.#hasUnknownAttempt ||= outcome === 'unknown'
    if (outcome !== 'committed') return false
    // Delete nothing after an unknown outcome. A catalog that is not atomic may acknowledge this
    // attempt but keep the earlier one, which needs its files.
    if (this.#hasUnknownAttempt) return true
    const used = [...manifests.map((it) => it.manifest_path), ...added.map((it) => it.file_path)]
    await this.#table.discard(this.#written.difference(new Set([location, ...used])))
    return true
  }

  /** The manifests of the next snapshot, newest first. */
  async #manifestsAfter(metadata: TableMetadata, draft: SnapshotDraft): Promise<ManifestFile[]> {
    this.#manifests.nextAttempt()
    const parent = headOf(metadata, this.#branch)
    const existing = (parent === undefined ? [] : await this.#table.manifestsOf(parent)).filter(
      (manifest) => manifest.added_files_count + manifest.existing_files_count > 0,
    )
    const sequence_number = BigInt(metadata['last-sequence-number'] + 1)
    const write = async (key: string, format: ManifestFormat, entries: Entries) => {
      const manifest = await this.#manifests.get(`${format.fingerprint} ${key}`, () =>
        this.#writeManifest(format, entries),
      )
      const min_sequence_number = manifest.min_sequence_number ?? sequence_number
      return { ...manifest, sequence_number, min_sequence_number }
    }
    const added: ManifestFile[] = []
    for (const { format, files } of draft.added.filter(({ files }) => files.length > 0)) {
      const key = files.map((file) => file.file_path).join()
      added.push(await write(key, format, files.map(this.#addedEntry, this)))
    }
    const removed = Map.groupBy(draft.removed, (file) => file.manifest)
    const rewritten: ManifestFile[] = []
    const kept = new Set(existing)
    for (const { format, inputs } of rewritesOf(metadata, existing, draft, removed)) {
      const paths = inputs.map((manifest) => manifest.manifest_path)
      const gone = paths.flatMap((path) => removed.get(path) ?? []).map((file) => file.file_path)
      const entries = this.#carriedEntries(format, inputs, new Set(gone))
      rewritten.push(await write(`${paths} ${gone}`, format, entries))
      for (const input of inputs) kept.delete(input)
    }
    return [...added, ...kept, ...rewritten]
  }

  #addedEntry(file: DataFile): ManifestEntry {
    return {
      status: entryStatus.added,
      snapshot_id: this.#snapshotId,
      sequence_number: null,
      file_sequence_number: null,
      data_file: file,
    }
  }

  /**
   * The entries keep their sequence numbers, which decide the delete files that apply to them.
   * Those of removed files tell other engines of a conflict, and what to delete when the snapshot
   * expires.
   */
  async *#carriedEntries(
    format: ManifestFormat,
    manifests: readonly ManifestFile[],
    removed: ReadonlySet<string>,
  ): AsyncGenerator<ManifestEntry> {
    for (const manifest of manifests)
      for await (const entry of liveEntries(this.#table, manifest, format))
        yield removed.has(entry.data_file.file_path)
          ? { ...entry, status: entryStatus.deleted, snapshot_id: this.#snapshotId }
          : { ...entry, status: entryStatus.existing }
  }

  async #writeManifest(format: ManifestFormat, entries: Entries): Promise<NewManifest> {
    const { random } = this.#table.context
    const { bytes, files, rows, ...encoded } = await format.encode(entries, random.bytes(16))
    const location = this.#locate(manifestName(random, format.fingerprint))
    await this.#table.files.write(location, bytes)
    return {
      manifest_path: location,
      manifest_length: BigInt(bytes.length),
      partition_spec_id: format.specId,
      content: format.content,
      min_sequence_number: encoded.minSequenceNumber,
      added_snapshot_id: this.#snapshotId,
      added_files_count: files[entryStatus.added],
      existing_files_count: files[entryStatus.existing],
      deleted_files_count: files[entryStatus.deleted],
      added_rows_count: rows[entryStatus.added],
      existing_rows_count: rows[entryStatus.existing],
      deleted_rows_count: rows[entryStatus.deleted],
      partitions: encoded.partitions,
      key_metadata: null,
    }
  }

  #locate(name: string): string {
    const location = `${directoryOf(this.#table.metadata, 'metadata')}/${name}`
    this.#written.add(location)
    return location
  }
}

type Entries = Iterable<ManifestEntry> | AsyncIterable<ManifestEntry>

/** The groups of manifests to rewrite as one each: those with removed files, and the small ones. */
function* rewritesOf(
  metadata: TableMetadata,
  existing: readonly ManifestFile[],
  { added }: SnapshotDraft,
  removed: ReadonlyMap<string, unknown>,
) {
  const { properties } = metadata
  const selected = new Set([
    ...added.flatMap(({ format }) => manifestsToMerge(existing, format, properties)),
    ...existing.filter((manifest) => removed.has(manifest.manifest_path)),
  ])
  const targetBytes = targetManifestBytes(properties)
  const kindOf = (manifest: ManifestFile) => `${manifest.partition_spec_id} ${manifest.content}`
  for (const group of Map.groupBy(selected, kindOf).values()) {
    const { partition_spec_id, content } = group[0] as ManifestFile
    const format = manifestFormatOf(metadata, partition_spec_id, content)
    let inputs: ManifestFile[] = []
    let bytes = 0
    for (const manifest of group) {
      if (inputs.length > 0 && bytes + Number(manifest.manifest_length) > targetBytes) {
        yield { format, inputs }
        inputs = []
        bytes = 0
      }
      inputs.push(manifest)
      bytes += Number(manifest.manifest_length)
    }
    yield { format, inputs }
  }
}
