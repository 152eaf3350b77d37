/** Marks the rows that a source sends again by itself, as opposed to those of a signal. */
import type { ConnectHeader } from '@naru/connect-api'

/**
 * - `repeat`: consumers have had the row.
 * - `refill`: likewise, but a truncate event has removed it since.
 * - `new`: they may not have had it, as after a swap of tables.
 */
export type Reread = 'repeat' | 'refill' | 'new'

const headerKey = '__naru.reread'

export function rereadHeader(value: Reread): ConnectHeader {
  return { key: headerKey, schema: { type: 'string' }, value }
}

/** Whether a sink that adds a row for each record already has this one. */
export function isRepeat(
  headers: readonly ConnectHeader[] | undefined,
  { truncates }: { readonly truncates: boolean },
): boolean {
  const value = headers?.findLast(({ key }) => key === headerKey)?.value
  return value === 'repeat' || (value === 'refill' && !truncates)
}
