import { defineSource, type SourceOffset, type SourceTaskContext } from '@naru/connect-api'
import { latestPerKey } from '@naru/connect-api/internal'
import { compilePattern } from '@naru/patterns'
import type { Document, MongoClient } from 'mongodb'
import { parsePipeline } from '../bson/pipeline.ts'
import {
  type Capture,
  type EventBatch,
  type Listing,
  type Namespace,
  nameOf,
  nextClusterTime,
  tryListCollections,
} from '../capture/capture.ts'
import { followChanges } from '../capture/change-stream.ts'
import { CollectionTopics } from '../capture/collection-topics.ts'
import { copyExisting, isResumable } from '../capture/copy.ts'
import { pipelineChangeOf } from '../capture/pipeline-change.ts'
import { type CopyPosition, fromOffset, type Position, toOffset } from '../capture/position.ts'
import { recordsOf } from '../capture/records.ts'
import { connect, toConnectError } from '../client.ts'
import { copiesExisting, keys, parseStartTime, type SourceConfig, validate } from './config.ts'
import { eventMapper, hasWholeDocuments, topicNaming } from './records.ts'

type Context = SourceTaskContext<typeof keys>

const copyStagesOf = (config: SourceConfig) =>
  parsePipeline(config['startup.mode.copy.existing.pipeline'])

const partitionNameOf = (config: SourceConfig): string =>
  config['offset.partition.name'] || `${config.database}.${config.collection}`

export const mongoSource = defineSource({
  name: 'MongoSource',
  aliases: ['com.mongodb.kafka.connect.MongoSourceConnector'],
  maxTasks: 1,
  keys,
  validate,
  copiesWithoutDeletes: copiesExisting,
  ...latestPerKey(hasWholeDocuments),
  supportsExactlyOnce: (config) => !copiesExisting(config) || isResumable(copyStagesOf(config)),

  async *read(context) {
    const { config, signal } = context
    const partition = { ns: partitionNameOf(config) }
    try {
      const stored = fromOffset(await context.offset(partition))
      const topics = await CollectionTopics.open(context, topicNaming(config, partition.ns))
      const map = eventMapper(config, topics)
      for await (const batch of readEvents(context, stored)) {
        if ('collections' in batch) {
          yield* topics.claimExisting(batch.collections, stored !== undefined)
          continue
        }
        const { events, position, also = [] } = batch
        yield* topics.claimFor(events)
        yield {
          records: recordsOf(context, events, map),
          offsets: position && [{ partition, offset: toOffset(position) }, ...also],
        }
      }
    } catch (error) {
      if (!signal.aborted) throw toConnectError(error)
    }
  },
})

async function* readEvents(
  context: Context,
  stored: Position | undefined,
): AsyncGenerator<(EventBatch & { readonly also?: readonly SourceOffset[] }) | Listing> {
  const { config, signal } = context
  const capture = captureOf(await connect(context, config['connection.uri']), config)
  const start = stored ?? (await initialPosition(capture.client, config))
  const regex = compilePattern(config['startup.mode.copy.existing.namespace.regex'])
  const isCopied = (ns: Namespace) => regex.matcher(nameOf(ns)).find()
  const collections = await tryListCollections(capture)
  if (collections !== undefined) reportUnmatched(context, collections, isCopied)
  yield { collections: collections ?? [] }
  const copy = (from: CopyPosition, selection: readonly Document[] = []) => {
    const stagesOf = (ns: Namespace) => (isCopied(ns) ? copyStagesOf(config) : undefined)
    return copyExisting(capture, { stagesOf, pipeline: [...selection, ...capture.pipeline] }, from)
  }
  const change = copiesExisting(config)
    ? await pipelineChangeOf(context, partitionNameOf(config), config.pipeline)
    : undefined
  if (stored !== undefined && change?.admitted !== undefined) {
    const from = { time: await nextClusterTime(capture.client), copy: { namespace: '' } }
    // The stored position stays, so that the changes since then are replayed.
    for await (const { events } of copy(from, change.admitted)) yield { events, position: stored }
  }
  if (stored === undefined || change !== undefined) {
    // Until this is durable, a restart would choose a later start and miss what lies between.
    context.requestCommit()
    yield { events: [], position: start, also: change === undefined ? [] : [change.offset] }
  }
  if ('copy' in start) yield* copy(start)
  yield* followChanges(capture, start, signal)
}

function captureOf(client: MongoClient, config: SourceConfig): Capture {
  const lookup = config['publish.full.document.only'] ? 'updateLookup' : 'default'
  const before = config['change.stream.full.document.before.change']
  return {
    client,
    scope: { db: config.database, coll: config.collection },
    pipeline: parsePipeline(config.pipeline),
    streamOptions: {
      maxAwaitTimeMS: config['poll.await.time.ms'],
      fullDocument: config['change.stream.full.document'].replace('default', '') || lookup,
      ...(before === '' ? {} : { fullDocumentBeforeChange: before }),
    },
    fetchSize: config['batch.size'],
    maxBatchSize: config['poll.max.batch.size'],
  }
}

async function initialPosition(client: MongoClient, config: SourceConfig): Promise<Position> {
  const start = config['startup.mode.timestamp.start.at.operation.time']
  if (config['startup.mode'] === 'timestamp' && start !== '') return { time: parseStartTime(start) }
  const time = await nextClusterTime(client)
  return copiesExisting(config) ? { time, copy: { namespace: '' } } : { time }
}

/** A name that matches nothing is no error, because its collection may be created later. */
function reportUnmatched(
  { config, logger }: Context,
  collections: readonly Namespace[],
  isCopied: (ns: Namespace) => boolean,
): void {
  if (collections.some(isCopied)) return
  const scopeKey = config.collection === '' ? 'database' : 'collection'
  const key = collections.length === 0 ? scopeKey : 'startup.mode.copy.existing.namespace.regex'
  logger.warn('filter-unmatched', { key, pattern: config[key] })
}
