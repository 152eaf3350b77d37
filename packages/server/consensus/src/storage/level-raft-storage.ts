/**
 * Raft storage in one directory: entries in LevelDB, hard state and snapshots in separate files.
 * The hard state is made durable before the entries of the same write, so no entry's term exceeds
 * the stored term.
 */
import { DecodeError, type FileSystem, isLevelCorruption, type Logger, max, min } from '@naru/base'
import { copyFile } from '@naru/log'
import { type Entry, entriesAfter, type Persist, type Snapshot, type StoredState } from '@naru/raft'
import { MetadataStoreError } from '../errors.ts'
import { decodeEntry, encodeEntry, type StoredEntry } from './entry-codec.ts'
import { HardStateFile, type HardStateRecord } from './hard-state-file.ts'
import { isLevelLogCorrupt } from './level-logs.ts'
import { type BinaryLevel, openLevel, openOrRepair, repairLevel } from './level-store.ts'
import type { RaftStorage } from './raft-storage.ts'
import { SnapshotFiles } from './snapshot-files.ts'

/** How many entries the durable index in the hard state may lag behind the log. */
const flushedIndexStep = 1_000n
const lostHint =
  'If the other voters have a majority, replace the disk as described in docs/guides/RECOVERY.md'

export interface RaftStorageOptions {
  readonly directory: string
  readonly fileSystem: FileSystem
  readonly logger: Logger
  /** Whether the directory was restored from a copy. */
  readonly isCopy?: boolean
  /** Awaited before LevelDB writes, since it cannot continue after ENOSPC. */
  readonly ensureSpace?: (() => Promise<void>) | undefined
}

type Operation =
  | { readonly type: 'del'; readonly key: Buffer }
  | { readonly type: 'put'; readonly key: Buffer; readonly value: Buffer }

interface ScanResult {
  readonly entries: StoredEntry[]
  /** Keys of corrupt or superseded entries. */
  readonly unusable: Buffer[]
  readonly isCorrupt: boolean
  /** The index of the last valid entry, even if a snapshot has superseded it, or 0. */
  readonly lastIndex: bigint
}

export class LevelRaftStorage implements RaftStorage {
  readonly #level: BinaryLevel
  readonly #hardState: HardStateFile
  readonly #snapshots: SnapshotFiles
  readonly #ensureSpace: RaftStorageOptions['ensureSpace']
  readonly stored: StoredState
  /** Hash of the log up to each stored entry, from `#firstIndex` on. */
  #hashes: number[]
  #firstIndex: bigint
  /** Keys of unusable entries, which are retained for diagnosis until the next append. */
  #unusable: Buffer[]

  private constructor(parts: {
    level: BinaryLevel
    hardState: HardStateFile
    snapshots: SnapshotFiles
    scanned: ScanResult
    ensureSpace: RaftStorageOptions['ensureSpace']
  }) {
    this.#ensureSpace = parts.ensureSpace
    this.#level = parts.level
    this.#hardState = parts.hardState
    this.#snapshots = parts.snapshots
    const { newest: snapshot } = parts.snapshots
    const { entries: scanned, unusable } = parts.scanned
    this.#firstIndex = scanned[0]?.entry.index ?? (snapshot?.index ?? 0n) + 1n
    this.#hashes = scanned.map(({ hash }) => hash)
    this.#unusable = unusable
    const entries = scanned.map(({ entry }) => entry)
    const { hardState, recoveryEpoch, isRecovering, isRestored } = parts.hardState.record
    this.stored = {
      hardState,
      snapshot,
      entries: snapshot === undefined ? entries : entriesAfter(snapshot, entries),
      isRecovering,
      isRestored,
      recoveryEpoch,
    }
  }

  /** Throws METADATA_CORRUPT when term and vote are lost. */
  static async open(options: RaftStorageOptions): Promise<LevelRaftStorage> {
    const { directory, fileSystem, logger, ensureSpace, isCopy = false } = options
    await using opened = new AsyncDisposableStack()
    await fileSystem.makeDirectory(directory)
    const hardState = opened.use(
      await HardStateFile.open(fileSystem, `${directory}/hard-state`, { isCopy }),
    )
    if (hardState === undefined) throw hardStateLostError(directory)
    const snapshots = await SnapshotFiles.open(fileSystem, `${directory}/snapshots`, logger)
    await fileSystem.syncDirectory(directory)
    const isLogCorrupt = await isLevelLogCorrupt(fileSystem, directory)
    await ensureSpace?.()
    if (isLogCorrupt) await saveLevelLogs(fileSystem, directory)
    const { level, scanned } = await openEntries(options, snapshots.newest, hardState.record)
    opened.defer(() => level.close())
    if (hardState.isEmpty && (scanned.entries.at(-1)?.entry.term ?? 0n) > 0n)
      throw hardStateLostError(directory)
    const last = scanned.entries.at(-1)?.entry.index ?? snapshots.newest?.index ?? 0n
    const hasLostTail = max(last, scanned.lastIndex) < hardState.record.flushedIndex
    // Unlike an entry, a received snapshot does not prove that a term was stored.
    const mayHaveLostVote = hardState.isEmpty && snapshots.newest !== undefined
    if (isLogCorrupt || scanned.isCorrupt || hasLostTail || mayHaveLostVote) {
      logger.error('metadata-log-corrupt', { directory, lastValidIndex: last })
      // The recovery is recorded before anything is changed, so that a crash does not hide the
      // loss.
      const { recoveryEpoch } = hardState.record
      await hardState.write({
        recoveryEpoch: recoveryEpoch + 1,
        isRecovering: true,
        isRestored: false,
        flushedIndex: last,
      })
    }
    opened.move()
    return new LevelRaftStorage({ level, hardState, snapshots, scanned, ensureSpace })
  }

  async persist({ hardState, reset, entries }: Persist): Promise<void> {
    const from = reset === undefined ? entries[0]?.index : this.#firstIndex
    await this.#persistHardState(hardState, from)
    const operations: Operation[] = []
    if (from !== undefined) operations.push(...this.#takeUnusable())
    if (from !== undefined)
      for (const key of this.#truncateFrom(from)) operations.push({ type: 'del', key })
    if (reset !== undefined) this.#firstIndex = reset.index + 1n
    let hash = this.#hashes.at(-1) ?? 0
    for (const entry of entries) {
      const encoded = encodeEntry(entry, hash)
      hash = encoded.hash
      this.#hashes.push(hash)
      operations.push({ type: 'put', key: keyOf(entry.index), value: encoded.value })
    }
    if (operations.length === 0) return
    await this.#write(operations, { sync: true })
    const lastIndex = this.#lastIndex
    if (lastIndex / flushedIndexStep > this.#hardState.record.flushedIndex / flushedIndexStep) {
      await this.#hardState.write({ flushedIndex: lastIndex })
    }
    await this.#hardState.witness(lastIndex, this.#hashes.at(-1))
  }

  async markRestored(recoveryEpoch: number): Promise<void> {
    await this.#hardState.write({ isRecovering: true, isRestored: true, recoveryEpoch })
  }

  async markRecovered(): Promise<void> {
    await this.#hardState.write({ isRecovering: false, isRestored: false })
  }

  async compact(index: bigint): Promise<void> {
    const count = Number(index - this.#firstIndex + 1n)
    if (count <= 0) return
    const keys = this.#hashes
      .slice(0, count)
      .map((_, position) => keyOf(this.#firstIndex + BigInt(position)))
    this.#hashes = this.#hashes.slice(count)
    this.#firstIndex = index + 1n
    await this.#write(
      keys.map((key) => ({ type: 'del', key })),
      { sync: false },
    )
  }

  async #write(operations: Operation[], options: { sync: boolean }): Promise<void> {
    await this.#ensureSpace?.()
    await this.#level.batch(operations, options)
  }

  saveSnapshot(snapshot: Snapshot, data: Buffer): Promise<void> {
    return this.#snapshots.save(snapshot, data)
  }

  loadSnapshot(index: bigint): Promise<Buffer | undefined> {
    return this.#snapshots.load(index)
  }

  readSnapshot(index: bigint, offset: number, maxBytes: number) {
    return this.#snapshots.read(index, offset, maxBytes)
  }

  receive(_: Snapshot, offset: number, data: Buffer): Promise<void> {
    return this.#snapshots.receive(offset, data)
  }

  finishReceived(snapshot: Snapshot): Promise<Buffer | undefined> {
    return this.#snapshots.finishReceived(snapshot)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#level.close()
    await this.#hardState[Symbol.asyncDispose]()
  }

  get #lastIndex(): bigint {
    return this.#firstIndex + BigInt(this.#hashes.length) - 1n
  }

  /**
   * Lowers `flushedIndex` before truncating; otherwise a restart would report the entries as lost.
   */
  async #persistHardState(
    hardState: Persist['hardState'],
    from: bigint | undefined,
  ): Promise<void> {
    const { flushedIndex } = this.#hardState.record
    const isTruncating = from !== undefined && from <= flushedIndex
    if (hardState === undefined && !isTruncating && !this.#hardState.isEmpty) return
    const retainedIndex = from === undefined ? this.#lastIndex : min(from - 1n, this.#lastIndex)
    await this.#hardState.write({ ...(hardState && { hardState }), flushedIndex: retainedIndex })
  }

  #takeUnusable(): Operation[] {
    return this.#unusable.splice(0).map((key) => ({ type: 'del', key }))
  }

  /** Truncates the in-memory hashes from index `from`. Returns the keys to delete. */
  #truncateFrom(from: bigint): Buffer[] {
    const keys: Buffer[] = []
    for (let index = from; index <= this.#lastIndex; index++) keys.push(keyOf(index))
    this.#hashes.length -= keys.length
    return keys
  }
}

function keyOf(index: bigint): Buffer {
  const key = Buffer.alloc(8)
  key.writeBigUInt64BE(index)
  return key
}

/** LevelDB deletes a corrupt log when it opens, with the entries that it could not read. */
async function saveLevelLogs(fileSystem: FileSystem, directory: string): Promise<void> {
  await fileSystem.makeDirectory(`${directory}/lost`)
  for (const name of await fileSystem.list(directory)) {
    if (name.endsWith('.log'))
      await copyFile(fileSystem, `${directory}/${name}`, { to: `${directory}/lost/${name}` })
  }
}

/** Opens and reads the store, after a repair if needed. The scan reveals what a repair has lost. */
async function openEntries(
  { directory, fileSystem, logger }: RaftStorageOptions,
  snapshot: Snapshot | undefined,
  record: HardStateRecord,
): Promise<{ level: BinaryLevel; scanned: ScanResult }> {
  const repair = () => {
    logger.warn('metadata-store-damaged', { directory })
    return repairLevel(directory)
  }
  const open = async () => {
    const level = await openLevel(directory)
    try {
      return { level, scanned: await readEntries(level, snapshot, record) }
    } catch (error) {
      await level.close()
      throw error
    }
  }
  // Without `CURRENT`, LevelDB would create an empty store and delete the tables.
  const names = await fileSystem.list(directory)
  if (!names.includes('CURRENT') && names.some((name) => name.endsWith('.ldb'))) await repair()
  return openOrRepair(open, repair).catch((cause: unknown) => {
    if (!isLevelCorruption(cause)) throw cause
    const message = `Cannot read the metadata in ${directory}: its store is damaged beyond repair`
    throw new MetadataStoreError('METADATA_CORRUPT', { directory, message, hint: lostHint, cause })
  })
}

/** The valid contiguous entries after the snapshot. */
async function readEntries(
  level: BinaryLevel,
  snapshot: Snapshot | undefined,
  { flushedIndex, flushedHash }: HardStateRecord,
): Promise<ScanResult> {
  const stored: StoredEntry[] = []
  const unusable: Buffer[] = []
  let isCorrupt = false
  for await (const [key, value] of level.iterator()) {
    const next = isCorrupt ? undefined : decodeNext(key, value, stored.at(-1))
    const expectedHash = next?.entry.index === flushedIndex ? flushedHash : undefined
    if (next === undefined || next.hash !== (expectedHash ?? next.hash)) {
      isCorrupt = true
      unusable.push(key)
    } else stored.push(next)
  }
  const entries = stored.map(({ entry }) => entry)
  const firstIndex = entries[0]?.index ?? (snapshot?.index ?? 0n) + 1n
  const lastIndex = entries.at(-1)?.index ?? 0n
  if (firstIndex > (snapshot?.index ?? 0n) + 1n) {
    return { entries: [], unusable: [...keysOf(entries), ...unusable], isCorrupt: true, lastIndex }
  }
  // The process crashed after installing a snapshot but before deleting the old entries.
  const isReplaced = snapshot !== undefined && entriesAfter(snapshot, entries).length === 0
  if (isReplaced)
    return { entries: [], unusable: [...keysOf(entries), ...unusable], isCorrupt, lastIndex }
  return { entries: stored, unusable, isCorrupt, lastIndex }
}

function keysOf(entries: readonly Entry[]): Buffer[] {
  return entries.map(({ index }) => keyOf(index))
}

function decodeNext(
  key: Buffer,
  value: Buffer,
  previous: StoredEntry | undefined,
): StoredEntry | undefined {
  if (key.length !== 8) return undefined
  const index = key.readBigUInt64BE(0)
  if (previous !== undefined && index !== previous.entry.index + 1n) return undefined
  try {
    return decodeEntry(index, value, previous?.hash)
  } catch (error) {
    if (error instanceof DecodeError) return undefined
    throw error
  }
}

/** Throws METADATA_CORRUPT if term and vote are lost. Writes nothing. */
export async function assertHardStateIntact(
  fileSystem: FileSystem,
  directory: string,
): Promise<void> {
  const path = `${directory}/hard-state`
  if ((await fileSystem.stat(path)) === undefined) return
  await using file = await HardStateFile.open(fileSystem, path, { mode: 'read' })
  if (file === undefined) throw hardStateLostError(directory)
}

function hardStateLostError(directory: string): MetadataStoreError {
  return new MetadataStoreError('METADATA_CORRUPT', {
    directory,
    message: `Cannot read ${directory}/hard-state: the term and vote of this node are lost`,
    hint: lostHint,
  })
}
