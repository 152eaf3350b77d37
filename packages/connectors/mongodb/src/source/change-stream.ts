import type { ChangeStream, ChangeStreamOptions, Document, MongoClient } from 'mongodb'
import { cursorOptions, parsePipeline, type SourceConfig } from './config.ts'
import type { EventBatch, StreamPosition } from './position.ts'

/**
 * Follows the change stream. Batches without events keep the position of an idle source within the
 * oplog.
 */
export async function* followChanges(
  client: MongoClient,
  config: SourceConfig,
  start: StreamPosition,
  signal: AbortSignal,
): AsyncGenerator<EventBatch> {
  let position = start
  // Dropping or renaming what is watched closes the stream. Its successor continues from there.
  while (!signal.aborted) {
    await using stream = watch(client, config, position)
    while (!stream.closed && !signal.aborted) {
      const events: Document[] = []
      do {
        const event = await stream.tryNext()
        if (event !== null) events.push(event)
      } while (stream.bufferedCount() > 0 && events.length < config['poll.max.batch.size'])
      const token = stream.resumeToken as Document | null
      if (token) position = { token }
      yield { events, position }
    }
  }
}

function watch(client: MongoClient, config: SourceConfig, position: StreamPosition): ChangeStream {
  const options: ChangeStreamOptions = {
    ...cursorOptions(config),
    maxAwaitTimeMS: config['poll.await.time.ms'],
    // Unlike resumeAfter, startAfter accepts the token of an invalidate event.
    ...('token' in position
      ? { startAfter: position.token }
      : { startAtOperationTime: position.time }),
  }
  const lookup = config['publish.full.document.only'] ? 'updateLookup' : 'default'
  const after = config['change.stream.full.document'].replace('default', '') || lookup
  const before = config['change.stream.full.document.before.change']
  options.fullDocument = after
  if (before !== '') options.fullDocumentBeforeChange = before
  const pipeline = parsePipeline(config.pipeline)
  if (config.database === '') return client.watch(pipeline, options)
  const database = client.db(config.database)
  if (config.collection === '') return database.watch(pipeline, options)
  return database.collection(config.collection).watch(pipeline, options)
}
