/**
 * The values of the trend charts. A *series* belongs to one broker, topic or consumed topic of a
 * group, and has a value for each slot. The number of series is bounded. In a full table, an
 * *active* series, one with a value above 0, replaces one that has long been idle.
 */
import { maxNameBytes, maxSeries, type Row, slotCount, trendRetentionMs } from './frame.ts'

/** A value is NaN where its subject did not exist, and negative where it was not measured. */
const unknown = -1
/**
 * Only a series that has been idle this long is evicted, so two cannot keep evicting each other.
 */
const minIdleMs = 600_000

interface Series {
  /** By column, then by slot. */
  readonly values: Float32Array
  readonly nameBytes: number
  seenAtMs: number
  /** When a value was last above 0. */
  activeAtMs: number
}

/** A bounded number of named series, each with the same columns and a value for every slot. */
export class SeriesTable {
  readonly #columns: readonly number[]
  readonly #summary: 'mean' | 'max'
  readonly #onEvict: ((activeSlots: number[]) => void) | undefined
  readonly #series = new Map<string, Series>()
  #nameBytes = 0

  constructor(width: number, summary: 'mean' | 'max', onEvict?: (activeSlots: number[]) => void) {
    this.#columns = Array.from({ length: width }, (_, column) => column)
    this.#summary = summary
    this.#onEvict = onEvict
  }

  names(): string[] {
    return [...this.#series.keys()]
  }

  /** Reads one column of a series: undefined where it is absent, and null where it is unknown. */
  reader(name: string, column: number): (slot: number) => number | null | undefined {
    const values = this.#series.get(name)?.values
    return (slot) => {
      const value = values?.[column * slotCount + slot] ?? Number.NaN
      if (Number.isNaN(value)) return undefined
      return value === unknown ? null : value
    }
  }

  /** Values have four significant digits, which is more than a chart shows. */
  rows(slot: number): Row[] {
    const rows: Row[] = []
    for (const [name, { values }] of this.#series) {
      if (Number.isNaN(values[slot])) continue
      const cells = this.#columns.map((column) => values[column * slotCount + slot] as number)
      rows.push([name, ...cells.map((cell) => (cell < 0 ? null : Number(cell.toPrecision(4))))])
    }
    return rows
  }

  /** Replaces the contents of a slot. Returns the rows for which there is no room. */
  write(slot: number, atMs: number, rows: readonly Row[]): Row[] {
    for (const { values } of this.#series.values())
      for (const column of this.#columns) values[column * slotCount + slot] = Number.NaN
    const added = rows.filter((row) => !this.#update(slot, atMs, row))
    if (added.length === 0) return []
    const victims = [...this.#series]
      .filter(([, { activeAtMs }]) => activeAtMs < atMs - minIdleMs)
      .sort(([, a], [, b]) => b.activeAtMs - a.activeAtMs)
    const expired = victims.filter(([, { seenAtMs }]) => seenAtMs < atMs - trendRetentionMs)
    const omitted: Row[] = []
    for (const row of [...added.filter(isActive), ...added.filter((row) => !isActive(row))]) {
      if (this.#update(slot, atMs, row)) continue
      if (this.#add(row[0], expired) || (isActive(row) && this.#add(row[0], victims)))
        this.#update(slot, atMs, row)
      else omitted.push(row)
    }
    return omitted
  }

  /** Summarizes the slots `sources` in `target`. What is unknown in some is left out. */
  rollUp(target: number, sources: readonly number[]): void {
    for (const { values } of this.#series.values()) {
      const isActiveIn = (slot: number) =>
        this.#columns.some((column) => (values[column * slotCount + slot] as number) > 0)
      for (const column of this.#columns) {
        const base = column * slotCount
        const summary = this.#summarize(values, base, sources)
        // If one column is unknown where another shows writes, a summary of 0 would be wrong.
        const isMissed = (slot: number) => values[base + slot] === unknown && isActiveIn(slot)
        values[base + target] = summary === 0 && sources.some(isMissed) ? unknown : summary
      }
    }
  }

  #summarize(values: Float32Array, base: number, sources: readonly number[]): number {
    let [absent, known, sum, max] = [0, 0, 0, 0]
    for (const slot of sources) {
      const value = values[base + slot] as number
      if (Number.isNaN(value)) absent++
      if (!(value >= 0)) continue
      known++
      sum += value
      max = Math.max(max, value)
    }
    if (known === 0) return absent === sources.length ? Number.NaN : unknown
    // A slot in which the topic did not exist counts as a rate of 0. An unknown one is left out.
    return this.#summary === 'mean' ? sum / (known + absent) : max
  }

  #update(slot: number, atMs: number, row: Row): boolean {
    const series = this.#series.get(row[0])
    if (series === undefined) return false
    for (const column of this.#columns)
      series.values[column * slotCount + slot] = (row[column + 1] as number | null) ?? unknown
    series.seenAtMs = Math.max(series.seenAtMs, atMs)
    if (isActive(row)) series.activeAtMs = Math.max(series.activeAtMs, atMs)
    return true
  }

  /** Takes from the end of `victims` as needed. A name that is far too long evicts nothing. */
  #add(name: string, victims: [string, Series][]): boolean {
    const nameBytes = Buffer.byteLength(JSON.stringify(name))
    if (nameBytes > 1024) return false
    while (this.#series.size >= maxSeries || this.#nameBytes + nameBytes > maxNameBytes) {
      const victim = victims.pop()
      if (victim === undefined) return false
      this.#evict(...victim)
    }
    const values = new Float32Array(this.#columns.length * slotCount).fill(Number.NaN)
    this.#series.set(name, { values, nameBytes, seenAtMs: 0, activeAtMs: 0 })
    this.#nameBytes += nameBytes
    return true
  }

  #evict(name: string, { values, nameBytes }: Series): void {
    if (!this.#series.delete(name)) return
    this.#nameBytes -= nameBytes
    const activeSlots: number[] = []
    for (let slot = 0; slot < slotCount; slot++)
      if ((values[slot] as number) > 0) activeSlots.push(slot)
    this.#onEvict?.(activeSlots)
  }
}

export function isActive(row: Row): boolean {
  return row.some((value) => typeof value === 'number' && value > 0)
}
