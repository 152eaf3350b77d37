/**
 * Finds damage in the directory of a LevelDB before LevelDB can hide it. Opening a database turns
 * its logs into tables, and a compaction turns tables into other tables. Both give whatever they
 * have read new, valid checksums, and delete the evidence.
 *
 * All files are therefore verified before the database is opened. While it is open, LevelDB reads
 * only tables. Each is verified when it appears, when it is modified, and after a compaction has
 * deleted it. A hard link, `<number>.held`, keeps it until then, also across a crash.
 */
import { type Stats, statSync } from 'node:fs'
import { link, open, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { DecodeError } from '@naru/base'
import { systemClock } from '@naru/platform'
import { StateStoreError } from '../../errors.ts'
import { readManifest, type TableFacts, verifyLog, verifyTable } from './formats.ts'

/** Bounds the cost of a check to about a millisecond. Further tables take turns. */
const maxStatsPerCheck = 256
/** Two writes within one tick of the kernel's clock can leave the same modification time. */
const fileTimeTickMs = 20
/** Overlaps reading with checksums. */
const concurrentReads = 4

type Tables = ReadonlyMap<number, TableFacts>

/** Local state differs from what was written. */
export class DamagedStateError extends StateStoreError {}

const fileName = (number: number, extension: string) =>
  `${String(number).padStart(6, '0')}.${extension}`
const stampOf = (stats: Stats | undefined) => `${stats?.ino} ${stats?.size} ${stats?.mtimeMs}`
const numbersOf = (names: readonly string[], extension: string) =>
  names
    .filter((name) => name === fileName(Number.parseInt(name, 10), extension))
    .map((name) => Number.parseInt(name, 10))
    .sort((a, b) => a - b)

/** Its methods throw a `DamagedStateError` for damage. Their calls must not overlap. */
export class FileGuard {
  readonly #directory: string
  /** The held tables, with the status that their files had when they were verified. */
  readonly #stamps = new Map<number, string>()
  #nextStat = 0
  #nextScrub = 0

  constructor(directory: string) {
    this.#directory = directory
  }

  /** Verifies a database that is not open. */
  async verifyAll(): Promise<void> {
    const names = await readdir(this.#directory)
    const logs = numbersOf(names, 'log')
    if (logs.length === 0 && numbersOf(names, 'ldb').length === 0) return
    const manifestName = await this.#read('CURRENT', (bytes) => {
      const name = /^(MANIFEST-\d+)\n$/.exec(bytes.toString())?.[1]
      if (name === undefined) throw new DecodeError('It names no manifest')
      return name
    })
    const manifest = await this.#read(manifestName, readManifest)
    const { logNumber, lastSequence, floorSequence, tables } = manifest
    let sequence = lastSequence
    // A manifest that is stale or truncated names a log or a table that no longer exists.
    for (const number of [logNumber, ...logs.filter((number) => number > logNumber)]) {
      // Until its first log is recorded, a database has neither tables nor writes.
      const isNew = number === 0 && names.includes('MANIFEST-000001')
      if (isNew) continue
      sequence = await this.#read(fileName(number, 'log'), (bytes) =>
        verifyLog(bytes, sequence, floorSequence),
      )
    }
    for (const number of numbersOf(names, 'held')) this.#stamps.set(number, '')
    await this.#update(() => tables, [...this.#stamps.keys()])
  }

  /**
   * Verifies the tables that were added, modified or deleted since the last call.
   * @param liveTables Returns those that LevelDB uses at the moment.
   * @param scrub Also reads one other table, because a failing disk modifies no file status.
   */
  async verifyChanges(liveTables: () => Tables, scrub: boolean): Promise<void> {
    const held = [...this.#stamps.keys()]
    const heldAt = (turn: number) => held[turn % held.length] as number
    const suspects = scrub && held.length > 0 ? [heldAt(this.#nextScrub++)] : []
    for (let left = Math.min(held.length, maxStatsPerCheck); left > 0; left--) {
      const number = heldAt(this.#nextStat++)
      if (stampOf(this.#stat(number)) !== this.#stamps.get(number)) suspects.push(number)
    }
    await this.#update(liveTables, suspects)
  }

  /** Deletes the hard links. */
  async clear(): Promise<void> {
    this.#stamps.clear()
    for (const number of numbersOf(await readdir(this.#directory), 'held'))
      await rm(this.#pathOf(number, 'held'), { force: true })
  }

  async #update(liveTables: () => Tables, suspects: readonly number[]): Promise<void> {
    const live = liveTables()
    const added = live.keys().filter((number) => !this.#stamps.has(number))
    const deleted = this.#stamps.keys().filter((number) => !live.has(number))
    const numbers = [...new Set([...added, ...deleted, ...suspects])]
    const verifyNext = async () => {
      const reader = new FileReader()
      for (let number = numbers.pop(); number !== undefined; number = numbers.pop()) {
        const facts = live.get(number)
        if (facts === undefined) await this.#release(number, reader)
        else {
          await this.#verifyLive(number, facts, reader).catch((error) => {
            // A compaction may have deleted the table meanwhile.
            if (!isMissing(error) || liveTables().has(number)) throw error
            return this.#release(number, reader)
          })
        }
      }
    }
    const results = await Promise.allSettled(Array.from({ length: concurrentReads }, verifyNext))
    for (const result of results) if (result.status === 'rejected') throw result.reason
  }

  async #verifyLive(number: number, facts: TableFacts, reader: FileReader): Promise<void> {
    if (!this.#stamps.get(number)) {
      // In a copy of the directory, the former link is a file of its own.
      const held = this.#pathOf(number, 'held')
      await rm(held, { force: true })
      // Without hard links, as on exFAT, a deleted table cannot be verified.
      await link(this.#pathOf(number, 'ldb'), held).catch(() => {})
    }
    const stats = this.#stat(number)
    const isSettled = Math.abs(systemClock.now() - (stats?.mtimeMs ?? 0)) > fileTimeTickMs
    await this.#read(fileName(number, 'ldb'), (bytes) => verifyTable(bytes, facts), reader)
    this.#stamps.set(number, isSettled ? stampOf(stats) : 'recent')
  }

  async #release(number: number, reader: FileReader): Promise<void> {
    await this.#read(fileName(number, 'held'), verifyTable, reader).catch((error) => {
      if (!isMissing(error)) throw error
    })
    await rm(this.#pathOf(number, 'held'), { force: true })
    this.#stamps.delete(number)
  }

  async #read<T>(
    name: string,
    verify: (bytes: Buffer) => T,
    reader = new FileReader(),
  ): Promise<T> {
    try {
      return verify(await reader.read(join(this.#directory, name)))
    } catch (cause) {
      const { code = '', message } = cause as NodeJS.ErrnoException
      if (!(cause instanceof DecodeError || ['ENOENT', 'EIO'].includes(code))) throw cause
      throw new DamagedStateError(`${name}: ${message}`, { cause })
    }
  }

  #stat(number: number): Stats | undefined {
    return statSync(this.#pathOf(number, 'ldb'), { throwIfNoEntry: false })
  }

  #pathOf(number: number, extension: string): string {
    return `${this.#directory}/${fileName(number, extension)}`
  }
}

/** Reuses its buffer, because new pages cost twice as much as the reading. */
class FileReader {
  #buffer = Buffer.alloc(0)

  /** The result is valid until the next call. */
  async read(path: string): Promise<Buffer> {
    await using file = await open(path)
    const { size } = await file.stat()
    if (size > this.#buffer.length) this.#buffer = Buffer.allocUnsafe(Math.ceil(size * 1.1))
    let length = 0
    while (length < size) {
      const { bytesRead } = await file.read(this.#buffer, length, size - length)
      if (bytesRead === 0) break
      length += bytesRead
    }
    return this.#buffer.subarray(0, length)
  }
}

const isMissing = (error: unknown) =>
  (error as { cause?: NodeJS.ErrnoException }).cause?.code === 'ENOENT'
