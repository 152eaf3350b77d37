/**
 * Recovers one log at startup. The directory's checkpoint has the log's recovery point. Later
 * appends and truncations are replayed from the journal or, for a log that does not use the
 * journal, found by a scan. Whatever follows is cut off. A log that may have lost acknowledged
 * records is marked *corrupt*, which the broker reports to the controller. See "Recovery" in
 * docs/internals/JOURNAL.md.
 */
import { type FileSystem, max, min } from '@naru/base'
import { listLogFiles } from '../directories/log-files.ts'
import { isFromCrashedRun, type LogIdentity } from '../directories/log-identity.ts'
import type { PartitionDirectory } from '../directories/partition-directories.ts'
import { deletedSuffix, isSegmentFile, offsetOfFileName, segmentFileName } from '../file-names.ts'
import type { UnflushedRounds } from '../flusher.ts'
import type {
  DirectoryCheckpoint,
  FlushMode,
  LogCheckpoint,
  LogEnd,
} from '../journal/checkpoint.ts'
import type { RecoveredEntry } from '../journal/journal-round.ts'
import type { Lease, OpenFiles } from '../open-files.ts'
import { join } from '../paths.ts'
import { scanPastDamage, scanTail } from './tail-scan.ts'

export interface RecoveredLog {
  readonly name: string
  readonly path: string
  readonly identity: LogIdentity
  readonly end: LogEnd
  /** Undefined if the segments are durable up to `end`. */
  readonly unflushed: UnflushedRounds | undefined
  readonly logStartOffset: bigint
  readonly cleanOffset: bigint
  readonly compactedOffset: bigint
  readonly flushMode: FlushMode
  readonly segments: readonly { baseOffset: bigint; sizeBytes: number }[]
  readonly isCorrupt: boolean
}

export class LogRecovery {
  readonly #fileSystem: FileSystem
  readonly #openFiles: OpenFiles
  readonly #partition: PartitionDirectory
  readonly #checkpointed: LogCheckpoint | undefined
  readonly flushMode: FlushMode
  #end: LogEnd
  #isCorrupt: boolean
  #hasGap = false
  /** The file ends before `#end`. A later truncation in the journal may explain the difference. */
  #isShort = false
  /**
   * The segment of the recovery point or the lowest truncation. Later segments are valid only if
   * replay wrote them.
   */
  #lastKnownSegment: bigint
  #lowestTruncation: bigint | undefined
  /** Journal entries queued for {@link write}. */
  #queued: RecoveredEntry[] = []
  /** The queued entries whose payloads must be written to segments. */
  #pendingAppends: RecoveredEntry[] = []
  #firstLsn: bigint | undefined
  #writtenBytes = 0
  #unflushed: UnflushedRounds | undefined
  /** The end position of replay in each segment, by base offset. */
  readonly #replayEnds = new Map<bigint, number>()
  #segments: { baseOffset: bigint; sizeBytes: number }[] = []
  /** Cached file sizes, by base offset. Opening a segment for a change drops its entry. */
  readonly #sizes = new Map<bigint, number>()
  /** Cached directory listing. Undefined when stale. */
  #fileNames: readonly string[] | undefined

  constructor(
    { fileSystem, openFiles }: { fileSystem: FileSystem; openFiles: OpenFiles },
    partition: PartitionDirectory,
    checkpointed: LogCheckpoint | undefined,
  ) {
    const first = partition.identity.firstOffset
    this.#fileSystem = fileSystem
    this.#openFiles = openFiles
    this.#partition = partition
    this.#checkpointed = checkpointed
    this.#end = checkpointed ?? { endOffset: first, segmentBaseOffset: first, position: 0 }
    this.#lastKnownSegment = this.#end.segmentBaseOffset
    this.#isCorrupt = checkpointed?.isCorrupt ?? false
    this.flushMode = checkpointed?.flushMode ?? partition.identity.flushMode
    this.#fileNames = partition.fileNames
  }

  markCorrupt(): void {
    this.#isCorrupt = true
  }

  /**
   * Whether the segments were written elsewhere, for example restored from a backup. Neither the
   * checkpoint nor the journal knows their end then. Valid after the journal replay.
   */
  isImported(checkpoint: DirectoryCheckpoint | undefined): boolean {
    const { identity, fileNames } = this.#partition
    if (this.#checkpointed !== undefined || this.#firstLsn !== undefined) return false
    return !isFromCrashedRun(identity, checkpoint) && fileNames.some(isSegmentFile)
  }

  /** Checks that the files reach the checkpointed end, before the replay could hide a loss. */
  async checkEnd(): Promise<void> {
    this.#isShort = !(await this.#segmentCovers(this.#end))
  }

  /** Queues a journal entry unless the checkpoint covers it. */
  enqueue(entry: RecoveredEntry, lsn: bigint): void {
    if (lsn <= (this.#checkpointed?.coveredLsn ?? 0n)) return
    this.#firstLsn ??= lsn
    this.#queued.push(entry)
  }

  /** Applies the queued entries. */
  async write(): Promise<void> {
    for (const entry of this.#queued) {
      if (this.#hasGap) break
      if (entry.kind === 'truncate') await this.#truncate(entry)
      // Skip appends after a gap: they were either truncated later or follow lost data.
      else if (!this.#isShort) this.#append(entry)
    }
    this.#queued = []
    await this.#writePendingAppends()
  }

  /**
   * Rewrites batches even if the segment appears to have them: they may exist only in the page
   * cache.
   */
  #append(entry: RecoveredEntry): void {
    if (entry.baseOffset !== this.#end.endOffset) {
      this.#hasGap = true
      this.#isCorrupt = true
      return
    }
    if (entry.kind === 'append') this.#pendingAppends.push(entry)
    this.#writtenBytes += entry.lengthBytes
    const position = entry.position + entry.lengthBytes
    this.#replayEnds.set(entry.segmentBaseOffset, position)
    const { nextOffset: endOffset, segmentBaseOffset } = entry
    this.#end = { endOffset, segmentBaseOffset, position }
  }

  /** Coalesces adjacent entries into one write. */
  async #writePendingAppends(): Promise<void> {
    const entries = this.#pendingAppends
    this.#pendingAppends = []
    for (let from = 0; from < entries.length;) {
      const first = entries[from] as RecoveredEntry
      let to = from + 1
      while (to < entries.length && isAdjacent(entries[to - 1], entries[to])) to++
      const lease = await this.#openSegment(first.segmentBaseOffset)
      try {
        const payloads = entries.slice(from, to).map(({ payload }) => payload)
        await lease.file.write(payloads, first.position)
      } finally {
        lease.release()
      }
      from = to
    }
  }

  async #truncate({ nextOffset, segmentBaseOffset, position }: RecoveredEntry): Promise<void> {
    await this.#writePendingAppends()
    const end = { endOffset: nextOffset, segmentBaseOffset, position }
    if (this.#isShort) {
      // A short file is no loss if the log was truncated to an end that the file does reach.
      if (nextOffset >= this.#end.endOffset) return
      this.#isShort = !(await this.#segmentCovers(end))
    }
    this.#end = end
    const dropped = [...this.#replayEnds.keys()].filter((base) => base > segmentBaseOffset)
    for (const base of dropped) this.#replayEnds.delete(base)
    this.#replayEnds.set(segmentBaseOffset, position)
    if (segmentBaseOffset < this.#lastKnownSegment) this.#lastKnownSegment = segmentBaseOffset
    const lowest = this.#lowestTruncation ?? nextOffset
    this.#lowestTruncation = min(nextOffset, lowest)
  }

  async #segmentCovers({ segmentBaseOffset, position }: LogEnd): Promise<boolean> {
    if (position === 0) return true
    return ((await this.#sizeOf(segmentBaseOffset)) ?? 0) >= position
  }

  /**
   * Truncates the files to the recovered end and fsyncs them. With `mayDeferFlush`, the fsync is
   * skipped for a log that replay only appended to.
   */
  async finish(
    kind: 'new' | 'clean' | 'crash' | 'unknown',
    { mayDeferFlush }: { mayDeferFlush: boolean },
  ): Promise<void> {
    if (this.#isShort) {
      this.#hasGap = true
      this.#isCorrupt = true
    }
    if (kind === 'unknown') {
      this.#isCorrupt = true
      await this.#recoverByFullScan()
    } else if (kind === 'crash') {
      await this.#recoverAfterCrash({ mayDeferFlush })
    } else {
      await this.#removeDeletedFiles()
      // The process exited while creating the log, so its identity may not be durable.
      if (this.#checkpointed === undefined)
        await this.#fileSystem.syncDirectory(this.#partition.path)
    }
    await this.#listSegments()
    const last = this.#segments.at(-1)
    const actualBytes = last?.baseOffset === this.#end.segmentBaseOffset ? last.sizeBytes : 0
    if (actualBytes < this.#end.position) await this.#recoverShortSegment(actualBytes)
    await this.#replaceLostStart()
  }

  result(): RecoveredLog {
    const { firstOffset } = this.#partition.identity
    const { endOffset, segmentBaseOffset, position } = this.#end
    const clampToEnd = (offset = firstOffset) => min(offset, endOffset)
    return {
      name: this.#partition.name,
      path: this.#partition.path,
      identity: this.#partition.identity,
      end: { endOffset, segmentBaseOffset, position },
      unflushed: this.#unflushed,
      logStartOffset: clampToEnd(
        this.#checkpointed?.logStartOffset ?? this.#segments[0]?.baseOffset,
      ),
      cleanOffset: clampToEnd(this.#checkpointed?.cleanOffset),
      compactedOffset: clampToEnd(this.#checkpointed?.compactedOffset),
      flushMode: this.flushMode,
      segments: this.#segments,
      isCorrupt: this.#isCorrupt,
    }
  }

  /**
   * Scans the tail of an unjournaled log, deletes stray segments, and truncates at the recovered
   * end.
   */
  async #recoverAfterCrash({ mayDeferFlush }: { mayDeferFlush: boolean }): Promise<void> {
    if (this.flushMode !== 'ack' && !this.#hasGap) await this.#extendBy(scanTail)
    await this.#removeStrays()
    if (await this.#matchesCheckpoint()) return
    // Compute this while `#replayEnds` lists only the segments with journaled records.
    if (mayDeferFlush) this.#unflushed = this.#unflushedRounds(await this.#baseOffsets())
    this.#replayEnds.set(this.#end.segmentBaseOffset, this.#end.position)
    for (const [baseOffset, position] of this.#replayEnds) {
      if (baseOffset <= this.#end.segmentBaseOffset)
        await this.#truncateSegment(baseOffset, position)
    }
    await this.#removeStaleFiles()
    // If the flush is deferred, that flush also syncs the directory.
    if (this.#unflushed === undefined) {
      await this.#fileSystem.syncDirectory(this.#partition.path)
    }
  }

  /** Returns undefined unless replaying the same rounds again would fully recover the log. */
  #unflushedRounds(baseOffsets: readonly bigint[]): UnflushedRounds | undefined {
    const isAppendOnly =
      this.flushMode === 'ack' &&
      this.#lowestTruncation === undefined &&
      !this.#isCorrupt &&
      [...this.#replayEnds.keys()].every((baseOffset) => baseOffsets.includes(baseOffset))
    if (!isAppendOnly || this.#checkpointed === undefined || this.#firstLsn === undefined)
      return undefined
    const { endOffset, segmentBaseOffset, position, coveredLsn } = this.#checkpointed
    return {
      recoveryPoint: { endOffset, segmentBaseOffset, position, coveredLsn },
      firstLsn: this.#firstLsn,
      lengthBytes: this.#writtenBytes,
      segments: [...this.#replayEnds.keys()],
    }
  }

  /**
   * Whether the log matches the checkpoint exactly. Such a log is fully flushed and needs no
   * recovery.
   */
  async #matchesCheckpoint(): Promise<boolean> {
    const isIdle =
      this.#checkpointed !== undefined && this.flushMode === 'ack' && this.#replayEnds.size === 0
    if (!isIdle || this.#fileNames === undefined) return false
    const { segmentBaseOffset, position } = this.#end
    const name = segmentFileName(segmentBaseOffset, '.log')
    // Avoids reading the disk for thousands of idle logs.
    const sizeBytes = this.#fileNames.includes(name) ? await this.#sizeOf(segmentBaseOffset) : 0
    return (sizeBytes ?? 0) === position && this.#staleFiles(this.#fileNames).length === 0
  }

  /**
   * Deletes segments unknown to the checkpoint and the journal, and those whose deletion by
   * retention was undone by a power loss.
   */
  async #removeStrays(): Promise<void> {
    const lastKnown = this.#lastKnownSegment
    const start = this.#checkpointed?.logStartOffset ?? this.#partition.identity.firstOffset
    const last = this.#end.segmentBaseOffset
    // Retain the segment with the recovery point: an interrupted recovery restarts from it.
    const firstRequired = min(lastKnown, last)
    const baseOffsets = await this.#baseOffsets()
    const firstRetained = await this.#replayStart(
      [...baseOffsets, firstRequired],
      min(start, firstRequired),
    )
    for (const baseOffset of baseOffsets) {
      const isKnown = baseOffset <= lastKnown || this.#replayEnds.has(baseOffset)
      const isBelowStart = baseOffset < firstRetained
      if (!isKnown || isBelowStart || baseOffset > last) {
        this.#fileNames = undefined
        await this.#fileSystem.remove(this.#pathOf(baseOffset))
        await this.#openFiles.evict(this.#pathOf(baseOffset))
      }
    }
  }

  /**
   * The last of `baseOffsets`, up to `limit`, at which the producer state is known. A roll writes
   * its snapshot in the background. If a crash has prevented that, only the earlier segments can
   * restore the state, even if they are below the log start offset.
   */
  async #replayStart(baseOffsets: readonly bigint[], limit: bigint): Promise<bigint> {
    const names = new Set(await this.#listNames())
    return baseOffsets
      .filter((offset) => offset <= limit && names.has(segmentFileName(offset, '.snapshot')))
      .reduce(max, min(this.#partition.identity.firstOffset, limit))
  }

  /** Recovers the intact batches of all segments when there is no checkpoint. */
  async #recoverByFullScan(): Promise<void> {
    const first = (await this.#baseOffsets())[0]
    if (first === undefined) return
    this.#end = { endOffset: first, segmentBaseOffset: first, position: 0 }
    await this.#extendBy(scanPastDamage)
    await this.#recoverAfterCrash({ mayDeferFlush: false })
  }

  async #extendBy(scan: typeof scanTail): Promise<void> {
    const { end, scanned } = await scan(this.#fileSystem, this.#partition.path, {
      from: this.#end,
      baseOffsets: await this.#baseOffsets(),
    })
    this.#end = end
    for (const [baseOffset, position] of scanned) this.#replayEnds.set(baseOffset, position)
  }

  async #truncateSegment(baseOffset: bigint, position: number): Promise<void> {
    if (!(await this.#listNames()).includes(segmentFileName(baseOffset, '.log'))) return
    const lease = await this.#openSegment(baseOffset)
    const { file } = lease
    try {
      // Force a size change even if the size matches: an earlier truncation whose fsync failed may
      // exist only in memory, and no later fsync would persist it.
      await file.truncate(position + 1)
      await file.truncate(position)
      if (this.#unflushed === undefined) await file.datasync()
    } finally {
      lease.release()
    }
    this.#sizes.set(baseOffset, position)
  }

  /** Removes `.deleted` files after a clean shutdown. */
  async #removeDeletedFiles(): Promise<void> {
    for (const name of this.#partition.fileNames) {
      if (!name.endsWith(deletedSuffix)) continue
      await this.#fileSystem.remove(join(this.#partition.path, name))
    }
  }

  async #removeStaleFiles(): Promise<void> {
    for (const name of this.#staleFiles(await this.#listNames())) {
      this.#fileNames = undefined
      await this.#fileSystem.remove(join(this.#partition.path, name))
    }
  }

  /**
   * Returns temporary files, and snapshots and indexes beyond the log end. An unflushed log uses
   * the recovery point instead, because files deleted by an earlier recovery may have reappeared.
   */
  #staleFiles(names: readonly string[]): string[] {
    const { endOffset, segmentBaseOffset } = this.#unflushed?.recoveryPoint ?? this.#end
    const truncationOffset = this.#lowestTruncation ?? endOffset
    const maxSnapshotOffset = min(truncationOffset, endOffset)
    return names.filter((name) => {
      const snapshot = offsetOfFileName(name, '.snapshot')
      const index = offsetOfFileName(name, '.index') ?? offsetOfFileName(name, '.timeindex')
      return (
        (snapshot !== undefined && snapshot > maxSnapshotOffset) ||
        (index !== undefined && index > segmentBaseOffset) ||
        name.endsWith('.tmp') ||
        name.endsWith(deletedSuffix)
      )
    })
  }

  async #listNames(): Promise<readonly string[]> {
    this.#fileNames ??= await listLogFiles(this.#fileSystem, this.#partition.path)
    return this.#fileNames
  }

  /**
   * Handles a file that is shorter than the checkpoint records: marks the log corrupt and rescans
   * the last segment.
   */
  async #recoverShortSegment(actualBytes: number): Promise<void> {
    this.#isCorrupt = true
    const base = this.#segments.at(-1)?.baseOffset ?? this.#partition.identity.firstOffset
    const { end } = await scanPastDamage(this.#fileSystem, this.#partition.path, {
      from: { endOffset: base, segmentBaseOffset: base, position: 0 },
      baseOffsets: actualBytes === 0 && this.#segments.length === 0 ? [] : [base],
    })
    this.#end = end
    await this.#truncateSegment(base, end.position)
    await this.#removeStaleFiles()
    await this.#listSegments()
  }

  /**
   * Puts an empty segment in the place of lost first ones. Their offsets then count as damaged and
   * are repaired from other replicas, instead of looking deleted.
   */
  async #replaceLostStart(): Promise<void> {
    const start = this.#checkpointed?.logStartOffset
    const first = this.#segments[0]?.baseOffset ?? this.#end.segmentBaseOffset
    if (start === undefined || start >= first) return
    // The log may start inside a batch, whereas an index names the start of the lost segment.
    const indexed = (await this.#listNames())
      .flatMap((name) => offsetOfFileName(name, '.index') ?? [])
      .filter((offset) => offset <= start)
    const lease = await this.#openSegment(indexed.length > 0 ? indexed.reduce(max) : start)
    lease.release()
    await this.#listSegments()
  }

  async #listSegments(): Promise<void> {
    this.#segments = []
    for (const baseOffset of await this.#baseOffsets()) {
      if (baseOffset > this.#end.segmentBaseOffset) continue
      const sizeBytes = await this.#sizeOf(baseOffset)
      if (sizeBytes !== undefined) this.#segments.push({ baseOffset, sizeBytes })
    }
  }

  async #baseOffsets(): Promise<bigint[]> {
    return (await this.#listNames())
      .map((name) => offsetOfFileName(name, '.log'))
      .filter((offset) => offset !== undefined)
      .sort((a, b) => (a < b ? -1 : 1))
  }

  #pathOf(baseOffset: bigint): string {
    return join(this.#partition.path, segmentFileName(baseOffset, '.log'))
  }

  async #sizeOf(baseOffset: bigint): Promise<number | undefined> {
    const sizeBytes =
      this.#sizes.get(baseOffset) ??
      (await this.#fileSystem.stat(this.#pathOf(baseOffset)))?.sizeBytes
    if (sizeBytes !== undefined) this.#sizes.set(baseOffset, sizeBytes)
    return sizeBytes
  }

  /** The file stays in the cache after release, ready for appends. */
  async #openSegment(baseOffset: bigint): Promise<Lease> {
    const path = this.#pathOf(baseOffset)
    const isNew = this.#fileNames?.includes(segmentFileName(baseOffset, '.log')) === false
    if (isNew) this.#fileNames = undefined
    this.#sizes.delete(baseOffset)
    return this.#openFiles.lease(path) ?? this.#openFiles.open(path, { create: true })
  }
}

function isAdjacent(before?: RecoveredEntry, after?: RecoveredEntry): boolean {
  return (
    before !== undefined &&
    after?.segmentBaseOffset === before.segmentBaseOffset &&
    after.position === before.position + before.lengthBytes
  )
}
