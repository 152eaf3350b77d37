/** Parses the acks and compression options of produce requests. */

import type { Acks } from '@naru/client'
import type { Result } from '@naru/model'
import type { CompressionType } from '@naru/records'
import { invalidField } from '../calls/rejection.ts'

/** Enum values of `naru.v1.Acks` and `Compression`. */
export interface WriteMessage {
  readonly acks: number
  readonly compression: number
}

export interface WriteOptions {
  readonly acks: Acks
  readonly compression: CompressionType
}

/** Indexed by enum value; 0 is unspecified. */
const allAcks: readonly Acks[] = ['all', 'all', 'leader']
const compressions: readonly CompressionType[] = ['none', 'none', 'gzip', 'snappy', 'lz4', 'zstd']

export function parseWriteOptions(message: WriteMessage): Result<WriteOptions> {
  const acks = allAcks[message.acks]
  if (acks === undefined)
    return invalidField('acks', `acks must be ACKS_ALL or ACKS_LEADER, got ${message.acks}`)
  const compression = compressions[message.compression]
  if (compression !== undefined) return { acks, compression }
  return invalidField(
    'compression',
    `compression must be one of ${Object.keys(compressions).join(', ')}, got ${message.compression}`,
  )
}
