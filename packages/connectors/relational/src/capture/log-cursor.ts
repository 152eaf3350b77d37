import type { SourcePosition } from '@naru/connect-api'

/**
 * Tracks how far a log has been read. A log resumes only between transactions, so the offset inside
 * one is the position before it, its id and the number of its changes that were delivered. This
 * lets a transaction of any size span batches without being repeated after a restart.
 */
export class LogCursor {
  #position: SourcePosition
  #partial: { transaction: string; changes: number } | undefined
  #current: { transaction: string; changes: number } | undefined
  #skipped = 0

  constructor(offset: SourcePosition) {
    const { transaction, changes, ...position } = offset
    this.#position = position
    if (typeof transaction === 'string') this.#partial = { transaction, changes: Number(changes) }
  }

  /** The end of the last complete transaction. */
  get position(): SourcePosition {
    return this.#position
  }

  get offset(): SourcePosition {
    const isAhead = this.#current !== undefined && this.#current.changes > this.#skipped
    return { ...this.#position, ...(isAhead ? this.#current : this.#partial) }
  }

  get isInTransaction(): boolean {
    return this.#current !== undefined
  }

  /** Whether the next change was delivered before the restart. */
  get isRepeating(): boolean {
    return this.#current !== undefined && this.#current.changes < this.#skipped
  }

  begin(transaction: string): void {
    this.#current = { transaction, changes: 0 }
    this.#skipped = this.#partial?.transaction === transaction ? this.#partial.changes : 0
  }

  /**
   * Counts a change, and returns false if it was delivered before the restart. Changes of tables
   * that are not captured count too, so that the offset does not depend on the filters.
   */
  admit(): boolean {
    return this.#current === undefined || ++this.#current.changes > this.#skipped
  }

  /** Ends the current transaction, if there is one. */
  advance(position: SourcePosition): void {
    if (this.#partial?.transaction === this.#current?.transaction) this.#partial = undefined
    this.#current = undefined
    this.#position = position
  }
}
