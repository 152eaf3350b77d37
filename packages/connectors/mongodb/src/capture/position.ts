/** Where the source is, and how that is stored as an offset. */
import { ConnectError, type SourcePosition } from '@naru/connect-api'
import { BSON, type Document, Timestamp } from 'mongodb'

/** Collections are copied in the order of their names, and documents in that of their `_id`. */
export interface CopyProgress {
  /** `database.collection`, or empty before the first. */
  readonly namespace: string
  /** `{ _id }` of the last copied document of the namespace, as canonical Extended JSON. */
  readonly after?: string | undefined
}

/** Identifies the history of a position (history.ts). */
export interface LastChange {
  readonly time: Timestamp
  /** What the stream that had the change watched. */
  readonly scope: string
}

export type StreamPosition =
  | { readonly token: Document; readonly lastChange?: LastChange | undefined }
  | { readonly time: Timestamp }

export interface CopyPosition {
  /** Where the change stream will start. */
  readonly time: Timestamp
  readonly copy: CopyProgress
}

export type Position = StreamPosition | CopyPosition

const canonical = { relaxed: false }

/** A resume token is stored as the Java connector stores it. */
export function toOffset(position: Position): SourcePosition {
  if ('token' in position) {
    const { token, lastChange: last } = position
    const _id = BSON.EJSON.stringify(token, canonical)
    return last ? { _id, last_change: `${last.time.t}.${last.time.i} ${last.scope}` } : { _id }
  }
  const time = { seconds: position.time.t, increment: position.time.i }
  if (!('copy' in position)) return time
  const { namespace, after } = position.copy
  return { ...time, namespace, after: after ?? null }
}

/**
 * Also reads the offsets of both Java connectors. Undefined for an interrupted copy of theirs,
 * which starts over.
 */
export function fromOffset(offset: SourcePosition | undefined): Position | undefined {
  if (offset === undefined || String(offset['copy'] ?? offset['initsync']) === 'true')
    return undefined
  const { _id, resume_token: token, namespace, after } = offset
  const { seconds = offset['sec'], increment = offset['ord'] ?? 0 } = offset
  try {
    if (typeof _id === 'string')
      return { token: BSON.EJSON.parse(_id, canonical), lastChange: parseLastChange(offset) }
    if (typeof token === 'string') return { token: parseDebeziumToken(token) }
    if (typeof seconds !== 'number' || seconds < 0)
      throw new Error('it has neither _id nor seconds')
    const time = new Timestamp({ t: seconds, i: Number(increment) })
    if (typeof namespace !== 'string') return { time }
    return { time, copy: { namespace, after: typeof after === 'string' ? after : undefined } }
  } catch (cause) {
    throw new ConnectError(`The stored offset is invalid: ${(cause as Error).message}`, {
      cause,
      hint: 'Stop the connector, and alter or reset its offsets',
    })
  }
}

function parseLastChange(offset: SourcePosition): LastChange | undefined {
  const [, t, i, scope] = /^(\d+)\.(\d+) (.*)$/s.exec(String(offset['last_change'])) ?? []
  if (scope === undefined) return undefined
  return { time: new Timestamp({ t: Number(t), i: Number(i) }), scope }
}

/** Debezium stores the token's `_data`, or since version 3 its BSON in base64. */
function parseDebeziumToken(token: string): Document {
  return /^[\dA-F]+$/.test(token)
    ? { _data: token }
    : BSON.deserialize(Buffer.from(token, 'base64'))
}
