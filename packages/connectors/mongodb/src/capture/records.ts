import { type ConnectRecord, DataError, type SourceTaskContext } from '@naru/connect-api'
import { stringifyExtendedJson } from '@naru/data/internal'
import type { RawDocument } from '../bson/raw-document.ts'
import { nameOf, namespaceOf } from './capture.ts'
import { ExposureError } from './exposure.ts'

/** Returns the records of an event, or the reason why it is dropped. */
export type EventMapper = (event: RawDocument) => readonly ConnectRecord[] | string

/** Maps events to records, and reports each one that is dropped or invalid. */
export function recordsOf(
  context: Pick<SourceTaskContext<unknown>, 'reportDropped' | 'reportError'>,
  events: readonly RawDocument[],
  map: EventMapper,
): ConnectRecord[] {
  return events.flatMap((event) => {
    try {
      // This event only ends a stream, after one that reports the cause.
      if (event.string('operationType') === 'invalidate') return []
      const result = map(event)
      if (typeof result !== 'string') return result
      context.reportDropped(`an event of ${originOf(event)}`, result)
    } catch (cause) {
      if (cause instanceof ExposureError) throw cause
      const subject = `${keyOf(event)} of ${originOf(event)}`
      const message = `Cannot convert ${subject}: ${(cause as Error).message}`
      context.reportError(new DataError(message, { cause }))
    }
    return []
  })
}

function originOf(event: RawDocument): string {
  const ns = namespaceOf(event)
  return ns === undefined ? 'the change stream' : nameOf(ns)
}

function keyOf(event: RawDocument): string {
  try {
    return stringifyExtendedJson(event.get('documentKey') ?? 'an event', 'simplified')
  } catch {
    return 'a document'
  }
}
