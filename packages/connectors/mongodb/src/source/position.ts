/** Where the source is, and how that is stored as an offset. */
import { ConnectError, type SourcePosition } from '@naru/connect-api'
import { BSON, type Document, Timestamp } from 'mongodb'

/** Collections are copied in the order of their names, and documents in that of their `_id`. */
export interface CopyProgress {
  /** `database.collection`, or empty before the first. */
  readonly namespace: string
  /** `{ _id }` of the last copied document of the namespace. */
  readonly after?: Document | undefined
}

export type StreamPosition = { readonly token: Document } | { readonly time: Timestamp }

/** During a copy, `time` is where the change stream will start. */
export type Position = StreamPosition | { readonly time: Timestamp; readonly copy: CopyProgress }

/** Events, and the position after them. */
export interface EventBatch {
  readonly events: readonly Document[]
  readonly position: Position
}

const canonical = { relaxed: false }

/** A resume token is stored as the Java connector stores it. */
export function toOffset(position: Position): SourcePosition {
  if ('token' in position) return { _id: BSON.EJSON.stringify(position.token, canonical) }
  const time = { seconds: position.time.t, increment: position.time.i }
  if (!('copy' in position)) return time
  const { namespace, after } = position.copy
  return { ...time, namespace, after: after ? BSON.EJSON.stringify(after, canonical) : null }
}

/** Undefined also for an interrupted copy of the Java connector, which starts over. */
export function fromOffset(offset: SourcePosition | undefined): Position | undefined {
  if (offset === undefined || String(offset['copy']) === 'true') return undefined
  const { _id, seconds, increment = 0, namespace, after } = offset
  try {
    if (typeof _id === 'string') return { token: BSON.EJSON.parse(_id, canonical) }
    if (typeof seconds !== 'number') throw new Error('it has neither _id nor seconds')
    const time = new Timestamp({ t: seconds, i: Number(increment) })
    if (typeof namespace !== 'string') return { time }
    const last = typeof after === 'string' ? BSON.EJSON.parse(after, canonical) : undefined
    return { time, copy: { namespace, after: last } }
  } catch (cause) {
    throw new ConnectError(`The stored offset is invalid: ${(cause as Error).message}`, {
      cause,
      hint: 'Stop the connector, and alter or reset its offsets',
    })
  }
}
