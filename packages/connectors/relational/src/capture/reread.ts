/** Marks the rows that a source sends again by itself, as opposed to those of a signal. */
import type { ConnectHeader } from '@naru/connect-api'

/**
 * - `repeat`: consumers have had the row.
 * - `new`: they may not have had it, as after a swap of tables.
 * - `absent`: the table is empty, and this delete of an arbitrary key only announces its version.
 */
export type Reread = 'repeat' | 'new' | 'absent'

const headerKey = '__naru.reread'

export function rereadHeader(value: Reread): ConnectHeader {
  return { key: headerKey, schema: { type: 'string' }, value }
}

type Headers = readonly ConnectHeader[] | undefined

const rereadOf = (headers: Headers) => headers?.findLast(({ key }) => key === headerKey)?.value

/** Whether a sink that adds a row for each record would learn nothing from this one. */
export function isRepeat(headers: Headers): boolean {
  return rereadOf(headers) === 'repeat' || isAbsent(headers)
}

/** Whether a delete must not be applied: in a shared copy, another table may have its key. */
export function isAbsent(headers: Headers): boolean {
  return rereadOf(headers) === 'absent'
}
