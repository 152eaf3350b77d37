import { type HealthSpan, type Line, type TrendRange, trendRanges } from '../trend-types.ts'
import { coarse, type FrameHeader, fine, slotOf, stepStart } from './frame.ts'
import type { SeriesTable } from './series-table.ts'
import type { TrendStore } from './trend-store.ts'

/**
 * Reads one time range of the trends as chart lines, with a value for each step (see frame.ts). A
 * step without a response from the cluster is a gap.
 */
export class TrendView {
  readonly period: { readonly fromMs: number; readonly toMs: number; readonly stepMs: number }
  readonly #headers: (FrameHeader | undefined)[]
  readonly #slots: (number | undefined)[]

  constructor(store: TrendStore, range: TrendRange, nowMs: number) {
    const lengthMs = trendRanges[range]
    const tier = lengthMs <= fine.stepMs * fine.slots ? fine : coarse
    const { stepMs } = tier
    const toMs = stepStart(tier, nowMs) + stepMs
    const fromMs = toMs - lengthMs
    this.period = { fromMs, toMs, stepMs }
    this.#headers = Array.from({ length: lengthMs / stepMs }, (_, index) =>
      store.header({ stepMs, atMs: fromMs + index * stepMs }),
    )
    // The sample of the current step may be in flight.
    if (this.#headers.at(-1) === undefined) this.#headers.pop()
    this.#slots = this.#headers.map((header) => (header?.responses ? slotOf(header) : undefined))
  }

  /** Whether the store lacks a topic that was written to in this range. */
  get isPartial(): boolean {
    return this.#headers.some((header) => header?.isPartial)
  }

  line(label: string, table: SeriesTable, name: string, column = 0): Line {
    const read = table.reader(name, column)
    const values = this.#slots.map((slot) => (slot === undefined ? null : rounded(read(slot))))
    return { label, values }
  }

  /** The sum of the series. It is unknown wherever one of them is. */
  total(label: string, table: SeriesTable, names: Iterable<string>, column: number): Line {
    const sums = Float64Array.from(this.#slots, (slot) => (slot === undefined ? Number.NaN : 0))
    for (const name of names) {
      const read = table.reader(name, column)
      this.#slots.forEach((slot, index) => {
        const value = slot === undefined ? undefined : read(slot)
        if (value !== undefined) sums[index] = (sums[index] as number) + (value ?? Number.NaN)
      })
    }
    return { label, values: Array.from(sums, (sum) => (Number.isNaN(sum) ? null : rounded(sum))) }
  }

  health(): HealthSpan[] {
    const spans: HealthSpan[] = []
    for (const header of this.#headers) {
      if (header === undefined) continue
      const { atMs, stepMs, health } = header
      const [last, toMs] = [spans.at(-1), atMs + stepMs]
      if (last?.toMs === atMs && last.health === health) spans[spans.length - 1] = { ...last, toMs }
      else spans.push({ fromMs: atMs, toMs, health, summary: header.summary })
    }
    return spans
  }
}

export function hasValues({ values }: Line): boolean {
  return values.some((value) => value !== null)
}

function rounded(value: number | null | undefined): number | null {
  return typeof value === 'number' ? Number(value.toPrecision(4)) : null
}
