import { assert, type DirectFile, type FileSystem, FileSystemError } from '@naru/base'
import { join } from '../paths.ts'
import { pageBytes } from './journal-round.ts'

export interface JournalPlan {
  readonly count: number
  readonly maxCount: number
  readonly sizeBytes: number
  readonly isNeeded: (number: number) => boolean
}

export interface JournalFile {
  readonly number: number
  readonly sizeBytes: number
  readonly file: DirectFile
}

const zeroChunkBytes = 1 << 20
/** Optional journal growth leaves at least this much disk space for segments. */
const minFreeDiskBytes = 1 << 30

/**
 * The preallocated files of a journal. They are filled with zeros before their first use: a
 * synchronous write to an unwritten extent makes the file system write its own metadata too.
 */
export class JournalFiles {
  readonly #fileSystem: FileSystem
  readonly #directory: string
  #free: JournalFile[] = []
  #all: JournalFile[] = []
  #nextNumber = 1

  constructor(fileSystem: FileSystem, directory: string) {
    this.#fileSystem = fileSystem
    this.#directory = directory
  }

  get count(): number {
    return this.#all.length
  }

  get freeCount(): number {
    return this.#free.length
  }

  get totalBytes(): number {
    return this.#all.reduce((sum, file) => sum + file.sizeBytes, 0)
  }

  get largestBytes(): number {
    return this.#all.reduce((largest, file) => Math.max(largest, file.sizeBytes), 0)
  }

  /**
   * Adopts up to `maxCount` existing files and creates new ones up to `count`. Returns the files
   * that hold needed rounds, which are exempt from count and size limits. All others become free.
   */
  async prepare({ count, maxCount, sizeBytes, isNeeded }: JournalPlan): Promise<JournalFile[]> {
    // The previous process may have died before a rename was durable.
    await this.#fileSystem.syncDirectory(this.#directory)
    for (const { number, sizeBytes: size } of await listJournalFiles(
      this.#fileSystem,
      this.#directory,
    )) {
      this.#nextNumber = Math.max(this.#nextNumber, number + 1)
      const isReusable = size >= sizeBytes && size % pageBytes === 0 && this.#all.length < maxCount
      if (!isReusable && !isNeeded(number)) {
        await this.#fileSystem.remove(join(this.#directory, fileName(number)))
      } else {
        await this.#adopt(number, size)
      }
    }
    const needed = this.#free.filter(({ number }) => isNeeded(number))
    this.#free = this.#free.filter((file) => !needed.includes(file))
    while (this.#all.length < count) await this.grow(sizeBytes)
    return needed
  }

  /** Like `grow`, but fails with ENOSPC if the new file would nearly fill the disk. */
  async growIfSpaceAllows(sizeBytes: number): Promise<void> {
    const { usableBytes } = await this.#fileSystem.diskSpace(this.#directory)
    if (usableBytes < sizeBytes + minFreeDiskBytes) {
      throw new FileSystemError('ENOSPC', 'grow', this.#directory)
    }
    await this.grow(sizeBytes)
  }

  /** Creates one more free file, durably. */
  async grow(sizeBytes: number): Promise<void> {
    const number = this.#nextNumber++
    const path = join(this.#directory, `${fileName(number)}.new`)
    try {
      await this.#fill(path, sizeBytes)
    } catch (error) {
      await this.#fileSystem.remove(path)
      throw error
    }
    await this.#fileSystem.rename(path, join(this.#directory, fileName(number)))
    await this.#fileSystem.syncDirectory(this.#directory)
    await this.#adopt(number, sizeBytes)
  }

  async #fill(path: string, sizeBytes: number): Promise<void> {
    await this.#fileSystem.remove(path)
    const file = await this.#fileSystem.open(path, 'create')
    try {
      const zeros = Buffer.alloc(Math.min(zeroChunkBytes, sizeBytes))
      for (let position = 0; position < sizeBytes; position += zeros.length) {
        await file.write(
          [zeros.subarray(0, Math.min(zeros.length, sizeBytes - position))],
          position,
        )
        // Fsync each chunk, so that rounds do not stall on one large flush.
        await file.datasync()
      }
    } finally {
      await file.close()
    }
  }

  /** A free file that holds at least `bytes`, or undefined when all are in use or too small. */
  acquire(bytes: number): JournalFile | undefined {
    const index = this.#free.findIndex((file) => file.sizeBytes >= bytes)
    return index < 0 ? undefined : this.#free.splice(index, 1)[0]
  }

  release(file: JournalFile): void {
    assert(!this.#free.includes(file), `Journal file ${file.number} was released twice`)
    this.#free.push(file)
  }

  async close(): Promise<void> {
    await Promise.all(this.#all.map(({ file }) => file.close()))
    this.#all = []
  }

  async #adopt(number: number, sizeBytes: number): Promise<void> {
    const file = await this.#fileSystem.openDirect(join(this.#directory, fileName(number)))
    const journalFile = { number, sizeBytes, file }
    this.#all.push(journalFile)
    this.#free.push(journalFile)
  }
}

export function fileName(number: number): string {
  return `journal-${number}`
}

/** Lists the journal files in numeric order, excluding leftovers of an interrupted `grow`. */
export async function listJournalFiles(
  fileSystem: FileSystem,
  directory: string,
): Promise<{ number: number; sizeBytes: number }[]> {
  const files: { number: number; sizeBytes: number }[] = []
  for (const name of await fileSystem.list(directory)) {
    const match = /^journal-([1-9]\d*)$/.exec(name)
    if (match === null) continue
    const stat = await fileSystem.stat(join(directory, name))
    if (stat !== undefined) files.push({ number: Number(match[1]), sizeBytes: stat.sizeBytes })
  }
  return files.sort((a, b) => a.number - b.number)
}
