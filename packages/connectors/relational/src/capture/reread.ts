/**
 * The header `__naru.reread`, which marks the rows that a source sends again on its own initiative,
 * as after DDL (see table-version.ts). The rows of a snapshot that a user has requested lack it.
 * The header lets a sink that only appends avoid duplicates.
 */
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

/**
 * Whether the record is the made-up delete of an empty table. A sink must not apply it: if several
 * source tables share one target table, another of them may have a row with that key.
 */
export function isAbsent(headers: Headers): boolean {
  return rereadOf(headers) === 'absent'
}
