/** Checks that what the source has throughout never disappears from a copy, even for a moment. */
import { isDeepStrictEqual } from 'node:util'
import type { Row, StoredTable } from './store.ts'

/** A row, or one of its values that is not null. */
interface Item {
  readonly n: string
  /** The names that the column has had, the present one first. A row is its value of `n`. */
  readonly names: string[]
  /** The number of the statement that first changed or removed it. */
  touchedBy?: number
}

const rowsOf = (table: StoredTable | undefined) =>
  new Map(table?.rows.map((row) => [String(row.get('n')), row]))

export class UntouchedRows {
  readonly #read: () => Promise<StoredTable | undefined>
  readonly #items: Item[]
  #rows: Map<string, Row>
  readonly #statements: string[] = []
  /** By sink, the items that its copy has had. */
  readonly #copied = new Map<string, Set<Item>>()
  /** By sink, the items that its copy has lost, and how many statements had started by then. */
  readonly #lost = new Map<string, Map<Item, number>>()

  /** `read` returns the source's table, as the session that changes it sees it. */
  constructor(first: StoredTable | undefined, read: () => Promise<StoredTable | undefined>) {
    this.#read = read
    this.#rows = rowsOf(first)
    this.#items = [...this.#rows].flatMap(([n, row]) =>
      [...row].flatMap(([name, value]) => (value === null ? [] : { n, names: [name] })),
    )
  }

  get isEmpty(): boolean {
    return this.#items.every(({ touchedBy }) => touchedBy !== undefined)
  }

  /** Runs a statement of the application, and notes what it touches. */
  async follow(statement: string, run: () => Promise<unknown>): Promise<void> {
    const number = this.#statements.push(statement)
    await run()
    // A swap takes two renames, which other sessions see as one.
    if (this.isEmpty || /^(XA|SET|BEGIN)|RENAME TO previous_/.test(statement)) return
    const [before, after] = [this.#rows, rowsOf(await this.#read())]
    this.#rows = after
    for (const item of this.#items.filter(({ touchedBy }) => touchedBy === undefined)) {
      const [old, row] = [before.get(item.n) as Row, after.get(item.n)]
      const name = item.names[0] as string
      if (row?.has(name) === false && statement.includes('RENAME COLUMN'))
        item.names.unshift([...row.keys()].find((it) => !old.has(it)) as string)
      // An update may change the key, which a copy follows as a deletion and an insertion.
      const isSame = /^(ALTER|RENAME)/.test(statement)
        ? row?.get(item.names[0] as string) === old.get(name)
        : isDeepStrictEqual(row, old)
      if (!isSame) item.touchedBy = number
    }
  }

  /** Call this as soon as the copy has been read. */
  observe(sink: string, copy: StoredTable | undefined): void {
    const copied = this.#copied.get(sink) ?? new Set<Item>()
    const lost = this.#lost.get(sink) ?? new Map<Item, number>()
    this.#copied.set(sink, copied)
    this.#lost.set(sink, lost)
    const rows = Map.groupBy(copy?.rows ?? [], (row) => row.get('n'))
    for (const item of this.#items) {
      const has = (row: Row) => item.names.some((name) => typeof row.get(name) === 'string')
      if (rows.get(item.n)?.some(has)) copied.add(item)
      else if (copied.has(item) && !lost.has(item)) lost.set(item, this.#statements.length)
    }
  }

  /** Describes the first loss that no statement explains. */
  findLoss(sink: string): string | undefined {
    for (const [{ n, names, touchedBy = Infinity }, started] of this.#lost.get(sink) ?? []) {
      if (touchedBy <= started) continue
      const what = names[0] === 'n' ? 'row' : `value of ${names.toReversed().join(' -> ')} in row`
      const ddl = this.#statements.slice(0, started).filter((it) => /^(ALTER|RENAME)/.test(it))
      return `the untouched ${what} n=${n} disappeared from the copy, after: ${ddl.join('; ')}`
    }
    return undefined
  }
}
