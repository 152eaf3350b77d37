/** A set of rows of one data file, at one bit per row. */
export class Positions {
  readonly #bits: Uint8Array
  readonly #rows: number
  #size = 0

  constructor(rows: number) {
    this.#rows = rows
    this.#bits = new Uint8Array(Math.ceil(rows / 8))
  }

  get size(): number {
    return this.#size
  }

  has(position: number): boolean {
    return ((this.#bits[position >>> 3] ?? 0) & (1 << (position & 7))) !== 0
  }

  /** Ignores a position outside the file, as readers do. */
  add(position: number): void {
    if (position < 0 || position >= this.#rows || this.has(position)) return
    this.#bits[position >>> 3] = (this.#bits[position >>> 3] ?? 0) | (1 << (position & 7))
    this.#size++
  }

  with(more: Iterable<number>): Positions {
    const union = new Positions(this.#rows)
    union.#bits.set(this.#bits)
    union.#size = this.#size
    for (const position of more) union.add(position)
    return union
  }

  /** In ascending order. */
  *[Symbol.iterator](): Generator<number> {
    for (let position = 0; position < this.#rows; position++) if (this.has(position)) yield position
  }
}
