import type { Catalog } from '../../catalog/catalog.ts'
import type { Notice } from '../query-report.ts'
import type { Session } from '../session.ts'
import type { Chunk, Cursor, ResultFormatName, SelectJob } from './result.ts'

interface RequestOptions {
  readonly sql: string
  readonly format: ResultFormatName
  readonly marksTombstones: boolean
  readonly wantsNotices: boolean
  readonly session: Session
  /** Aborts when the response ends. A reason other than an `Error` is a normal end. */
  readonly controller: AbortController
  /** Resolves when the client has taken the text. */
  write(text: string): Promise<void>
}

/**
 * The main thread's side of a `SELECT` or `PRINT`. A query thread produces the response in chunks.
 * This class writes them to the client and records the progress, so that another thread can
 * continue if the first one is lost.
 */
export class QueryRequest {
  readonly session: Session
  readonly controller: AbortController
  readonly signal: AbortSignal
  /** By partition. */
  readonly cursors = new Map<number, Cursor>()
  /** Undefined until the response has begun. */
  sentCount: number | undefined
  /** The query's id, once it has one. */
  id = ''
  /** As the query's thread has last passed them. */
  notices: readonly Notice[] = []
  readonly #options: RequestOptions
  #onLastPart: ((text: string) => void) | undefined
  #writing: Promise<void> | undefined

  constructor(options: RequestOptions) {
    this.#options = options
    this.session = options.session
    this.controller = options.controller
    this.signal = options.controller.signal
  }

  /** Resolves with the text of a chunk that `isLast`. */
  get lastPart(): Promise<string> {
    return new Promise((resolve) => (this.#onLastPart = resolve))
  }

  /** The latest write, which may still be pending after its thread is lost. The next must wait. */
  get written(): Promise<void> | undefined {
    return this.#writing
  }

  readonly hasOutput = () => this.sentCount !== undefined

  job(id: string): SelectJob {
    const { sql, format, marksTombstones, wantsNotices, session } = this.#options
    const variables = Object.fromEntries(session.variables)
    this.id = id
    return {
      id,
      sql,
      variables,
      format,
      marksTombstones,
      wantsNotices,
      properties: session.properties,
    }
  }

  /** The options of a job that writes the response. */
  options(catalog?: Catalog) {
    return { catalog, signal: this.signal, onData: this.#onChunk }
  }

  /** Writes after the previous text, which a slow client may not have taken yet. */
  write(text: string): Promise<void> {
    const write = () => this.#options.write(text)
    this.#writing = this.#writing?.then(write) ?? write()
    return this.#writing
  }

  readonly #onChunk = ({ text, count, cursors, isLast, notices }: Chunk) => {
    if (notices !== undefined) {
      this.notices = notices
      return
    }
    if (isLast) return this.#onLastPart?.(text)
    this.sentCount = count
    for (const cursor of cursors) this.cursors.set(cursor.partition, cursor)
    return this.write(text)
  }
}
