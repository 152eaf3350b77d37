import type { Leaf, Page, PageHandle, PageReader } from './parquet-pages.ts'

/**
 * Steps through the entries of a column chunk. It holds one page, or those that a row spans. Rows
 * count from the start of the row group.
 */
export class ColumnCursor {
  readonly #reader: PageReader
  readonly #leaf: Leaf
  #pages: Page[] = []
  /** The next entry and the next value of the first page. */
  #entry = 0
  #value = 0
  /** The rows that begin before the next entry, and in all pages so far. */
  #passedRows = 0
  #seenRows = 0
  /** A page without repetition is decoded only if one of its rows is read. */
  #deferred: PageHandle | undefined

  constructor(reader: PageReader, leaf: Leaf) {
    this.#reader = reader
    this.#leaf = leaf
  }

  /** The levels of the next entry. */
  get definition(): number {
    return (this.#pages[0] as Page).definitions[this.#entry] ?? 0
  }

  get repetition(): number {
    return this.#pages[0]?.repetitions[this.#entry] ?? 0
  }

  /**
   * Finds the page in which a row ends. Resolves with the end of the rows that `seek` then makes
   * available, which is at most `row` if the chunk lacks it.
   */
  async reach(row: number): Promise<number> {
    const isRepeated = this.#leaf.maxRepetition > 0
    // The last row of a page may continue in the next.
    const open = isRepeated ? 1 : 0
    while (this.#seenRows - open <= row) {
      const handle = await this.#reader.next()
      if (handle === undefined) return this.#seenRows
      if (isRepeated) {
        this.#skipTo(row)
        const page = await handle.decode()
        this.#pages.push(page)
        for (const level of page.repetitions) if (level === 0) this.#seenRows++
      } else {
        this.#pages = []
        this.#entry = this.#value = 0
        this.#deferred = handle
        this.#passedRows = this.#seenRows
        this.#seenRows += handle.count
      }
    }
    return this.#seenRows - open
  }

  /** Moves to the row that was reached last. */
  async seek(row: number): Promise<void> {
    if (this.#deferred !== undefined) this.#pages.push(await this.#deferred.decode())
    this.#deferred = undefined
    this.#skipTo(row)
  }

  /** Returns the value of the next entry, or null. */
  next(): unknown {
    const page = this.#pages[0] as Page
    const value = this.definition < this.#leaf.maxDefinition ? null : page.valueAt(this.#value++)
    if (this.repetition === 0) this.#passedRows++
    if (++this.#entry === page.count) {
      this.#pages.shift()
      this.#entry = this.#value = 0
    }
    return value
  }

  #skipTo(row: number): void {
    while (this.#pages.length > 0 && (this.#passedRows < row || this.repetition > 0)) this.next()
  }
}
