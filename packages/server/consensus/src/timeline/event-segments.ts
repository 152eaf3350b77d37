/**
 * Timeline segment files, named `events-INDEX` after their first entry, with size- and time-based
 * retention. Writes are not fsynced: a crash may lose the tail, and startup resumes from the last
 * valid frame.
 */
import type { File, FileSystem } from '@naru/base'
import { type Frame, frameAt } from './frame.ts'

export interface TimelineLimits {
  /** Maximum total size of all segments. */
  readonly maxBytes: number
  /** Retention time. The size limit may remove events earlier. */
  readonly maxAgeMs: number
  /** Size at which a segment is rolled. */
  readonly segmentBytes: number
}

const dayMs = 86_400_000
export const defaultTimelineLimits: TimelineLimits = {
  maxBytes: 64 << 20,
  maxAgeMs: 7 * dayMs,
  segmentBytes: 8 << 20,
}

/**
 * A segment is rolled once it spans 1/N of the retention time, which sets the granularity of
 * expiry.
 */
const segmentsPerRetention = 7
const chunkBytes = 256 << 10

export interface EventSegment {
  readonly path: string
  readonly firstIndex: bigint
  readonly sizeBytes: number
  /** Timestamp of the first frame; Infinity if unknown. */
  readonly firstMs: number
  /** Timestamp of the last frame; 0 if unknown. */
  readonly lastMs: number
}

/** Frames that are written together. */
export interface FrameBatch {
  readonly frames: readonly Buffer[]
  /** Whether the batch starts at an entry boundary, where a segment may be rolled. */
  readonly startsEntry: boolean
  /** The last index that the batch fully covers. */
  readonly lastIndex: bigint
  readonly firstMs: number
  readonly lastMs: number
}

const segmentName = /^events-(\d{20})$/

type Mutable<T> = { -readonly [K in keyof T]: T[K] }

export class EventSegments {
  readonly #fileSystem: FileSystem
  readonly #directory: string
  readonly #limits: TimelineLimits
  /** Oldest first. The last one is the active segment. */
  readonly #segments: Mutable<EventSegment>[] = []
  #lastIndex = 0n
  #active: File | undefined

  private constructor(fileSystem: FileSystem, directory: string, limits: TimelineLimits) {
    this.#fileSystem = fileSystem
    this.#directory = directory
    this.#limits = limits
  }

  /** Removes the segment files of a directory, and nothing else. */
  static async removeAll(fileSystem: FileSystem, directory: string): Promise<void> {
    if ((await fileSystem.stat(directory)) === undefined) return
    for (const name of await fileSystem.list(directory)) {
      if (segmentName.test(name)) await fileSystem.remove(`${directory}/${name}`)
    }
  }

  static async open(
    fileSystem: FileSystem,
    directory: string,
    limits: TimelineLimits,
  ): Promise<EventSegments> {
    const segments = new EventSegments(fileSystem, directory, limits)
    await segments.#load()
    return segments
  }

  /** The last index covered by events or gaps. */
  get lastIndex(): bigint {
    return this.#lastIndex
  }

  get segments(): readonly EventSegment[] {
    return this.#segments
  }

  /** After a failure, the caller may retry the batch or append a different one. */
  async append(batch: FrameBatch, nowMs: number): Promise<void> {
    const { frames, startsEntry, lastIndex, firstMs, lastMs } = batch
    const addedBytes = frames.reduce((sum, { length }) => sum + length, 0)
    if (startsEntry && this.#shouldRoll(nowMs)) await this.#roll()
    this.#active ??= await this.#openNewest()
    await this.#expire(addedBytes, nowMs)
    const newest = this.#segments.at(-1) as Mutable<EventSegment>
    await this.#active.write(frames, newest.sizeBytes)
    if (newest.sizeBytes === 0) newest.firstMs = firstMs
    newest.sizeBytes += addedBytes
    newest.lastMs = lastMs
    if (lastIndex > this.#lastIndex) this.#lastIndex = lastIndex
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const active = this.#active
    this.#active = undefined
    await active?.close()
  }

  #shouldRoll(nowMs: number): boolean {
    const newest = this.#segments.at(-1)
    if (newest === undefined || newest.sizeBytes === 0) return false
    const isOld = nowMs - newest.firstMs > this.#limits.maxAgeMs / segmentsPerRetention
    return isOld || newest.sizeBytes >= this.#limits.segmentBytes
  }

  /**
   * Rolls the active segment. The next segment's name records where this one ended, so a lost tail
   * is detectable.
   */
  async #roll(): Promise<void> {
    await this[Symbol.asyncDispose]()
    this.#segments.push(this.#segmentFrom(this.#lastIndex + 1n))
  }

  async #openNewest(): Promise<File> {
    if (this.#segments.length === 0) {
      await this.#fileSystem.makeDirectory(this.#directory)
      this.#segments.push(this.#segmentFrom(this.#lastIndex + 1n))
    }
    return this.#fileSystem.open((this.#segments.at(-1) as EventSegment).path, 'write')
  }

  /** Applies retention. A segment is hidden from readers before its file is deleted. */
  async #expire(addedBytes: number, nowMs: number): Promise<void> {
    const { maxBytes, maxAgeMs } = this.#limits
    const exceedsRetention = () => {
      const bytes = this.#segments.reduce((sum, { sizeBytes }) => sum + sizeBytes, addedBytes)
      return bytes > maxBytes || (this.#segments[0] as EventSegment).lastMs < nowMs - maxAgeMs
    }
    while (this.#segments.length > 1 && exceedsRetention()) {
      const oldest = this.#segments.shift() as EventSegment
      try {
        await this.#fileSystem.remove(oldest.path)
      } catch (error) {
        this.#segments.unshift(oldest)
        throw error
      }
    }
  }

  #segmentFrom(firstIndex: bigint): EventSegment {
    const path = `${this.#directory}/events-${String(firstIndex).padStart(20, '0')}`
    return { path, firstIndex, sizeBytes: 0, firstMs: Number.POSITIVE_INFINITY, lastMs: 0 }
  }

  async #load(): Promise<void> {
    const exists = (await this.#fileSystem.stat(this.#directory)) !== undefined
    const names = exists ? await this.#fileSystem.list(this.#directory) : []
    const indexes = names.flatMap((name) => {
      const match = segmentName.exec(name)
      return match === null ? [] : [BigInt(match[1] as string)]
    })
    for (const index of indexes.sort((a, b) => (a < b ? -1 : 1))) {
      this.#segments.push(this.#segmentFrom(index))
    }
    for (const segment of this.#segments) await this.#recover(segment)
  }

  /** Loads a segment's bounds. Truncates the active segment after its last complete entry. */
  async #recover(segment: Mutable<EventSegment>): Promise<void> {
    const isNewest = segment === this.#segments.at(-1)
    const file = await this.#fileSystem.open(segment.path, 'update')
    try {
      const fileBytes = await file.sizeBytes()
      segment.sizeBytes = isNewest ? await this.#scan(file, fileBytes, segment) : fileBytes
      const [first] = await framesAt(file, 0, segment.sizeBytes)
      segment.firstMs = first?.timeMs ?? segment.firstMs
      if (!isNewest) segment.lastMs = first?.timeMs ?? 0
      else if (segment.sizeBytes < fileBytes) await file.truncate(segment.sizeBytes)
      const previous = this.#segments[this.#segments.indexOf(segment) - 1]
      if (previous !== undefined) previous.lastMs = first?.timeMs ?? previous.lastMs
    } finally {
      await file.close()
    }
  }

  /** Returns the position after the last complete entry. */
  async #scan(file: File, endBytes: number, segment: Mutable<EventSegment>): Promise<number> {
    this.#lastIndex = segment.firstIndex - 1n
    let validBytes = 0
    for (let position = 0; position < endBytes;) {
      const frames = await framesAt(file, position, endBytes)
      if (frames.length === 0) break
      for (const { sizeBytes, isLast, index, timeMs } of frames) {
        position += sizeBytes
        if (!isLast) continue
        validBytes = position
        segment.lastMs = timeMs
        if (index > this.#lastIndex) this.#lastIndex = index
      }
    }
    return validBytes
  }
}

/** Reads the complete frames in the chunk at `position`. */
export async function framesAt(file: File, position: number, endBytes: number): Promise<Frame[]> {
  for (let readBytes = chunkBytes; ;) {
    const bytes = Buffer.allocUnsafe(Math.min(readBytes, endBytes - position))
    const read = bytes.subarray(0, await file.read(bytes, position))
    const frames: Frame[] = []
    for (let offset = 0; ;) {
      const result = frameAt(read, offset)
      if (typeof result !== 'object') {
        const needsLargerRead =
          frames.length === 0 && typeof result === 'number' && result > readBytes
        if (!needsLargerRead || read.length < readBytes) return frames
        readBytes = result
        break
      }
      frames.push(result)
      offset += result.sizeBytes
    }
  }
}
