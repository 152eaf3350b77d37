import { mapConcurrently } from '@naru/async'
import { AttemptCache } from '../commit/attempt-cache.ts'
import { type SnapshotDraft, SnapshotWriter } from '../commit/snapshot-writer.ts'
import type { Table } from '../commit/table.ts'
import type { IcebergConfig } from '../keys.ts'
import {
  type FileLister,
  type LiveFile,
  manifestFormatOf,
  type SnapshotFiles,
} from '../read/live-files.ts'
import { readRows } from '../read/parquet-reader.ts'
import type { Positions } from '../read/positions.ts'
import { readDeletes } from '../read/scan.ts'
import type { DataFile } from '../spec/manifest.ts'
import { headOf, type TableMetadata } from '../spec/metadata.ts'
import type { Row } from '../spec/partitioning.ts'
import { complete, type NetChanges } from './changes.ts'
import type { Backfill } from './columns.ts'
import { planCompaction } from './compaction.ts'
import { type RowBatches, writeDeletes, writeRows } from './file-output.ts'
import { type KeyIndex, KeySet, type Matches } from './key-index.ts'
import type { RowMigration, RowShaper } from './row-shaper.ts'

export interface DeltaContext {
  readonly table: Table
  readonly branch: string
  readonly config: IcebergConfig
  readonly lister: FileLister
  readonly index: KeyIndex
}

export interface DeltaContent extends Pick<SnapshotDraft, 'properties' | 'change' | 'finish'> {
  readonly shaper: RowShaper
  readonly changes: NetChanges
  /** New values for a column of the existing rows. If there are any, every file is rewritten. */
  readonly backfills: readonly Backfill[]
}

/** A data file of the snapshot that an attempt starts from. */
interface Target {
  readonly file: LiveFile
  readonly deletes: readonly LiveFile[]
  /** The live rows that the commit replaces or deletes. */
  readonly matches: Matches
  /** All deleted rows, including `matches`. Undefined if no row of the file has a changed key. */
  readonly deleted: Positions | undefined
}

const concurrency = 4
/** After this many attempts, a commit omits its compaction, so that the new rows get through. */
const maxAttemptsWithCompaction = 3

/**
 * Commits changes by key as new rows and position deletes. Each attempt finds the positions in the
 * snapshot that it asserts, so no concurrent compaction or delete can invalidate them. It reuses
 * what the previous attempt has derived from the same files.
 */
export class RowDelta {
  readonly writer: SnapshotWriter
  readonly #context: DeltaContext
  readonly #matches = new AttemptCache<Matches>()
  readonly #deleted = new AttemptCache<Positions>()
  readonly #outputs = new AttemptCache<readonly DataFile[]>()
  #keys: KeySet | undefined
  /** Identifies the columns and changes that the cached values are for. */
  #scope = ''
  #attempts = 0

  constructor(context: DeltaContext) {
    this.#context = context
    this.writer = new SnapshotWriter(context.table, context.branch)
  }

  /**
   * Returns whether the catalog has confirmed the commit.
   * @param scope Equal for attempts with equal content.
   */
  async attempt(metadata: TableMetadata, content: DeltaContent, scope: string): Promise<boolean> {
    const { lister, index, branch } = this.#context
    const { shaper, changes, properties, change } = content
    const { schema } = shaper.layout.definition
    for (const cache of [this.#matches, this.#deleted, this.#outputs]) cache.nextAttempt()
    if (scope !== this.#scope) this.#keys = undefined
    this.#scope = scope
    this.#attempts++
    const keys = this.#keys ?? new KeySet(schema, shaper.key, changes.byKey)
    this.#keys = keys
    const columnIds = shaper.key.map(({ field }) => field.id)
    const files = await lister.list(headOf(metadata, branch), columnIds)
    index.retain(files.data, shaper.key)
    const targets = await inParallel(changes.clears ? [] : files.data, (file) =>
      this.#locate(file, files.deletesOf(file), keys),
    )
    const added = [...(await this.#writeChanges(targets, content))]
    const groups = this.#groupsToRewrite(targets, content)
    const migration = shaper.migration(content.backfills)
    for (const group of groups) {
      const rows = this.#remainingRows(group, migration)
      added.push(...(await this.#output(`rewrite ${signatureOf(group)}`, shaper, rows)))
    }
    const rewritten = new Set(groups.flat())
    const kept = targets.filter((target) => !rewritten.has(target) && !isEmpty(target))
    return this.writer.attempt(metadata, {
      schemaId: schema['schema-id'],
      added: [
        { format: shaper.layout.manifestFormat, files: added },
        ...(await this.#writeDeletes(metadata, kept)),
      ],
      removed: removedFiles(files, kept),
      properties,
      finish: content.finish,
      ...(change && { change }),
    })
  }

  async #locate(file: LiveFile, deletes: readonly LiveFile[], keys: KeySet): Promise<Target> {
    const untouched = { file, deletes, matches: new Map(), deleted: undefined }
    if (!keys.mayBeIn(file)) return untouched
    const key = `${this.#scope} ${file.file_path}`
    const found = await this.#matches.get(key, () => this.#context.index.find(file, keys))
    if (found.size === 0) return untouched
    const earlier = await this.#deleted.get(signatureOf([untouched]), () =>
      readDeletes(this.#context.table, file, deletes),
    )
    const matches = new Map(found.entries().filter(([position]) => !earlier.has(position)))
    return { file, deletes, matches, deleted: earlier.with(matches.keys()) }
  }

  /**
   * Writes the new rows. A *partial* row lacks values that the database's log has omitted, and
   * takes them from the row that it replaces.
   */
  #writeChanges(targets: readonly Target[], { shaper, changes }: DeltaContent) {
    const { table } = this.#context
    const { schema } = shaper.layout.definition
    const writes = [...changes.byKey.values()].filter(({ op }) => op === 'write')
    const partials = new Map(writes.flatMap((it) => (it.missing.length > 0 ? [[it.key, it]] : [])))
    // A table that was appended to may have several rows with one key.
    const sources = targets.flatMap(({ file, matches }) =>
      [...matches].flatMap(([position, key]) => {
        const change = partials.get(key)
        return change !== undefined && partials.delete(key) ? { file, position, change } : []
      }),
    )
    async function* rows(): AsyncGenerator<Row[]> {
      const omitted = { table: table.name, count: partials.size }
      if (omitted.count > 0) table.context.logger.warn('iceberg-partial-rows-omitted', omitted)
      yield writes.flatMap(({ row, missing }) => (missing.length === 0 ? [row] : []))
      for (const [file, group] of Map.groupBy(sources, ({ file }) => file)) {
        const within = (start: number, end: number) =>
          group.filter(({ position }) => position >= start && position < end)
        const columnIds = shaper.idsOf(new Set(group.flatMap(({ change }) => change.missing)))
        const isNeeded = (start: number, end: number) => within(start, end).length > 0
        for await (const { start, rows } of readRows(table, file, schema, { columnIds, isNeeded }))
          yield within(start, start + rows.length).map(({ position, change }) =>
            complete(change, rows[position - start] as Row),
          )
      }
    }
    const byFile = [...Map.groupBy(sources, ({ file }) => file.file_path)]
    const signature = byFile.map(([path, group]) => `${path} ${group.map((it) => it.position)}`)
    return this.#output(`changes ${signature}`, shaper, rows())
  }

  #groupsToRewrite(targets: readonly Target[], { shaper, backfills }: DeltaContent): Target[][] {
    const remaining = targets.filter((target) => !isEmpty(target))
    if (backfills.length > 0) return remaining.map((target) => [target])
    if (this.#attempts > maxAttemptsWithCompaction) return []
    const usages = remaining.map((target) => {
      const { file, deletes, deleted } = target
      const own = deletes.filter(({ referenced }) => referenced !== undefined)
      const rows = Number(file.record_count)
      const estimate = own.reduce((sum, each) => sum + Number(each.record_count), 0)
      const deletedRows = deleted?.size ?? Math.min(estimate, rows)
      const bytes = Number(file.file_size_in_bytes)
      return { target, partitionId: file.partitionId, bytes, rows, deletedRows }
    })
    const groups = planCompaction(usages, shaper.layout.targetFileBytes)
    return groups.map((group) => group.map(({ target }) => target))
  }

  async *#remainingRows(group: readonly Target[], migration: RowMigration): AsyncGenerator<Row[]> {
    const { table } = this.#context
    for (const { file, deletes, deleted: known } of group) {
      const deleted = known ?? (await readDeletes(table, file, deletes))
      for await (const { start, rows } of readRows(table, file, migration.schema))
        yield rows.filter((_, index) => !deleted.has(start + index)).map(migration.apply)
    }
  }

  /** Writes one delete file for each changed data file, which also has its earlier deletes. */
  async #writeDeletes(metadata: TableMetadata, kept: readonly Target[]) {
    const { table, config } = this.#context
    const changed = kept.filter(({ matches }) => matches.size > 0)
    const added: SnapshotDraft['added'][number][] = []
    for (const [specId, group] of Map.groupBy(changed, ({ file }) => file.specId)) {
      const files = await inParallel(group, (target) =>
        this.#cached(`deletes ${signatureOf([target])}`, () =>
          writeDeletes(table, config, target.file, target.deleted as Positions),
        ),
      )
      added.push({ format: manifestFormatOf(metadata, specId, 1), files: files.flat() })
    }
    return added
  }

  #output(key: string, { layout }: RowShaper, rows: RowBatches): Promise<readonly DataFile[]> {
    const { table, config } = this.#context
    return this.#cached(key, () => writeRows(table, layout, config, rows))
  }

  async #cached(key: string, write: () => Promise<readonly DataFile[]>) {
    const files = await this.#outputs.get(`${this.#scope} ${key}`, write)
    this.writer.adopt(files)
    return files
  }
}

function isEmpty({ file, deleted }: Target): boolean {
  return deleted?.size === Number(file.record_count)
}

function signatureOf(targets: readonly Target[]): string {
  const files = targets.flatMap(({ file, deletes }) => [file, ...deletes])
  return files.map((file) => file.file_path).join()
}

/** The other data files, and the delete files that are replaced or apply to no remaining file. */
function removedFiles({ data, deletes }: SnapshotFiles, kept: readonly Target[]): LiveFile[] {
  const needed = new Set(
    kept.flatMap(({ file, deletes, matches }) => [
      file,
      ...deletes.filter(({ referenced }) => matches.size === 0 || referenced === undefined),
    ]),
  )
  return [...data, ...deletes].filter((file) => !needed.has(file))
}

function inParallel<Item, Result>(items: readonly Item[], task: (item: Item) => Promise<Result>) {
  return mapConcurrently(items, concurrency, task, { stopsOnFailure: true })
}
