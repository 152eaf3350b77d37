/** The `.aborted` files of a log: pages of its abort index, each preceded by a CRC-32C. */
import { crc32c, max } from '@naru/base'
import { readFileIfPresent } from '../atomic-file.ts'
import { LogDirectoryError } from '../errors.ts'
import { offsetOfFileName, segmentFileName } from '../file-names.ts'
import type { Log } from '../log.ts'
import { join } from '../paths.ts'
import type { AbortIndex, PageStore } from './abort-index.ts'

const crcBytes = 4
const maxEntriesPerPage = 4_096
/** Small segments get small pages, so that retention frees both at a similar pace. */
const segmentBytesPerEntry = 256

/**
 * Attaches a restored index to the files `names` of its log, and removes the pages that it does not
 * need. Returns false if a page is missing.
 */
export function attachPages(log: Log, index: AbortIndex, names: readonly string[]): boolean {
  const stored = new Set(names.flatMap((name) => offsetOfFileName(name, '.aborted') ?? []))
  const startOffset = max(log.logStartOffset, log.cleanOffset)
  const { pageOffsets } = index
  if (pageOffsets.some((page) => page >= startOffset && !stored.has(page))) return false
  const files = new PageFiles(log)
  for (const page of stored.difference(new Set(pageOffsets))) files.remove(page)
  index.attach(files)
  index.truncateStart(startOffset)
  return true
}

/** Shares the write queue of snapshots, so a page is durable before a snapshot lists it. */
class PageFiles implements PageStore {
  readonly #log: Log
  #lastWrite: Promise<void> | undefined

  constructor(log: Log) {
    this.#log = log
  }

  get entriesPerPage(): number {
    return Math.min(maxEntriesPerPage, this.#log.config.segmentBytes / segmentBytesPerEntry)
  }

  write(lastOffset: bigint, entries: Buffer): void {
    const content = Buffer.concat([Buffer.alloc(crcBytes), entries])
    content.writeUInt32BE(crc32c(entries))
    this.#lastWrite = this.#log.storage.persistFile(this.#log, this.#path(lastOffset), content)
  }

  async read(lastOffset: bigint): Promise<Buffer> {
    const path = this.#path(lastOffset)
    await this.#lastWrite
    const content = await readFileIfPresent(this.#log.storage.fileSystem, path)
    if (content === undefined) {
      const message = `Abort index page ${path} is missing`
      throw new LogDirectoryError('LOG_UNREADABLE', this.#log.path, message)
    }
    const entries = content.subarray(crcBytes)
    if (entries.length > 0 && content.readUInt32BE() === crc32c(entries)) return entries
    // The next load rebuilds a missing page from the segments.
    this.remove(lastOffset)
    throw new LogDirectoryError(
      'LOG_CORRUPT',
      this.#log.path,
      `Abort index page ${path} is corrupt`,
    )
  }

  remove(lastOffset: bigint): void {
    void this.#log.storage.persistFile(this.#log, this.#path(lastOffset), undefined)
  }

  #path(lastOffset: bigint): string {
    return join(this.#log.path, segmentFileName(lastOffset, '.aborted'))
  }
}
