import { Semaphore } from '@naru/async'
import {
  type Clock,
  type FileSystem,
  isLevelCorruption,
  type Logger,
  type TimeSlicer,
} from '@naru/base'
import { isLevelLogCorrupt } from '@naru/consensus'
import { Level } from 'level'
import {
  checkExpected,
  type KeyRange,
  type StateStore,
  type StoreChange,
  type StoreEntry,
} from './state-store.ts'

type Database = Level<string, Buffer>

export interface LevelStateStoreOptions {
  readonly directory: string
  readonly fileSystem: FileSystem
  readonly clock: Clock
  readonly slicer: TimeSlicer
  readonly logger: Logger
}

const entriesPerPage = 500
const bytesPerPage = 256 << 10
/** Bounds the threads that a hung disk can occupy. */
const maxConcurrentOperations = 4
/** LevelDB's minimum. It maps each open table of 2 MB, which counts as resident memory. */
const maxOpenFiles = 74
const levelFileName = /^(CURRENT|LOCK|LOG(\.old)?|MANIFEST-\d+|\d+\.(log|ldb|dbtmp))$/

/**
 * A StateStore in LevelDB, created by the first write. Its content can be rebuilt from the logs, so
 * a corrupt database is deleted.
 */
export class LevelStateStore implements StateStore {
  readonly #options: LevelStateStoreOptions
  readonly #slots = new Semaphore(maxConcurrentOperations)
  /** The reads of this event-loop tick. */
  #reads: { keys: string[]; values: Promise<(Buffer | undefined)[]> } | undefined
  #opening: Promise<Database> | undefined
  #closing: Promise<void> = Promise.resolve()
  #isDisposed = false

  constructor(options: LevelStateStoreOptions) {
    this.#options = options
  }

  /** Combines the reads of one tick, because a call costs far more than a key. */
  async getMany(keys: readonly string[]): Promise<(Buffer | undefined)[]> {
    if (this.#reads === undefined) {
      const all: string[] = []
      this.#reads = { keys: all, values: this.#readAfterTick(all) }
    }
    const end = this.#reads.keys.push(...keys)
    return (await this.#reads.values).slice(end - keys.length, end)
  }

  async *scan(range: KeyRange): AsyncGenerator<readonly StoreEntry[]> {
    if (!(await this.#exists())) return
    const options = { ...range, highWaterMarkBytes: bytesPerPage }
    const iterator = await this.#use(async (database) => database.iterator(options))
    try {
      for (;;) {
        const page = await this.#use(() => iterator.nextv(entriesPerPage))
        if (page.length === 0) return
        yield page
      }
    } finally {
      await iterator.close()
    }
  }

  write(changes: readonly StoreChange[], expected?: StoreChange): Promise<void> {
    const { slicer } = this.#options
    return this.#use(async (database) => {
      if (expected !== undefined) checkExpected(expected, await database.get(expected[0]))
      const batch = database.batch()
      for (const [key, value] of changes) {
        if (slicer.shouldYield()) await slicer.yield()
        if (value === undefined) batch.del(key)
        else batch.put(key, value)
      }
      // After a power failure, LevelDB may lack an unsynced write and yet have a later one.
      await batch.write({ sync: true })
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isDisposed = true
    this.#close({ isCorrupt: false })
    await this.#closing
  }

  async #readAfterTick(keys: string[]): Promise<(Buffer | undefined)[]> {
    await new Promise<void>((resolve) => this.#options.clock.setImmediate(resolve))
    this.#reads = undefined
    if (!(await this.#exists())) return keys.map(() => undefined)
    return this.#use((database) => database.getMany(keys))
  }

  async #exists(): Promise<boolean> {
    const { fileSystem, directory } = this.#options
    return this.#opening !== undefined || (await fileSystem.stat(directory)) !== undefined
  }

  /** LevelDB rejects all writes after one has failed, so a failure closes the database. */
  async #use<T>(operation: (database: Database) => Promise<T>): Promise<T> {
    await this.#slots.acquire()
    let opening: Promise<Database> | undefined
    try {
      if (this.#isDisposed) throw new Error(`Store ${this.#options.directory} is closed`)
      opening = this.#opening ??= this.#open()
      return await operation(await opening)
    } catch (error) {
      if (opening === this.#opening && !isClosedError(error))
        this.#close({ isCorrupt: isLevelCorruption(error) })
      throw error
    } finally {
      this.#slots.release()
    }
  }

  async #open(): Promise<Database> {
    const { fileSystem, directory } = this.#options
    await this.#closing
    if (await isLevelLogCorrupt(fileSystem, directory)) await this.#delete()
    const database: Database = new Level(directory, { valueEncoding: 'buffer', maxOpenFiles })
    await database.open()
    return database
  }

  #close({ isCorrupt }: { isCorrupt: boolean }): void {
    const opening = this.#opening
    if (opening === undefined) return
    this.#opening = undefined
    // A failure here shows again when the database is opened.
    const ignore = () => {}
    this.#closing = opening
      .then((database) => database.close(), ignore)
      .then(() => (isCorrupt ? this.#delete() : undefined))
      .catch(ignore)
  }

  async #delete(): Promise<void> {
    const { fileSystem, directory, logger } = this.#options
    logger.warn('coordinator-store-corrupt', { directory })
    // LevelDB could open what remains after a crash in the middle of the removal.
    const discarded = `${directory}.corrupt`
    await removeDatabase(fileSystem, discarded)
    await fileSystem.rename(directory, discarded)
    await removeDatabase(fileSystem, discarded)
  }
}

async function removeDatabase(fileSystem: FileSystem, directory: string): Promise<void> {
  if ((await fileSystem.stat(directory)) === undefined) return
  for (const name of await fileSystem.list(directory))
    if (levelFileName.test(name)) await fileSystem.remove(`${directory}/${name}`)
  await fileSystem.removeDirectoryIfEmpty(directory)
}

/** Whether an operation failed only because an earlier failure had closed its database. */
function isClosedError(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException
  return code === 'LEVEL_ITERATOR_NOT_OPEN' || code === 'LEVEL_BATCH_NOT_OPEN'
}
