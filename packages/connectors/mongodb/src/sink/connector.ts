import { DataError, defineSink, type SinkRecord, type SinkTaskContext } from '@naru/connect-api'
import {
  type AnyBulkWriteOperation,
  type Collection,
  MongoBulkWriteError,
  MongoServerError,
  type WriteError,
} from 'mongodb'
import { connect, toConnectError } from '../client.ts'
import { keys, parseOverrides, type TopicConfig, validate } from './config.ts'
import { operationsOf } from './operations.ts'

type Context = SinkTaskContext<typeof keys>

interface Write {
  readonly record: SinkRecord
  readonly operation: AnyBulkWriteOperation
}

export const mongoSink = defineSink({
  name: 'MongoSink',
  aliases: ['com.mongodb.kafka.connect.MongoSinkConnector'],
  keys,
  validate,

  async start(context) {
    const { config } = context
    const client = await connect(context, config['connection.uri']).catch(fail)
    const writeConcern = { w: 'majority', ...client.writeConcern } as const
    const { configs } = parseOverrides(config)
    return {
      async put(records) {
        for (const { topic, run } of topicRuns(records)) {
          const own = configs.get(topic) ?? config
          const collection = client
            .db(own.database, { writeConcern })
            .collection(own.collection || topic)
          const writes = await writesOf(run, own, context)
          await writeInOrder(collection, writes, own['max.batch.size'], context).catch(fail)
        }
      },
    }
  },
})

/** Only consecutive records are batched, because a transform may route a partition's records. */
function topicRuns(records: readonly SinkRecord[]): { topic: string; run: SinkRecord[] }[] {
  const runs: { topic: string; run: SinkRecord[] }[] = []
  for (const record of records) {
    const last = runs.at(-1)
    if (last?.topic === record.topic) last.run.push(record)
    else runs.push({ topic: record.topic, run: [record] })
  }
  return runs
}

async function writesOf(records: readonly SinkRecord[], config: TopicConfig, context: Context) {
  const writes: Write[] = []
  for (const record of records) {
    try {
      const operations = operationsOf(record, config, context.clock.now())
      if (operations === undefined)
        context.reportDropped(record, 'it is a tombstone, and delete.on.null.values is false')
      for (const operation of operations ?? []) writes.push({ record, operation })
    } catch (error) {
      await context.reportError(record, error as DataError)
    }
  }
  return writes
}

function fail(error: unknown): never {
  throw toConnectError(error)
}

/** The server rejects one document with these codes: duplicate keys, validation and the like. */
const documentErrorCodes = new Set([
  2, 9, 14, 15, 28, 40, 52, 53, 54, 55, 56, 57, 61, 66, 121, 171, 10334, 11000, 16755, 17280, 17419,
  17420,
])

/** An ordered bulk write stops at a rejected document. It is reported, and the rest follow. */
async function writeInOrder(
  collection: Collection,
  writes: readonly Write[],
  maxBatchSize: number,
  context: Context,
) {
  const batchSize = maxBatchSize || writes.length
  for (let start = 0; start < writes.length;) {
    const batch = writes.slice(start, start + batchSize)
    const rejection = await collection
      // Every document has its id, which the driver would not find in a `Map`.
      .bulkWrite(
        batch.map(({ operation }) => operation),
        { forceServerObjectId: true },
      )
      .then(() => undefined, rejectionOf)
    const rejected = rejection && batch[rejection.index]
    if (rejected) {
      const error = new DataError(`MongoDB rejected the document: ${rejection.errmsg}`)
      await context.reportError(rejected.record, error)
    }
    start += rejection ? rejection.index + 1 : batch.length
  }
}

function rejectionOf(error: unknown): WriteError {
  if (!(error instanceof MongoBulkWriteError)) throw error
  // The driver wraps every failure of a bulk write, including those of the network.
  if (error.errorResponse instanceof Error) throw error.errorResponse
  // The writes before a rejected one count only if they are durable.
  const unconfirmed = error.result.getWriteConcernError()
  if (unconfirmed)
    throw new MongoServerError({ message: unconfirmed.errmsg ?? '', code: unconfirmed.code ?? 64 })
  const [rejection] = [error.writeErrors].flat()
  if (rejection === undefined || !documentErrorCodes.has(rejection.code)) throw error
  return rejection
}
