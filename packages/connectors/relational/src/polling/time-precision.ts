/**
 * Connect's time types have only milliseconds, so a column with more digits has a *precise type*
 * too. A new topic gets that one. A topic that has records of the other type keeps it, and the
 * task warns of what that drops.
 */
import type { ConnectHeader, SourcePosition } from '@naru/connect-api'
import type { PolledColumn, TextRow } from './polled-database.ts'
import type { PollingContext } from './polling-config.ts'

/** Shows the choice in the topic, which outlasts a reset of the offsets. */
export const preciseHeader: ConnectHeader = {
  key: '__naru.micros',
  schema: { type: 'string' },
  value: 'true',
}

/** Shows the choice in the offset, which outlasts the topic's records. */
export const preciseOffset: SourcePosition = { micros: true }

export async function usesPreciseTypes(
  { lastRecords }: PollingContext,
  topic: string,
  columns: readonly PolledColumn[],
  offset: SourcePosition | undefined,
): Promise<boolean> {
  if (offset?.['micros'] === true || columns.every(({ type }) => !type.precise)) return true
  const records = (await lastRecords?.(topic)) ?? []
  if (records.length === 0) return offset === undefined
  return records.some(({ headers }) => headers?.some(({ key }) => key === preciseHeader.key))
}

const microsPattern = /\.\d{3}0*[1-9]/

/** Names, in the task's status, the columns whose topics have not kept a value's microseconds. */
export class DroppedMicros {
  readonly #context: PollingContext
  readonly #columns = new Set<string>()

  constructor(context: PollingContext) {
    this.#context = context
  }

  /** `rows` are written without the precise types. */
  notice(table: string, columns: readonly PolledColumn[], rows: readonly TextRow[]): void {
    for (const [index, { name, type }] of columns.entries()) {
      if (type.precise === undefined) continue
      const column = `${table}.${name}`
      if (this.#columns.has(column)) continue
      if (!rows.some((row) => microsPattern.test(row[index] ?? ''))) continue
      this.#columns.add(column)
      this.#context.logger.warn('microseconds-dropped', { table, column: name })
      // The list comes last, because a status shortens a long warning.
      this.#context.reportWarning?.(
        `Microseconds are dropped, because existing topics have milliseconds. To carry them, use a new topic.prefix, and reset the offsets. To accept it, set timestamp.granularity=connect_logical. Columns: ${[...this.#columns].join(', ')}`,
      )
    }
  }
}
