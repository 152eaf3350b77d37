/** Parses `naru.v1.Position` (start offset) and `naru.v1.IsolationLevel` (isolation level). */

import type { IsolationLevel as ClientIsolationLevel, Position } from '@naru/client'
import type { Result } from '@naru/model'
import type { IsolationLevel, Position as PositionMessage } from '@naru/proto/v1'
import { invalidField } from '../calls/rejection.ts'

/** `field` is the request field that holds the message. An absent position means `fallback`. */
export function parsePosition(
  message: PositionMessage | null | undefined,
  field: string,
  fallback: Position = 'latest',
): Result<Position> {
  const { earliest, latest, offset, timestampMs, last } = message ?? {}
  const [name, rawValue] = Object.entries({ offset, timestamp_ms: timestampMs, last }).find(
    ([, value]) => value !== undefined,
  ) ?? ['', undefined]
  if (earliest !== undefined) return 'earliest'
  if (rawValue === undefined) return latest === undefined ? fallback : 'latest'
  const value = BigInt(rawValue)
  if (value < 0n)
    return invalidField(`${field}.${name}`, `${field}.${name} must be >= 0, got ${value}`)
  if (offset !== undefined) return value
  if (timestampMs !== undefined) return { timestamp: value }
  return value === 0n ? 'latest' : -value
}

const isolationLevels: Readonly<Record<string, ClientIsolationLevel>> = {
  ISOLATION_LEVEL_UNSPECIFIED: 'read_committed',
  ISOLATION_LEVEL_READ_UNCOMMITTED: 'read_uncommitted',
  ISOLATION_LEVEL_READ_COMMITTED: 'read_committed',
} satisfies Record<IsolationLevel, ClientIsolationLevel>

export function parseIsolation(
  name: string,
  field = 'isolation_level',
): Result<ClientIsolationLevel> {
  return (
    isolationLevels[name] ??
    invalidField(
      field,
      `${field} must be one of ${Object.keys(isolationLevels).join(', ')}, got ${name}`,
    )
  )
}
