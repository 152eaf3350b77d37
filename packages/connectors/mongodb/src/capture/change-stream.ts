import type { ChangeStream, ChangeStreamOptions, Document } from 'mongodb'
import { RawDocument } from '../bson/raw-document.ts'
import { type Capture, type EventBatch, fetchOptions, nameOf, openStream } from './capture.ts'
import { checkHistory, timeOfToken } from './history.ts'
import type { LastChange, StreamPosition } from './position.ts'

/**
 * The driver must decode an event to find its resume token, but leaves the documents of an array in
 * `fieldsAsRaw` as bytes. This stage moves the whole event into such an array.
 */
const keepRaw = { $project: { event: ['$$ROOT'] } }

/**
 * Follows the change stream. Batches without events keep the position of an idle source within the
 * oplog.
 */
export async function* followChanges(
  capture: Capture,
  start: StreamPosition,
  signal: AbortSignal,
): AsyncGenerator<EventBatch> {
  let position = start
  // The driver resumes a stream by itself, possibly on a restored server, but never without a new
  // connection.
  let isSuspect = false
  const suspect = () => {
    isSuspect = true
  }
  using cleanup = new DisposableStack()
  capture.client.on('connectionCreated', suspect)
  cleanup.defer(() => capture.client.off('connectionCreated', suspect))
  await checkHistory(capture, position, signal)
  // Dropping or renaming what is watched closes the stream. Its successor continues from there.
  while (!signal.aborted) {
    await using stream = watch(capture, position)
    while (!stream.closed && !signal.aborted) {
      const events: RawDocument[] = []
      do {
        const change: Document | null = await stream.tryNext()
        if (change !== null) events.push(new RawDocument(change['event'][0]))
      } while (stream.bufferedCount() > 0 && events.length < capture.maxBatchSize)
      if (isSuspect) {
        isSuspect = false
        await checkHistory(capture, position, signal)
      }
      const token = stream.resumeToken as Document | null
      if (token) position = { token, lastChange: lastChangeOf(capture, events, position) }
      yield { events, position }
    }
  }
}

function lastChangeOf(
  { scope }: Capture,
  events: readonly RawDocument[],
  before: StreamPosition,
): LastChange | undefined {
  const time = timeOfToken(events.at(-1)?.document('_id')?.string('_data'))
  if (time !== undefined) return { time, scope: nameOf(scope) }
  return 'token' in before ? before.lastChange : undefined
}

function watch(capture: Capture, position: StreamPosition): ChangeStream {
  const options: ChangeStreamOptions = {
    ...capture.streamOptions,
    ...fetchOptions(capture),
    fieldsAsRaw: { event: true },
    // Unlike resumeAfter, startAfter accepts the token of an invalidate event.
    ...('token' in position
      ? { startAfter: position.token }
      : { startAtOperationTime: position.time }),
  }
  return openStream(capture, [...capture.pipeline, keepRaw], options)
}
