import { statSync } from 'node:fs'
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { SerialQueue } from '@naru/async'
import { type Clock, isLevelCorruption } from '@naru/base'
import type { Level } from 'level'
import { StateStoreError } from '../../errors.ts'
import { DamagedStateError, FileGuard } from './file-guard.ts'
import type { TableFacts } from './formats.ts'

/** `level` is `classic-level` on Node, but its types have only what browsers support too. */
export type Database = Level<Buffer, Buffer> & { getProperty(name: string): string }

/** Holds the reason from when damage is found until the state is known to be restorable. */
const damageFile = 'DAMAGED'
/**
 * Counts the opens and the clean closes, as a run's first and last writes do under `epochKey`. A
 * lower count in the database shows the log of an earlier run, or one that has lost its tail after
 * a close. The count outlives a discarded database, whose files could otherwise pass for new ones.
 */
const epochFile = 'EPOCH'
const epochKey = Buffer.of(0)
const scrubIntervalMs = 1000

/** A second attempt to lock a file would release the POSIX lock that this process holds on it. */
const lockedPaths = new Set<string>()

class LockedError extends StateStoreError {}

/** A LevelDB that notices damage, and can then be replaced by an empty one. */
export class GuardedLevel implements AsyncDisposable {
  readonly path: string
  /** Why the content was discarded. Kept across restarts until `forgetDamage`. */
  pastDamage: string | undefined
  /** Set by readers. Tables that nothing reads need no scrubbing. */
  wasRead = false
  #database!: Database
  #damage: DamagedStateError | undefined
  #epoch = 0
  #scrubAt = 0
  #manifestPath = ''
  /** The version of the database that `#tables` lists. */
  #version = ''
  #tables: ReadonlyMap<number, TableFacts> = new Map()
  readonly #files: FileGuard
  readonly #clock: Clock
  readonly #checks = new SerialQueue()

  /** Discards damaged content. Returns undefined if another instance has the database open. */
  static async openUnlessLocked(path: string, clock: Clock): Promise<GuardedLevel | undefined> {
    if (lockedPaths.has(path)) return undefined
    lockedPaths.add(path)
    const level = new GuardedLevel(path, clock)
    try {
      await level.#load()
      return level
    } catch (cause) {
      lockedPaths.delete(path)
      if (cause instanceof LockedError) return undefined
      throw new StateStoreError(`Cannot open local state in ${path}: ${rootOf(cause)}`, { cause })
    }
  }

  private constructor(path: string, clock: Clock) {
    this.path = path
    this.#files = new FileGuard(path)
    this.#clock = clock
  }

  get database(): Database {
    return this.#database
  }

  /** Returns the error to throw. If it shows damage, so does every later `verify`. */
  diagnose(error: unknown): unknown {
    if (error instanceof DamagedStateError) this.#damage ??= error
    else if (!isLevelCorruption(error)) return error
    this.#damage ??= new DamagedStateError(rootOf(error), { cause: error })
    return this.#damage
  }

  /** @throws DamagedStateError if a read before this call may have returned damaged data. */
  verify(): Promise<void> {
    return this.#checks.run(async () => {
      if (this.#damage !== undefined) throw this.#damage
      const scrub = this.wasRead && this.#clock.monotonic() >= this.#scrubAt
      if (scrub) this.#scrubAt = this.#clock.monotonic() + scrubIntervalMs
      if (scrub) this.wasRead = false
      await this.#files.verifyChanges(this.#liveTables, scrub).catch((error) => {
        throw this.diagnose(error)
      })
    })
  }

  /** Replaces the database with an empty one. */
  discard(reason: string): Promise<void> {
    return this.#checks.run(async () => {
      await this.#database.close()
      await this.#recreate(reason)
    })
  }

  async forgetDamage(): Promise<void> {
    await rm(join(this.path, damageFile), { force: true })
    this.pastDamage = undefined
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#checks.run(async () => {
      // A close that cannot be recorded counts as a crash.
      await this.#advanceEpoch().catch(() => {})
      await this.#database.close()
    })
    lockedPaths.delete(this.path)
  }

  async #load(): Promise<void> {
    await this.#requireUnlocked()
    const recorded = Number(await this.#readText(epochFile))
    this.#epoch = Number.isSafeInteger(recorded + 1) ? recorded : 0
    const pastDamage = await this.#readText(damageFile)
    if (pastDamage !== undefined) return await this.#recreate(pastDamage)
    try {
      await this.#files.verifyAll()
      await this.#open()
      const epoch = Number(this.#database.getSync(epochKey)?.toString() ?? 0)
      if (epoch < this.#epoch) throw new DamagedStateError('Writes of the last run are missing')
      this.#epoch = epoch
      await this.#advanceEpoch()
    } catch (error) {
      await this.#database?.close()
      const damage = this.diagnose(error)
      if (!(damage instanceof DamagedStateError)) throw error
      await this.#recreate(damage.message)
    }
  }

  async #recreate(reason: string): Promise<void> {
    // The files of an instance that has taken the lock meanwhile change, and so look damaged.
    await this.#requireUnlocked()
    await writeFile(join(this.path, damageFile), reason, { flush: true })
    const { Level } = await import('level')
    await (Level as unknown as { destroy(path: string): Promise<void> }).destroy(this.path)
    await this.#files.clear()
    await this.#open()
    await this.#advanceEpoch()
    this.pastDamage = reason
    this.#damage = undefined
  }

  async #open(): Promise<void> {
    this.#database = await openLevel(this.path, {
      writeBufferSize: 8 << 20,
      // LevelDB maps its open tables into memory. This is its minimum: 64 tables of 2 MiB.
      maxOpenFiles: 74,
    })
    this.#manifestPath = join(this.path, (await this.#readText('CURRENT'))?.trim() ?? '')
    this.#version = ''
  }

  /** With these options, LevelDB fails right after it has tried the lock, and reads nothing. */
  async #requireUnlocked(): Promise<void> {
    await mkdir(this.path, { recursive: true, mode: 0o700 })
    await openLevel(this.path, { createIfMissing: false, errorIfExists: true }).catch((error) => {
      if (error instanceof LockedError) throw error
    })
  }

  async #advanceEpoch(): Promise<void> {
    const epoch = String(++this.#epoch)
    await this.#database.put(epochKey, Buffer.from(epoch), { sync: true })
    await writeFile(join(this.path, epochFile), epoch)
  }

  #readText(name: string): Promise<string | undefined> {
    return readFile(join(this.path, name), 'utf8').catch((error) => {
      if (error.code === 'ENOENT') return undefined
      throw error
    })
  }

  readonly #liveTables = () => {
    // Listing costs more the larger the database is. A compaction appends to the manifest, and then
    // takes effect, which shows in the statistics.
    const manifest = statSync(this.#manifestPath, { throwIfNoEntry: false })
    const version = `${manifest?.size} ${this.#database.getProperty('leveldb.stats')}`
    if (manifest !== undefined && version === this.#version) return this.#tables
    this.#version = version
    // Has a line ` <number>:<size>[<keys>]` for each table. Line breaks in keys are escaped.
    const lines = this.#database.getProperty('leveldb.sstables').matchAll(/^ (\d+):(\d+)\[/gm)
    this.#tables = new Map(
      lines.map(([, number, size]) => [Number(number), { size: Number(size) }]),
    )
    return this.#tables
  }
}

async function openLevel(path: string, options: object): Promise<Database> {
  const { Level } = await import('level')
  const database = new Level(path, { keyEncoding: 'buffer', valueEncoding: 'buffer', ...options })
  await database.open().catch((error) => {
    if (error.cause?.code !== 'LEVEL_LOCKED') throw error
    throw new LockedError(`Another instance has locked ${path}`)
  })
  return database as unknown as Database
}

function rootOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  return error.cause === undefined ? error.message : rootOf(error.cause)
}
