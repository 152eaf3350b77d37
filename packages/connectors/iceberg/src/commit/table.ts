/** One table of a catalog, as a task sees it. */
import type { Random } from '@naru/base'
import {
  ConnectError,
  RetriableError,
  type RetryContext,
  retryInTask,
  type TaskContext,
} from '@naru/connect-api'
import type { ByteRange, Catalog, CommitOutcome, FileIo } from '../io/catalog.ts'
import { decodeManifestList, type ManifestFile } from '../spec/manifest-list.ts'
import type { Snapshot, TableChange, TableMetadata } from '../spec/metadata.ts'

export interface TableContext
  extends RetryContext,
    Pick<TaskContext<unknown>, 'connectorName' | 'logger'> {
  readonly catalog: Catalog
  readonly random: Random
}

/** A file of a snapshot is gone, typically because the snapshot has expired since it was loaded. */
export class MissingFileError extends Error {
  override readonly name = 'MissingFileError'
}

/** An attempt to change a table has met a conflict, or has an unknown outcome. */
class UnconfirmedError extends RetriableError {
  constructor(table: string) {
    super(`The catalog confirmed no commit to table ${table}`, {
      hint: 'Check the catalog. With many writers, raise iceberg.control.commit.interval-ms.',
    })
  }
}

const maxAttempts = 30

export class Table {
  readonly name: string
  readonly context: TableContext
  readonly files: FileIo
  #metadata: TableMetadata

  constructor(name: string, metadata: TableMetadata, context: TableContext) {
    this.name = name
    this.context = context
    this.files = context.catalog.filesOf(name)
    this.#metadata = metadata
  }

  /** The metadata as of the last `refresh`. */
  get metadata(): TableMetadata {
    return this.#metadata
  }

  /** @throws RetriableError if the table was dropped or replaced. */
  async refresh(): Promise<TableMetadata> {
    const metadata = await this.context.catalog.load(this.name)
    if (metadata?.['table-uuid'] !== this.#metadata['table-uuid'])
      throw new RetriableError(`The table ${this.name} was dropped or replaced`)
    this.#metadata = metadata
    return metadata
  }

  commit(change: TableChange): Promise<CommitOutcome> {
    return this.context.catalog.commit(this.name, change)
  }

  /**
   * Optimistic concurrency: calls `attempt` with fresh metadata until it returns true.
   * @throws RetriableError if it does not succeed.
   */
  async update(attempt: (metadata: TableMetadata) => Promise<boolean>): Promise<void> {
    const { random, signal } = this.context
    let cause: MissingFileError | undefined
    const confirm = async () => {
      try {
        if (!signal.aborted && (await attempt(await this.refresh()))) return
      } catch (error) {
        if (!(error instanceof MissingFileError)) throw error
        if (error.message === cause?.message) throw new ConnectError(error.message)
        cause = error
      }
      throw new UnconfirmedError(this.name)
    }
    await retryInTask(this.context, confirm, {
      backoff: { initialMs: 50, maxMs: 2000, random },
      maxRetries: maxAttempts - 1,
      isRetriable: (error) => error instanceof UnconfirmedError,
    })
  }

  /** @throws MissingFileError */
  async read(location: string, range?: ByteRange): Promise<Buffer> {
    const bytes = await this.files.read(location, range)
    if (bytes !== undefined) return bytes
    throw new MissingFileError(`The file ${location} of table ${this.name} does not exist`)
  }

  /** @throws MissingFileError */
  async manifestsOf(snapshot: Snapshot): Promise<ManifestFile[]> {
    const { 'manifest-list': location, 'snapshot-id': id } = snapshot
    if (location !== undefined) return decodeManifestList(await this.read(location))
    throw new ConnectError(`The snapshot ${id} of table ${this.name} has no manifest list`)
  }

  /** Lets the worker's other tasks and its heartbeats run. */
  pause(): Promise<void> {
    return new Promise((resolve) => this.context.clock.setImmediate(resolve))
  }

  /** Deletes files that nothing references. A failure only leaves an orphan, and is logged. */
  async discard(locations: Iterable<string>): Promise<void> {
    try {
      for (const location of locations) await this.files.delete(location)
    } catch (err) {
      this.context.logger.warn('iceberg-delete-failed', { table: this.name, err })
    }
  }
}
