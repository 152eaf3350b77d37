/**
 * Connect's time types have only milliseconds, so a column with more digits has a *precise type*
 * too. A new topic gets that one. A topic that has records of the other type keeps it.
 */
import type { ConnectHeader, SourcePosition } from '@naru/connect-api'
import type { PolledColumn } from './polled-database.ts'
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
