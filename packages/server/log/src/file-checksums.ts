/**
 * The sizes and checksums of a log's indexes, snapshots and abort pages, whose formats have no room
 * for them. The list follows the epochs in `leader-epoch-checkpoint`: that file is replaced with
 * every snapshot anyway, and older versions ignore its extra lines.
 *
 *     naru_name: orders-0
 *     00000000000000000000.timeindex 120:5e0c41f7
 *     naru_crc: 1a2b3c4d
 */
import { crc32c } from '@naru/base'
import { verifiedText, withChecksum } from './checksummed-text.ts'

/** A file is `unverified` if no checksum is known, as when an older version has written it. */
export type CheckedFile =
  | { readonly state: 'verified' | 'unverified'; readonly content: Buffer }
  | { readonly state: 'damaged' | 'missing'; readonly content?: undefined }

/**
 * Only the start of a snapshot is checked here, because it can be huge. That start has a checksum
 * of the rest, which the snapshot's decoder verifies.
 */
const snapshotPrefixBytes = 4096

export class FileChecksums {
  /** The stored leader epochs. Undefined if their file is missing or damaged. */
  epochs: string | undefined
  readonly #heading: string
  /** The accepted `size:crc` of each file, latest first. */
  readonly #digests = new Map<string, readonly string[]>()

  constructor(logName: string, stored: Buffer | undefined) {
    this.#heading = `naru_name: ${logName}\n`
    if (stored === undefined) return
    const [epochs = '', list] = verifiedText(stored)?.split(this.#heading) ?? []
    if (list === undefined) {
      if (hasOnlyEpochs(stored.toString())) this.epochs = stored.toString()
      return
    }
    this.epochs = epochs
    for (const line of list.split('\n').slice(0, -1)) {
      const [name = '', ...digests] = line.split(' ')
      this.#digests.set(name, digests)
    }
  }

  get names(): string[] {
    return [...this.#digests.keys()]
  }

  /**
   * With `mayHaveGrown`, bytes beyond the listed size are dropped. The index of an active segment
   * is stored before this list, so a crash may leave it with further entries.
   */
  check(name: string, stored: Buffer | undefined, { mayHaveGrown = false } = {}): CheckedFile {
    if (stored === undefined) return { state: 'missing' }
    const digests = this.#digests.get(name)
    if (digests === undefined) return { state: 'unverified', content: stored }
    for (const digest of digests) {
      const content = mayHaveGrown ? stored.subarray(0, Number.parseInt(digest, 10)) : stored
      if (digestOf(name, [content]) === digest) return { state: 'verified', content }
    }
    return { state: 'damaged' }
  }

  /**
   * A snapshot is stored after this list, so a crash may leave its predecessor of the same offset.
   * That one is just as valid, and stays accepted.
   */
  record(name: string, chunks: readonly Buffer[]): void {
    const digest = digestOf(name, chunks)
    const previous = isSnapshot(name) ? this.#digests.get(name)?.[0] : undefined
    this.#digests.set(name, [...new Set([digest, previous ?? digest])])
  }

  forget(name: string): void {
    this.#digests.delete(name)
  }

  encode(epochs: string): Buffer {
    let text = epochs + this.#heading
    for (const [name, digests] of this.#digests) text += `${name} ${digests.join(' ')}\n`
    return withChecksum(text)
  }
}

function digestOf(name: string, chunks: readonly Buffer[]): string {
  const maxBytes = isSnapshot(name) ? snapshotPrefixBytes : Number.POSITIVE_INFINITY
  let sizeBytes = 0
  let crc = 0
  for (const chunk of chunks) {
    if (sizeBytes < maxBytes) crc = crc32c(chunk.subarray(0, maxBytes - sizeBytes), crc)
    sizeBytes += chunk.length
  }
  return `${sizeBytes}:${crc.toString(16)}`
}

function isSnapshot(name: string): boolean {
  return name.endsWith('.snapshot')
}

/** Whether the file is in the format without checksums: a version, a count and that many epochs. */
function hasOnlyEpochs(text: string): boolean {
  const [version, count, ...lines] = text.split('\n')
  const isComplete = version === '0' && lines.pop() === '' && count === String(lines.length)
  return isComplete && lines.every((line) => /^\d+ \d+$/.test(line))
}
