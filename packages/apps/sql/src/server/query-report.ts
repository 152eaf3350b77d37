/**
 * What a query has written to the processing log, summarized for its user. Every row that a query
 * skips passes through `Runtime.log`, which feeds both the log and the query's *report*.
 */
import type { ProcessingLogEntry } from '../topology/runtime.ts'

/** A sentence for the user about a running query. */
export interface Notice {
  /** A later notice with the same subject replaces this one. */
  readonly subject: string
  readonly message: string
  /** Set if it only explains why there are no rows, and is no cause for concern otherwise. */
  readonly isHint?: boolean
}

/** Since the query last started on each server. A row counts again if it is processed again. */
export interface RowCounts {
  /** Rows that could not be read, processed or written. */
  readonly skippedRecords: number
  /** Rows that were late for a window or a join. */
  readonly lateRecords: number
  /** Expressions that failed, and so yielded NULL. */
  readonly failedExpressions: number
}

/** The latest entry of one kind, and how many there have been. */
interface Tally {
  readonly kind: keyof RowCounts | 'warning' | 'hint'
  readonly count: number
  readonly message: string
  /** In epoch milliseconds. */
  readonly time: number
}

/** Plain JSON, by subject. */
export type Report = Readonly<Record<string, Tally>>

const maxSubjects = 20
export const maxMessageLength = 1000

const nouns = {
  skippedRecords: ['skipped row', 'skipped rows'],
  lateRecords: ['late row', 'late rows'],
  failedExpressions: ['failed expression, which is NULL', 'failed expressions, which are NULL'],
} as const

export function kindOf({ stage }: ProcessingLogEntry): Tally['kind'] {
  if (stage === 'warning' || stage === 'hint') return stage
  if (stage === 'evaluate') return 'failedExpressions'
  return stage === 'late' ? 'lateRecords' : 'skippedRecords'
}

/** Collects the report of one query on one thread. */
export class Reporter {
  readonly #latest = new Map<string, { entry: ProcessingLogEntry; count: number; time: number }>()

  add(entry: ProcessingLogEntry, time: number): void {
    if (entry.stops) return
    const kind = kindOf(entry)
    const isCounted = kind in nouns
    // Each task has its own warnings, which differ only in a time or an offset.
    const subject = isCounted ? kind : entry.message.slice(0, 100).replace(/\b\d+/g, '')
    const previous = this.#latest.get(subject)
    if (!isCounted && previous === undefined && this.#latest.size >= maxSubjects) return
    this.#latest.set(subject, { entry, count: (previous?.count ?? 0) + (entry.count ?? 1), time })
  }

  get report(): Report {
    return Object.fromEntries(
      this.#latest
        .entries()
        .map(([subject, { entry, count, time }]) => [
          subject,
          { kind: kindOf(entry), count, message: describe(entry), time },
        ]),
    )
  }
}

function describe({ message, position }: ProcessingLogEntry): string {
  const text = message.slice(0, maxMessageLength)
  const place = position && `${position.topic}-${position.partition} at offset ${position.offset}`
  return place === undefined || text.includes(place) ? text : `${text} (${place})`
}

/** Combines the reports of the servers that run a query. */
export function mergeReports(reports: readonly Report[]): Report {
  const merged = new Map<string, Tally>()
  const entries = reports.flatMap((report) => Object.entries(report))
  for (const [subject, tally] of entries.sort(([, a], [, b]) => a.time - b.time))
    merged.set(subject, { ...tally, count: tally.count + (merged.get(subject)?.count ?? 0) })
  return Object.fromEntries(merged)
}

export const countsOf = (report: Report): RowCounts => ({
  skippedRecords: report['skippedRecords']?.count ?? 0,
  lateRecords: report['lateRecords']?.count ?? 0,
  failedExpressions: report['failedExpressions']?.count ?? 0,
})

export function noticesOf(report: Report): Notice[] {
  return Object.entries(report).map(([subject, { kind, count, message, time }]) => {
    const when = new Date(time).toISOString().replace(/\.\d+/, '')
    if (kind === 'warning' || kind === 'hint')
      return { subject, message: `At ${when}: ${message}`, isHint: kind === 'hint' }
    const [singular, plural] = nouns[kind]
    const lead = count === 1 ? `1 ${singular}, at` : `${count} ${plural}. The latest, at`
    return { subject, message: `${lead} ${when}: ${message}` }
  })
}
