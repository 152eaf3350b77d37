import { pluralize } from '@naru/base'
import type { RowKey, SinkTable } from '@naru/connect-api'
import { defaultLimits, type Finding } from './comparison.ts'
import type { Difference, TableReport } from './report.ts'

/** Counts differences, and keeps the first ones. */
class Tally {
  readonly counts = { missing: 0, extra: 0, changed: 0, undecided: 0 }
  readonly listed: Difference[] = []

  get differing(): number {
    return this.counts.missing + this.counts.extra + this.counts.changed
  }

  add(difference: Difference): void {
    this.counts[difference.kind]++
    if (this.listed.length < defaultLimits.differences) this.listed.push(difference)
  }
}

/** Builds the report of one table. */
export class Findings {
  rows = 0
  ignoredColumns: readonly string[] = []
  missingColumns: readonly string[] = []
  /** What was requested and is not in the copy, although the compared rows may be equal. */
  losses: readonly string[] = []
  /** Whether rows were sent again. */
  hasResent = false
  readonly #repaired = new Tally()
  #open = new Tally()

  add(
    { keyFields, valueFields }: Pick<SinkTable, 'keyFields' | 'valueFields'>,
    { id, kind, columns }: Finding,
    repaired: boolean,
  ): void {
    const values = JSON.parse(id) as RowKey
    const key = Object.fromEntries(keyFields.map((name, at) => [name, values[at] ?? null]))
    const names = columns.map((at) => valueFields[at] as string)
    const tally = repaired ? this.#repaired : this.#open
    tally.add({ key, kind, columns: names, repaired })
  }

  /** The comparison starts over, and will find the remaining differences again. */
  restart(): void {
    this.#open = new Tally()
  }

  /** @param problem Why the comparison ended early, if it did. */
  report(table: string, copy: string | undefined, problem: string | undefined): TableReport {
    const [open, repaired] = [this.#open, this.#repaired]
    const { undecided } = open.counts
    const doubt =
      problem ?? (undecided > 0 ? `${pluralize(undecided, 'row')} kept changing` : undefined)
    const total = (kind: Difference['kind']) => open.counts[kind] + repaired.counts[kind]
    const complete = this.hasResent ? 'repaired' : 'equal'
    const compared = doubt === undefined ? complete : 'undecided'
    return {
      table,
      copy: copy ?? null,
      result: open.differing > 0 ? 'different' : this.losses.length > 0 ? 'incomplete' : compared,
      reason: [...new Set(this.losses.concat(doubt ?? []))].join('. ') || null,
      rows: this.rows,
      missing: total('missing'),
      extra: total('extra'),
      changed: total('changed'),
      repaired: repaired.differing,
      ignoredColumns: this.ignoredColumns,
      missingColumns: this.missingColumns,
      differences: [...open.listed, ...repaired.listed].slice(0, defaultLimits.differences),
    }
  }
}
