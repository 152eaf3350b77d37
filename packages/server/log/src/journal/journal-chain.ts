/**
 * Replays the journal after a crash. See docs/internals/JOURNAL.md.
 *
 * The replay ends at the first missing or corrupt round, which is either an unacknowledged torn
 * write or lost durable data. Two rounds can be in flight, so a later round alone proves no loss.
 * The proof is a witness: a later round, or the checkpoint, whose `durableLsn` says that the
 * missing round had been flushed.
 */
import type { File, FileSystem } from '@naru/base'
import { join } from '../paths.ts'
import { fileName, listJournalFiles } from './journal-files.ts'
import {
  decodeRoundEntries,
  decodeRoundHeader,
  lsnOf,
  pageBytes,
  type RecoveredEntry,
  type RoundHeader,
  type RoundLocation,
  roundBytesLimit,
  tableBytesOf,
} from './journal-round.ts'
import { JournalWindow } from './journal-window.ts'

/**
 * Read-ahead for the witness search. Only two rounds are in flight at a time, so the second round
 * after the missing one is already a witness.
 */
const witnessReadAheadBytes = 4 << 20

/** The starting point for replaying one run of the broker process. */
export interface ChainStart {
  readonly runId: Buffer
  readonly first: RoundLocation
  readonly durableLsn: bigint
  /** The exclusive end determined by an earlier recovery. Later rounds are ignored. */
  readonly endLsn?: bigint
}

export interface ChainEnd {
  /** The first LSN that could not be read. */
  readonly missingLsn: bigint
  /** Whether the missing round had been durable, meaning that acknowledged data is lost. */
  readonly isCorrupt: boolean
  /** Locations of the replayed rounds. */
  readonly locations: readonly RoundLocation[]
}

/** Receives journal entries in order. Payloads are only valid until `write` completes. */
export interface ReplayTarget {
  apply(entry: RecoveredEntry, lsn: bigint): void
  write(): Promise<void>
}

/**
 * Replays the rounds and fsyncs their files, because the process may have died before they were
 * durable.
 */
export async function replayChain(
  fileSystem: FileSystem,
  directory: string,
  start: ChainStart,
  replay: ReplayTarget,
): Promise<ChainEnd> {
  const journalFiles = await listJournalFiles(fileSystem, directory)
  const maxFileBytes = Math.max(0, ...journalFiles.map(({ sizeBytes }) => sizeBytes))
  const window = new JournalWindow(maxFileBytes, () => replay.write())
  const files = new Map<number, JournalReader>()
  try {
    for (const { number, sizeBytes } of journalFiles) {
      const file = await fileSystem.open(join(directory, fileName(number)), 'read')
      const { runId } = start
      files.set(number, new JournalReader(file, { number, sizeBytes, runId, window }))
    }
    const locations: RoundLocation[] = []
    let expected: RoundLocation = start.first
    while (expected.lsn !== start.endLsn) {
      const round = await findRound(files, expected)
      if (round === undefined) break
      for (const entry of round.entries) replay.apply(entry, round.header.lsn)
      const { header } = round
      locations.push({ lsn: header.lsn, fileNumber: header.fileNumber, position: header.position })
      expected = {
        lsn: header.lsn + 1n,
        fileNumber: header.fileNumber,
        position: header.position + header.lengthBytes,
      }
    }
    await replay.write()
    const isComplete = expected.lsn === start.endLsn
    const isCorrupt =
      !isComplete && (start.durableLsn >= expected.lsn || (await hasWitness(files, expected)))
    for (const number of new Set(locations.map(({ fileNumber }) => fileNumber))) {
      await files.get(number)?.sync()
    }
    return { missingLsn: expected.lsn, isCorrupt, locations }
  } finally {
    await window.waitForIdle()
    await Promise.all([...files.values()].map((file) => file.close()))
  }
}

/**
 * Finds the next round at its expected location or, if it did not fit there, at the start of
 * another file.
 */
async function findRound(
  files: Map<number, JournalReader>,
  expected: RoundLocation,
): Promise<{ header: RoundHeader; entries: RecoveredEntry[] } | undefined> {
  const candidate = await files.get(expected.fileNumber)?.readRound(expected.position, expected.lsn)
  if (candidate !== undefined) return candidate
  for (const file of files.values()) {
    if ((await file.firstLsn()) === expected.lsn) return file.readRound(0, expected.lsn)
  }
  return undefined
}

/**
 * Whether a later round proves that the missing round was durable. The witness follows the missing
 * round or starts another file. The missing round may itself start another file, if it did not fit
 * at its expected location.
 */
async function hasWitness(
  files: Map<number, JournalReader>,
  { lsn, fileNumber, position }: RoundLocation,
): Promise<boolean> {
  const candidate = files.get(fileNumber)
  const remainingBytes = candidate === undefined ? 0 : candidate.sizeBytes - position
  if (await candidate?.containsWitness(lsn, { from: position, withinBytes: remainingBytes }))
    return true
  const withinBytes = remainingBytes >= roundBytesLimit ? pageBytes : roundBytesLimit
  for (const file of files.values()) {
    if (await file.containsWitness(lsn, { from: 0, withinBytes })) return true
  }
  return false
}

interface JournalReaderOptions {
  readonly number: number
  readonly sizeBytes: number
  readonly runId: Buffer
  readonly window: JournalWindow
}

/** Reads one journal file. */
class JournalReader {
  readonly #file: File
  readonly #options: JournalReaderOptions

  constructor(file: File, options: JournalReaderOptions) {
    this.#file = file
    this.#options = options
  }

  /**
   * Returns the unverified LSN of the first round. Reads only one page, because most files do not
   * match.
   */
  async firstLsn(): Promise<bigint | undefined> {
    const page = Buffer.alloc(pageBytes)
    await this.#file.read(page, 0)
    return lsnOf(page, this.#options.runId)
  }

  async readRound(
    position: number,
    lsn: bigint,
  ): Promise<{ header: RoundHeader; entries: RecoveredEntry[] } | undefined> {
    const header = await this.#readHeader(position)
    if (header === undefined || header.lsn !== lsn) return undefined
    if (header.position + header.lengthBytes > this.#options.sizeBytes) return undefined
    const bytes = await this.#read(position, { bytes: header.lengthBytes })
    const entries = decodeRoundEntries(bytes, header)
    return entries === undefined ? undefined : { header, entries }
  }

  get sizeBytes(): number {
    return this.#options.sizeBytes
  }

  /**
   * Whether a round after `lsn` starts within `withinBytes`, and that round or a successor records
   * `lsn` as durable.
   */
  async containsWitness(
    lsn: bigint,
    { from, withinBytes }: { from: number; withinBytes: number },
  ): Promise<boolean> {
    let position = from
    let isFound = false
    while (!isFound && position < this.sizeBytes) {
      const header = await this.#readHeader(position, witnessReadAheadBytes)
      const isLater = header !== undefined && header.lsn > lsn
      isFound = isLater && header.durableLsn >= lsn
      position += isLater ? header.lengthBytes : pageBytes
      if (!isLater && position >= from + withinBytes) break
    }
    return isFound
  }

  sync(): Promise<void> {
    return this.#file.datasync()
  }

  close(): Promise<void> {
    return this.#file.close()
  }

  async #readHeader(position: number, readAheadBytes?: number): Promise<RoundHeader | undefined> {
    const { sizeBytes, runId, number } = this.#options
    if (position >= sizeBytes) return undefined
    const location = { runId, fileNumber: number, position }
    const page = await this.#read(position, { bytes: pageBytes, readAheadBytes })
    const header = decodeRoundHeader(page, 0, location)
    if (header !== undefined || page.length < pageBytes) return header
    // Read the rest of a multi-page entry table. Most pages are payload or stale and stop here.
    const tableBytes = tableBytesOf(page, runId)
    if (tableBytes === undefined || tableBytes <= pageBytes) return undefined
    const table = await this.#read(position, { bytes: tableBytes, readAheadBytes })
    return decodeRoundHeader(table, 0, location)
  }

  #read(
    position: number,
    request: { bytes: number; readAheadBytes?: number | undefined },
  ): Promise<Buffer> {
    return this.#options.window.read(this.#file, position, request)
  }
}
