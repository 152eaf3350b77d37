import { type FileSystem, min } from '@naru/base'
import { listLogFiles } from '../directories/log-files.ts'
import type { LogIdentity } from '../directories/log-identity.ts'
import type { PartitionFound } from '../directories/partition-directories.ts'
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
import { scanTail } from './tail-scan.ts'

export interface RecoveredLog {
  readonly name: string
  readonly path: string
  readonly identity: LogIdentity
  readonly end: LogEnd
  /** Undefined when everything up to `end` is on the disk. */
  readonly unflushed: UnflushedRounds | undefined
  readonly logStartOffset: bigint
  readonly cleanOffset: bigint
  readonly compactedOffset: bigint
  readonly flushMode: FlushMode
  readonly segments: readonly { baseOffset: bigint; sizeBytes: number }[]
  readonly isDamaged: boolean
}

/** Recovers one log: writes what the journal has of it, then cuts, scans and syncs its files. */
export class LogRecovery {
  readonly #fileSystem: FileSystem
  readonly #openFiles: OpenFiles
  readonly #partition: PartitionFound
  readonly #stored: LogCheckpoint | undefined
  readonly flushMode: FlushMode
  #end: LogEnd
  #isDamaged: boolean
  #isBroken = false
  /** The file does not reach `#end`. A later truncation in the journal may explain that. */
  #isShort = false
  /** The segment with the checkpointed end or the last truncation. Later segments count only if the replay has written them. */
  #namedSegment: bigint
  #lowestTruncation: bigint | undefined
  /** Journal entries that wait for {@link write}. */
  #taken: RecoveredEntry[] = []
  /** Those of them that go into segments. */
  #gathered: RecoveredEntry[] = []
  #firstLsn: bigint | undefined
  #writtenBytes = 0
  #unflushed: UnflushedRounds | undefined
  /** End of the replay in each segment that it has written. */
  readonly #touched = new Map<bigint, number>()
  #segments: { baseOffset: bigint; sizeBytes: number }[] = []
  /** Where segments were cut. */
  readonly #cutAt = new Map<bigint, number>()
  /** Files of the directory. Undefined when they have to be listed again. */
  #names: readonly string[] | undefined

  constructor(
    { fileSystem, openFiles }: { fileSystem: FileSystem; openFiles: OpenFiles },
    partition: PartitionFound,
    stored: LogCheckpoint | undefined,
  ) {
    const first = partition.identity.firstOffset
    this.#fileSystem = fileSystem
    this.#openFiles = openFiles
    this.#partition = partition
    this.#stored = stored
    this.#end = stored ?? { endOffset: first, segmentBaseOffset: first, position: 0 }
    this.#namedSegment = this.#end.segmentBaseOffset
    this.#isDamaged = stored?.isDamaged ?? false
    this.flushMode = stored?.flushMode ?? partition.identity.flushMode
    this.#names = partition.fileNames
  }

  markDamaged(): void {
    this.#isDamaged = true
  }

  /**
   * Whether the segments were written elsewhere, for example restored from a backup. Neither the
   * checkpoint nor the journal knows their end then. Valid after the journal replay.
   */
  isImported(checkpoint: DirectoryCheckpoint | undefined): boolean {
    const { identity, fileNames } = this.#partition
    if (this.#stored !== undefined || this.#firstLsn !== undefined) return false
    const isNew =
      checkpoint?.isClean === false && checkpoint.runId.toString('hex') === identity.runId
    return !isNew && fileNames.some(isSegmentFile)
  }

  /** Checks that the files reach the checkpointed end, before the replay could hide a loss. */
  async checkEnd(): Promise<void> {
    this.#isShort = !(await this.#reaches(this.#end))
  }

  /** Takes a journal entry, if the checkpoint does not cover it. */
  take(entry: RecoveredEntry, lsn: bigint): void {
    if (lsn <= (this.#stored?.coveredLsn ?? 0n)) return
    this.#firstLsn ??= lsn
    this.#taken.push(entry)
  }

  /** Applies the entries that were taken. */
  async write(): Promise<void> {
    for (const entry of this.#taken) {
      if (this.#isBroken) break
      if (entry.kind === 'truncate') await this.#truncate(entry)
      // After a gap nothing is written: a truncation has cut it, or data was lost.
      else if (!this.#isShort) this.#append(entry)
    }
    this.#taken = []
    await this.#writeGathered()
  }

  /** Writes the batches into their segment even if they are there: the page cache may have data that the disk lacks. */
  #append(entry: RecoveredEntry): void {
    if (entry.baseOffset !== this.#end.endOffset) {
      this.#isBroken = true
      this.#isDamaged = true
      return
    }
    if (entry.kind === 'append') this.#gathered.push(entry)
    this.#writtenBytes += entry.lengthBytes
    const position = entry.position + entry.lengthBytes
    this.#touched.set(entry.segmentBaseOffset, position)
    const { nextOffset: endOffset, segmentBaseOffset } = entry
    this.#end = { endOffset, segmentBaseOffset, position }
  }

  /** Adjacent batches are written at once. */
  async #writeGathered(): Promise<void> {
    const entries = this.#gathered
    this.#gathered = []
    for (let from = 0; from < entries.length; ) {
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
    await this.#writeGathered()
    const end = { endOffset: nextOffset, segmentBaseOffset, position }
    if (this.#isShort) {
      // Everything that was skipped lies between the missing end and this one.
      if (nextOffset >= this.#end.endOffset) return
      this.#isShort = !(await this.#reaches(end))
    }
    this.#end = end
    const dropped = [...this.#touched.keys()].filter((base) => base > segmentBaseOffset)
    for (const base of dropped) this.#touched.delete(base)
    this.#touched.set(segmentBaseOffset, position)
    if (segmentBaseOffset < this.#namedSegment) this.#namedSegment = segmentBaseOffset
    const lowest = this.#lowestTruncation ?? nextOffset
    this.#lowestTruncation = min(nextOffset, lowest)
  }

  async #reaches({ segmentBaseOffset, position }: LogEnd): Promise<boolean> {
    if (position === 0) return true
    return ((await this.#sizeOf(segmentBaseOffset)) ?? 0) >= position
  }

  /**
   * Cuts the files to match the recovered log, and syncs them. With `mayStayUnflushed` a log that has only grown by what the journal says is
   * not synced.
   */
  async finish(
    kind: 'new' | 'clean' | 'crash' | 'unknown',
    { mayStayUnflushed }: { mayStayUnflushed: boolean },
  ): Promise<void> {
    if (this.#isShort) {
      this.#isBroken = true
      this.#isDamaged = true
    }
    if (kind === 'unknown') {
      this.#isDamaged = true
      await this.#rescue()
    } else if (kind === 'crash') {
      await this.#cut({ mayStayUnflushed })
    } else {
      await this.#removeRetired()
      // The log was being created when the process ended, so its identity may not be durable.
      if (this.#stored === undefined) await this.#fileSystem.syncDirectory(this.#partition.path)
    }
    await this.#listSegments()
    const last = this.#segments.at(-1)
    const reached = last?.baseOffset === this.#end.segmentBaseOffset ? last.sizeBytes : 0
    if (reached < this.#end.position) await this.#shrinkTo(reached)
  }

  result(): RecoveredLog {
    const { firstOffset } = this.#partition.identity
    const { endOffset } = this.#end
    const upToEnd = (offset = firstOffset) => min(offset, endOffset)
    return {
      name: this.#partition.name,
      path: this.#partition.path,
      identity: this.#partition.identity,
      end: this.#end,
      unflushed: this.#unflushed,
      logStartOffset: upToEnd(this.#stored?.logStartOffset ?? this.#segments[0]?.baseOffset),
      cleanOffset: upToEnd(this.#stored?.cleanOffset),
      compactedOffset: upToEnd(this.#stored?.compactedOffset),
      flushMode: this.flushMode,
      segments: this.#segments,
      isDamaged: this.#isDamaged,
    }
  }

  /** After a crash: scans the tail of a log without journal, removes stray segments, and cuts at the recovered end. */
  async #cut({ mayStayUnflushed }: { mayStayUnflushed: boolean }): Promise<void> {
    if (this.flushMode !== 'ack' && !this.#isBroken) await this.#extendByScan()
    await this.#removeStrays()
    if (await this.#isAsCheckpointed()) return
    // Before more is touched: it tells of the segments that have records of the journal.
    if (mayStayUnflushed) this.#unflushed = this.#unflushedRounds(await this.#baseOffsets())
    this.#touched.set(this.#end.segmentBaseOffset, this.#end.position)
    for (const [baseOffset, position] of this.#touched) {
      if (baseOffset <= this.#end.segmentBaseOffset) await this.#cutSegment(baseOffset, position)
    }
    await this.#removeDerivedAbove()
    // Else the first flush does it.
    if (this.#unflushed === undefined) {
      await this.#fileSystem.syncDirectory(this.#partition.path)
    }
  }

  /** Undefined unless all that the next start would have to do is to write the same rounds again. */
  #unflushedRounds(found: readonly bigint[]): UnflushedRounds | undefined {
    const hasOnlyGrown =
      this.flushMode === 'ack' &&
      this.#lowestTruncation === undefined &&
      !this.#isDamaged &&
      [...this.#touched.keys()].every((baseOffset) => found.includes(baseOffset))
    if (!hasOnlyGrown || this.#stored === undefined || this.#firstLsn === undefined)
      return undefined
    const { endOffset, segmentBaseOffset, position, coveredLsn } = this.#stored
    return {
      flushed: { endOffset, segmentBaseOffset, position, coveredLsn },
      firstLsn: this.#firstLsn,
      lengthBytes: this.#writtenBytes,
      segments: [...this.#touched.keys()],
    }
  }

  /** Whether the log is just as in the checkpoint. Then everything is flushed, and an idle log costs the start nothing. */
  async #isAsCheckpointed(): Promise<boolean> {
    const isIdle =
      this.#stored !== undefined && this.flushMode === 'ack' && this.#touched.size === 0
    if (!isIdle || this.#names === undefined) return false
    const { segmentBaseOffset, position } = this.#end
    const name = segmentFileName(segmentBaseOffset, '.log')
    // Avoids reading the disk for thousands of idle logs.
    const stat = this.#names.includes(name)
      ? await this.#fileSystem.stat(this.#pathOf(segmentBaseOffset))
      : undefined
    return (stat?.sizeBytes ?? 0) === position && this.#derivedAbove(this.#names).length === 0
  }

  /** Removes segments that neither checkpoint nor journal names, and those that retention had removed before a loss of power. */
  async #removeStrays(): Promise<void> {
    const named = this.#namedSegment
    const start = this.#stored?.logStartOffset ?? this.#partition.identity.firstOffset
    const last = this.#end.segmentBaseOffset
    // Keeps the segment with the checkpointed end, from which the next start reads again if this one is interrupted.
    const kept = min(named, last)
    const baseOffsets = await this.#baseOffsets()
    for (const [index, baseOffset] of baseOffsets.entries()) {
      const isNamed = baseOffset <= named || this.#touched.has(baseOffset)
      const next = baseOffsets[index + 1] ?? kept
      const isRetired = baseOffset < kept && min(next, kept) <= start
      if (!isNamed || isRetired || baseOffset > last) {
        this.#names = undefined
        await this.#fileSystem.remove(this.#pathOf(baseOffset))
        await this.#openFiles.forget(this.#pathOf(baseOffset))
      }
    }
  }

  /** Without a checkpoint: recovers the contiguous batches of the segments. */
  async #rescue(): Promise<void> {
    const first = (await this.#baseOffsets())[0]
    if (first === undefined) return
    this.#end = { endOffset: first, segmentBaseOffset: first, position: 0 }
    await this.#extendByScan()
    await this.#cut({ mayStayUnflushed: false })
  }

  async #extendByScan(): Promise<void> {
    const { end, scanned } = await scanTail(this.#fileSystem, this.#partition.path, {
      from: this.#end,
      baseOffsets: await this.#baseOffsets(),
    })
    this.#end = end
    for (const [baseOffset, position] of scanned) this.#touched.set(baseOffset, position)
  }

  async #cutSegment(baseOffset: bigint, position: number): Promise<void> {
    if (!(await this.#listNames()).includes(segmentFileName(baseOffset, '.log'))) return
    const lease = await this.#openSegment(baseOffset)
    const { file } = lease
    try {
      // Also when it seems to end there: an earlier cut whose flush failed may be in memory only, and no later flush would write it.
      await file.truncate(position + 1)
      await file.truncate(position)
      if (this.#unflushed === undefined) await file.datasync()
    } finally {
      lease.release()
    }
    this.#cutAt.set(baseOffset, position)
  }

  /** After a clean stop: removes files that retention had renamed. */
  async #removeRetired(): Promise<void> {
    for (const name of this.#partition.fileNames) {
      if (!name.endsWith(deletedSuffix)) continue
      await this.#fileSystem.remove(join(this.#partition.path, name))
    }
  }

  async #removeDerivedAbove(): Promise<void> {
    for (const name of this.#derivedAbove(await this.#listNames())) {
      this.#names = undefined
      await this.#fileSystem.remove(join(this.#partition.path, name))
    }
  }

  /**
   * Snapshots and indexes after the end of the log, and leftovers of unfinished changes. Of an unflushed log all after the checkpointed end:
   * one that an earlier start had removed may be back.
   */
  #derivedAbove(names: readonly string[]): string[] {
    const { endOffset, segmentBaseOffset } = this.#unflushed?.flushed ?? this.#end
    const cut = this.#lowestTruncation ?? endOffset
    const newest = min(cut, endOffset)
    return names.filter((name) => {
      const snapshot = offsetOfFileName(name, '.snapshot')
      const index = offsetOfFileName(name, '.index') ?? offsetOfFileName(name, '.timeindex')
      return (
        (snapshot !== undefined && snapshot > newest) ||
        (index !== undefined && index > segmentBaseOffset) ||
        name.endsWith('.tmp') ||
        name.endsWith(deletedSuffix)
      )
    })
  }

  async #listNames(): Promise<readonly string[]> {
    this.#names ??= await listLogFiles(this.#fileSystem, this.#partition.path)
    return this.#names
  }

  /** The file is shorter than the checkpoint promises: marks the log as damaged. */
  async #shrinkTo(reached: number): Promise<void> {
    this.#isDamaged = true
    const base = this.#segments.at(-1)?.baseOffset ?? this.#partition.identity.firstOffset
    const { end } = await scanTail(this.#fileSystem, this.#partition.path, {
      from: { endOffset: base, segmentBaseOffset: base, position: 0 },
      baseOffsets: reached === 0 && this.#segments.length === 0 ? [] : [base],
    })
    this.#end = end
    await this.#cutSegment(base, end.position)
    await this.#removeDerivedAbove()
    await this.#listSegments()
  }

  async #listSegments(): Promise<void> {
    this.#segments = []
    for (const baseOffset of await this.#baseOffsets()) {
      if (baseOffset > this.#end.segmentBaseOffset) continue
      const sizeBytes = this.#cutAt.get(baseOffset) ?? (await this.#sizeOf(baseOffset))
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
    return (await this.#fileSystem.stat(this.#pathOf(baseOffset)))?.sizeBytes
  }

  /** The file stays open when it is released: the log will write to it. */
  async #openSegment(baseOffset: bigint): Promise<Lease> {
    const path = this.#pathOf(baseOffset)
    const isNew = this.#names?.includes(segmentFileName(baseOffset, '.log')) === false
    if (isNew) this.#names = undefined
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
