/** Runs the copy and the change stream as `snapshot.mode` demands. */
import { isDeepStrictEqual } from 'node:util'
import type { SourceOffset, SourceTaskContext } from '@naru/connect-api'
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
import { copyExisting } from '../capture/copy.ts'
import type { CopyPosition, Position } from '../capture/position.ts'
import { historyLost } from '../client.ts'
import { type CdcConfig, copiesExisting, filterKeys, type keys, scopeOf } from './config.ts'
import { operations } from './envelope.ts'
import type { FieldGuard } from './field-guard.ts'
import { CollectionFilter } from './filters.ts'

interface PhasedBatch extends EventBatch {
  /** `last` is the batch that ends a copy. */
  readonly phase: 'copy' | 'last' | 'stream'
  /** The new filters, which are stored once the collections that they add have been copied. */
  readonly filters?: SourceOffset | undefined
}

export async function* readEvents(
  context: SourceTaskContext<typeof keys>,
  client: MongoClient,
  stored: Position | undefined,
  guard: FieldGuard,
): AsyncGenerator<PhasedBatch | Listing> {
  const { config, logger, signal } = context
  const mode = config['snapshot.mode']
  const filter = new CollectionFilter(config)
  const capture = await captureOf(client, config, filter)
  const collections = await tryListCollections(capture)
  if (collections !== undefined) filter.reportUnmatched(logger, collections)
  guard.start(collections)
  yield { collections: collections?.filter((ns) => filter.includes(ns)) ?? [] }
  const copy = (from: CopyPosition, selects = (_: Namespace) => true) => {
    const isCopied = (ns: Namespace) => filter.isCopied(ns) && selects(ns)
    return readCopy({ ...capture, fetchSize: config['snapshot.fetch.size'] }, isCopied, from)
  }
  const newCopy = async () => ({ time: await nextClusterTime(client), copy: { namespace: '' } })

  const change = await filterChangeOf(context)
  // The stored position stays, so that the deletes since then are replayed.
  if (mode === 'always' && stored !== undefined && !('copy' in stored)) {
    for await (const batch of copy(await newCopy())) yield { ...batch, position: stored }
  } else if (change !== undefined && stored !== undefined && copiesExisting(config)) {
    // An unfinished copy has yet to reach the collections after its own.
    const isPassed = (ns: Namespace) => !('copy' in stored) || nameOf(ns) < stored.copy.namespace
    const isAdded = (ns: Namespace) => !change.previous.includes(ns) && isPassed(ns)
    for await (const batch of copy(await newCopy(), isAdded)) yield { ...batch, position: stored }
  }
  const filters = change?.filters
  if (filters !== undefined && stored !== undefined) {
    context.requestCommit()
    yield { events: [], position: stored, phase: 'stream', filters }
  }
  for (let start = stored; ; start = undefined) {
    if (start === undefined) {
      const fresh = await newCopy()
      start = copiesExisting(config) ? fresh : { time: fresh.time }
      // Until this is durable, a restart would choose a later start and miss what lies between.
      context.requestCommit()
      yield { events: [], position: start, phase: 'stream', filters }
    }
    if ('copy' in start) yield* copy(start)
    if (mode === 'initial_only') return
    try {
      for await (const batch of followChanges(capture, start, signal))
        yield { ...batch, phase: 'stream' }
      return
    } catch (error) {
      if (mode !== 'when_needed' || (error as { code?: unknown }).code !== historyLost) throw error
      logger.warn('history-lost', { action: 'copying again; deletes in the gap are lost' })
    }
  }
}

/**
 * The stream has only the later changes of a collection that is added to the filters. To notice
 * that, the source stores them as the offset of a separate partition. Without that offset, no
 * collection was excluded, or it is unknown which. Undefined if the filters are the stored ones.
 */
async function filterChangeOf({ config, offset }: SourceTaskContext<typeof keys>) {
  const partition = { filters: config['topic.prefix'] }
  const stored = await offset(partition)
  const before = Object.fromEntries(filterKeys.map((key) => [key, String(stored?.[key] ?? '')]))
  const current = Object.fromEntries(filterKeys.map((key) => [key, config[key]]))
  if (isDeepStrictEqual(before, current)) return undefined
  const previous = new CollectionFilter({ ...config, ...before })
  return { previous, filters: { partition, offset: current } }
}

/** Holds each batch back until the next shows whether it has the last document. */
async function* readCopy(
  capture: Capture,
  isCopied: (ns: Namespace) => boolean,
  from: CopyPosition,
): AsyncGenerator<PhasedBatch> {
  const plan = { stagesOf: (ns: Namespace) => (isCopied(ns) ? [] : undefined), pipeline: [] }
  let held: EventBatch | undefined
  for await (const batch of copyExisting(capture, plan, from)) {
    if (batch.events.length === 0)
      yield { events: held?.events ?? [], position: batch.position, phase: 'last' }
    else if (held !== undefined) yield { ...held, phase: 'copy' }
    held = batch
  }
}

/** MongoDB 7.0, whose events say which paths have a name with a dot. */
const disambiguatingWireVersion = 21

async function captureOf(
  client: MongoClient,
  config: CdcConfig,
  filter: CollectionFilter,
): Promise<Capture> {
  const mode = config['capture.mode']
  const isPostImage = config['capture.mode.full.update.type'] === 'post_image'
  const isFull = mode.includes('update_full')
  const isExpanded =
    !isFull &&
    (await client.db('admin').command({ hello: 1 }))['maxWireVersion'] >= disambiguatingWireVersion
  return {
    client,
    scope: scopeOf(config),
    includesDatabase: (name) => filter.includesDatabase(name),
    pipeline: [matchStage(config, filter), ...parsePipeline(config['cursor.pipeline'])],
    streamOptions: {
      maxAwaitTimeMS: config['cursor.max.await.time.ms'] || 1000,
      fullDocument: !isFull ? 'default' : isPostImage ? 'whenAvailable' : 'updateLookup',
      ...(mode.endsWith('pre_image') ? { fullDocumentBeforeChange: 'whenAvailable' } : {}),
      ...(isExpanded ? { showExpandedEvents: true } : {}),
    },
    fetchSize: 0,
    maxBatchSize: config['max.batch.size'],
  }
}

/** A drop or a rename changes a collection without events for its documents, and is reported. */
function matchStage(config: CdcConfig, filter: CollectionFilter): Document {
  const skipped: readonly string[] = config['skipped.operations']
  const types = Object.keys(operations).filter((type) => !skipped.includes(operations[type] ?? ''))
  return {
    $match: {
      operationType: { $in: [...types, 'drop', 'rename'] },
      $expr: { $or: [filter.expression('ns'), filter.expression('to')] },
    },
  }
}
