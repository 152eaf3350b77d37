/** Reads the existing documents as insert events. */
import { type Collection, type Document, type MongoClient, Timestamp } from 'mongodb'
import { RE2JS } from 're2js'
import { cursorOptions, parsePipeline, type SourceConfig } from './config.ts'
import type { CopyProgress, EventBatch } from './position.ts'

/** Other stages could change the `_id` or the order of documents, from which a copy resumes. */
export function isCopyResumable(config: SourceConfig): boolean {
  const stages = parsePipeline(config['startup.mode.copy.existing.pipeline'])
  return stages.every((stage) => '$match' in stage)
}

/**
 * The copy need not be a consistent snapshot: it reflects at least every write before `time`, and
 * the change stream replays all others.
 */
export async function* copyExisting(
  client: MongoClient,
  config: SourceConfig,
  time: Timestamp,
  progress: CopyProgress,
): AsyncGenerator<EventBatch> {
  // A majority read in this session waits until the writes before `time` are committed.
  await using session = client.startSession({ causalConsistency: true })
  session.advanceOperationTime(Timestamp.fromBits(time.i - 1, time.t))
  const options = { ...cursorOptions(config), session, readConcern: 'majority' } as const
  const isResumable = isCopyResumable(config)
  for (const collection of await collectionsOf(client, config)) {
    const { namespace } = collection
    if (namespace < progress.namespace) continue
    const after = namespace === progress.namespace ? progress.after : undefined
    await using cursor = collection.aggregate(pipelineOf(collection, config, after), options)
    while (await cursor.hasNext()) {
      const events = cursor.readBufferedDocuments(config['poll.max.batch.size'])
      const last = isResumable ? { _id: events.at(-1)?.['_id']._id } : undefined
      yield { events, position: { time, copy: { namespace, after: last } } }
    }
  }
  yield { events: [], position: { time } }
}

function pipelineOf(collection: Collection, config: SourceConfig, after?: Document): Document[] {
  const event = {
    _id: { _id: '$_id', copyingData: { $literal: true } },
    operationType: 'insert',
    ns: { $literal: { db: collection.dbName, coll: collection.collectionName } },
    documentKey: { _id: '$_id' },
    fullDocument: '$$ROOT',
  }
  // A plain $gt would match only the ids of the same BSON type.
  const resume = after && { $match: { $expr: { $gt: ['$_id', { $literal: after['_id'] }] } } }
  return [
    ...(resume ? [resume] : []),
    { $sort: { _id: 1 } },
    ...parsePipeline(config['startup.mode.copy.existing.pipeline']),
    { $replaceRoot: { newRoot: event } },
    ...parsePipeline(config.pipeline),
  ]
}

const internalDatabases = ['admin', 'config', 'local']

/** Change streams cover neither views nor time series, so the copy leaves them out too. */
async function collectionsOf(client: MongoClient, config: SourceConfig): Promise<Collection[]> {
  const all = async () => {
    const { databases } = await client.db().admin().listDatabases({ nameOnly: true })
    return databases.map(({ name }) => name).filter((name) => !internalDatabases.includes(name))
  }
  const regex = RE2JS.compile(config['startup.mode.copy.existing.namespace.regex'])
  const collections: Collection[] = []
  for (const name of config.database === '' ? await all() : [config.database]) {
    const database = client.db(name)
    const options = {
      nameOnly: true,
      authorizedCollections: true,
      readPreference: 'primary',
    } as const
    for await (const listed of database.listCollections({ type: 'collection' }, options)) {
      const collection = database.collection(listed.name)
      const isSelected =
        config.collection === ''
          ? !listed.name.startsWith('system.')
          : listed.name === config.collection
      if (isSelected && regex.matcher(collection.namespace).find()) collections.push(collection)
    }
  }
  return collections.sort((a, b) => (a.namespace < b.namespace ? -1 : 1))
}
