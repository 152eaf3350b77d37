/**
 * The commit log of one topic partition: numbered entries in a directory of the store.
 *
 * An entry names staged files and the offset that follows their records. Creating the next entry
 * is the commit point, and only one writer can create it. Files are published afterwards, by the
 * writer or by its successor, so the visible files never depend on how records would be grouped
 * on a replay.
 *
 * Invariants:
 * - The highest entry is never deleted, and its predecessor only after its files are published.
 * - A writer creates entry n + 1 only after the files of entry n are published.
 */
import { ConnectError, RetriableError } from '@naru/connect-api'
import type { FileStore, StagedFile } from './file-store.ts'
import { callForEach } from './store-calls.ts'

interface Entry {
  /** Absent until the first records are committed. */
  readonly nextOffset?: string | undefined
  /** The history of the cluster to which `nextOffset` belongs. Earlier versions omit it. */
  readonly history?: number | undefined
  readonly files: readonly StagedFile[]
}

export class CommitLog {
  readonly directory: string
  readonly #store: FileStore
  /** The history of the latest entry, until the writer sets it for the following ones. */
  history: number | undefined
  #sequence = 0
  #nextOffset: bigint | undefined
  #stagedCount = 0

  private constructor(store: FileStore, directory: string) {
    this.#store = store
    this.directory = directory
  }

  /** Completes an interrupted commit, fences earlier writers and deletes their leftovers. */
  static async open(store: FileStore, directory: string): Promise<CommitLog> {
    const log = new CommitLog(store, directory)
    // Listed before fencing, so that nothing in it can belong to a later writer.
    const names = await store.list(directory)
    log.#sequence = highestSequence(names)
    if (log.#sequence > 0) {
      const entry = await log.#readLatest()
      if (names.includes(entryName(log.#sequence - 1))) await log.#publish(entry.files)
      log.#nextOffset = entry.nextOffset === undefined ? undefined : BigInt(entry.nextOffset)
      log.history = entry.history
    }
    await log.commit([], log.#nextOffset)
    await log.#delete(names.filter((name) => name.endsWith('.tmp')))
    return log
  }

  /** The offset that follows the committed records. */
  get nextOffset(): bigint | undefined {
    return this.#nextOffset
  }

  /** A path that no other file or writer uses: only this writer created the current entry. */
  stagingPath(): string {
    return `${this.directory}/${this.#sequence}-${this.#stagedCount++}.tmp`
  }

  /** After a failure the outcome is unknown, and the files must not be aborted. */
  async commit(files: readonly StagedFile[], nextOffset: bigint | undefined): Promise<void> {
    const sequence = this.#sequence + 1
    const entry: Entry = { nextOffset: nextOffset?.toString(), history: this.history, files }
    const content = Buffer.from(JSON.stringify(entry))
    if (!(await this.#store.createIfAbsent(this.#pathOf(sequence), content))) throw this.#fenced()
    const names = await this.#confirmHighest(sequence)
    await this.#publish(files)
    await this.#delete(names.filter((name) => (sequenceOf(name) ?? sequence) < sequence))
    this.#sequence = sequence
    this.#nextOffset = nextOffset
  }

  async #readLatest(): Promise<Entry> {
    const path = this.#pathOf(this.#sequence)
    const content = await this.#store.read(path)
    if (content === undefined) throw this.#fenced()
    await this.#confirmHighest(this.#sequence)
    const entry = parseEntry(content)
    if (entry !== undefined) return entry
    throw new ConnectError(`The commit log entry ${path} is corrupt`, { hint: this.#resetHint })
  }

  /**
   * A writer that has fallen behind can recreate a deleted entry, but never the highest one. So an
   * entry that was just written or read counts only if it is still the highest.
   */
  async #confirmHighest(sequence: number): Promise<string[]> {
    const names = await this.#store.list(this.directory)
    if (highestSequence(names) !== sequence) throw this.#fenced()
    return names
  }

  async #publish(files: readonly StagedFile[]): Promise<void> {
    await callForEach(files, async (file) => {
      if (await this.#store.publish(file)) return
      const message = `${file.path} was committed, but its upload was deleted before it completed`
      throw new ConnectError(message, { hint: this.#resetHint })
    })
  }

  async #delete(names: readonly string[]): Promise<void> {
    await callForEach(names, (name) => this.#store.delete(`${this.directory}/${name}`))
  }

  #pathOf(sequence: number): string {
    return `${this.directory}/${entryName(sequence)}`
  }

  get #resetHint(): string {
    return `Delete ${this.directory} to resume from the consumer group's offset. Records may repeat.`
  }

  #fenced(): RetriableError {
    return new RetriableError(`Another task has committed to ${this.directory}`, {
      hint: 'This is normal after a rebalance. If it persists, two clusters run this connector.',
    })
  }
}

/**
 * How much of a topic partition another process may read, given the files that it lists afterwards.
 * Every file that starts before `nextOffset` is visible, except possibly those in `pendingPaths`.
 */
export interface CommitProgress {
  /** Undefined until the first records are committed. */
  readonly nextOffset: bigint | undefined
  readonly pendingPaths: readonly string[]
}

/** Reads a log without writing to it. Undefined if a writer has changed it since `names`. */
export async function readProgress(
  store: Pick<FileStore, 'read'>,
  directory: string,
  names: readonly string[],
): Promise<CommitProgress | undefined> {
  const sequence = highestSequence(names)
  const path = `${directory}/${entryName(sequence)}`
  const content = await store.read(path)
  if (content === undefined) return undefined
  const entry = parseEntry(content)
  if (entry === undefined) throw new ConnectError(`The commit log entry ${path} is corrupt`)
  const isPublished = !names.includes(entryName(sequence - 1))
  return {
    nextOffset: entry.nextOffset === undefined ? undefined : BigInt(entry.nextOffset),
    pendingPaths: isPublished ? [] : entry.files.map((file) => file.path),
  }
}

function parseEntry(content: Buffer): Entry | undefined {
  try {
    const entry: Entry = JSON.parse(content.toString())
    return Array.isArray(entry.files) && /^\d+$/.test(entry.nextOffset ?? '0') ? entry : undefined
  } catch {
    return undefined
  }
}

function entryName(sequence: number): string {
  return `${String(sequence).padStart(15, '0')}.commit`
}

function sequenceOf(name: string): number | undefined {
  return /^\d{15}\.commit$/.test(name) ? Number.parseInt(name, 10) : undefined
}

function highestSequence(names: readonly string[]): number {
  return names.reduce((highest, name) => Math.max(highest, sequenceOf(name) ?? 0), 0)
}
