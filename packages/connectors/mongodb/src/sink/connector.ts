import { DataError, defineSink, type SinkRecord, type SinkTaskContext } from '@naru/connect-api'
import {
  type AnyBulkWriteOperation,
  type Collection,
  MongoBulkWriteError,
  MongoServerError,
  type WriteError,
} from 'mongodb'
import { connect, toConnectError } from '../client.ts'
import { keys, validate } from './config.ts'
import { operationOf } from './operations.ts'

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
    const client = await connect(context).catch(fail)
    const writeConcern = { w: 'majority', ...client.writeConcern } as const
    const database = client.db(config.database, { writeConcern })
    return {
      async put(records) {
        const writes: Write[] = []
        for (const record of records) {
          try {
            const operation = operationOf(record, config)
            if (operation !== undefined) writes.push({ record, operation })
          } catch (error) {
            await context.reportError(record, error as DataError)
          }
        }
        const groups = Map.groupBy(writes, ({ record }) => config.collection || record.topic)
        for (const [name, group] of groups) {
          await writeInOrder(database.collection(name), group, context).catch(fail)
        }
      },
    }
  },
})

function fail(error: unknown): never {
  throw toConnectError(error)
}

/** The server rejects one document with these codes: duplicate keys, validation and the like. */
const documentErrorCodes = new Set([
  2, 9, 14, 15, 28, 40, 52, 53, 54, 55, 56, 57, 61, 66, 121, 171, 10334, 11000, 16755, 17280, 17419,
  17420,
])

/** An ordered bulk write stops at a rejected document. It is reported, and the rest follow. */
async function writeInOrder(collection: Collection, writes: readonly Write[], context: Context) {
  const batchSize = context.config['max.batch.size'] || writes.length
  for (let start = 0; start < writes.length; ) {
    const batch = writes.slice(start, start + batchSize)
    const rejection = await collection
      .bulkWrite(batch.map(({ operation }) => operation))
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
