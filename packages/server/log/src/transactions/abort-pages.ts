/** The `.aborted` files of a log: pages of its abort index, each preceded by a CRC-32C. */
import { crc32c, max } from '@naru/base'
import { batchesOf, decodeMarker, isControl, isTransactional, readBatchHeader } from '@naru/records'
import { LogDirectoryError } from '../errors.ts'
import { offsetOfFileName, segmentFileName } from '../file-names.ts'
import type { Log } from '../log.ts'
import { segmentOf } from '../log-view.ts'
import { entryBytes, writeEntry } from './abort-entries.ts'
import type { AbortIndex, Page, PageStore } from './abort-index.ts'

const crcBytes = 4
const maxEntriesPerPage = 4_096
/** Small segments get small pages, so that retention frees both at a similar pace. */
const segmentBytesPerEntry = 256
const scanBytes = 256 << 10

/**
 * Attaches a restored index to the files `names` of its log, and removes the pages that it does not
 * need.
 */
export function attachPages(log: Log, index: AbortIndex, names: readonly string[]): void {
  const stored = new Set(names.flatMap((name) => offsetOfFileName(name, '.aborted') ?? []))
  const files = new PageFiles(log)
  for (const page of stored.difference(new Set(index.pageOffsets))) files.remove(page)
  index.attach(files)
  index.truncateStart(max(log.logStartOffset, log.cleanOffset))
}

/** Shares the write queue of snapshots, so a page is durable before a snapshot lists it. */
class PageFiles implements PageStore {
  readonly #log: Log
  /** Concurrent readers of a damaged page share one scan. */
  #rebuilds: Map<bigint, Promise<Buffer>> | undefined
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
    this.#lastWrite = this.#log.storage.persistFile(this.#log, nameOf(lastOffset), content)
  }

  async read(page: Page, previousOffset: bigint): Promise<Buffer> {
    const log = this.#log
    const { lastOffset } = page
    const { truncationCount } = log
    await this.#lastWrite
    const { state, content } = await log.storage.readChecked(log, nameOf(lastOffset))
    if (content !== undefined && (state === 'verified' || hasValidCrc(content)))
      return content.subarray(crcBytes)
    const assertNeeded = () => {
      const isTruncated = log.isTruncating || log.truncationCount !== truncationCount
      if (isTruncated || lastOffset < max(log.logStartOffset, log.cleanOffset))
        throw pageRemoved(log, page)
    }
    const rebuild = async () => {
      assertNeeded()
      log.storage.reportRebuild(log, nameOf(lastOffset), state)
      const entries = await scanAborts(log, page, previousOffset)
      assertNeeded()
      this.write(lastOffset, entries)
      return entries
    }
    this.#rebuilds ??= new Map()
    const entries =
      this.#rebuilds.get(lastOffset) ?? rebuild().finally(() => this.#rebuilds?.delete(lastOffset))
    this.#rebuilds.set(lastOffset, entries)
    return entries
  }

  remove(lastOffset: bigint): void {
    void this.#log.storage.persistFile(this.#log, nameOf(lastOffset), undefined)
  }
}

/** Derives the entries of a page from the batches that it spans. Throws LOG_CORRUPT like a read. */
async function scanAborts(log: Log, page: Page, previousOffset: bigint): Promise<Buffer> {
  const upTo = page.lastOffset + 1n
  const request = { upTo, maxBytes: scanBytes, minOneBatch: true, ignoreStartOffset: true }
  const firstOffsets = new Map<bigint, bigint>()
  const entries: Buffer[] = []
  let offset = max(page.firstOffset, segmentOf(log, page.firstOffset).baseOffset)
  while (offset < upTo) {
    const bytes = await log.read({ ...request, offset })
    if (bytes.length === 0) throw pageRemoved(log, page)
    for (const batch of batchesOf(bytes)) {
      const header = readBatchHeader(batch)
      const { producerId, attributes, baseOffset, lastOffset } = header
      const firstOffset = firstOffsets.get(producerId) ?? baseOffset
      offset = lastOffset + 1n
      if (!isControl(attributes)) {
        if (isTransactional(attributes)) firstOffsets.set(producerId, firstOffset)
        continue
      }
      const marker = decodeMarker(batch, header)
      if (marker === undefined) continue
      // A page is never empty: its last entry stays even if the records are deleted.
      const isListed = firstOffsets.delete(producerId) || offset === upTo
      if (marker.isCommit || !isListed || lastOffset <= previousOffset) continue
      const entry = Buffer.alloc(entryBytes)
      writeEntry(entry, 0, { producerId, firstOffset, lastOffset })
      entries.push(entry)
    }
  }
  return Buffer.concat(entries)
}

function hasValidCrc(content: Buffer): boolean {
  return content.length > crcBytes && content.readUInt32BE() === crc32c(content.subarray(crcBytes))
}

function pageRemoved(log: Log, { lastOffset }: Page): LogDirectoryError {
  const message = `Abort index page ${nameOf(lastOffset)} of ${log.name} was removed during a read`
  return new LogDirectoryError('LOG_UNREADABLE', log.path, message)
}

function nameOf(lastOffset: bigint): string {
  return segmentFileName(lastOffset, '.aborted')
}
