import {
  ConnectError,
  type DataError,
  defineSource,
  type SourceTaskContext,
} from '@naru/connect-api'
import { type Document, type MongoClient, Timestamp } from 'mongodb'
import { connect, toConnectError } from '../client.ts'
import { followChanges } from './change-stream.ts'
import { copiesExisting, keys, parseStartTime, type SourceConfig, validate } from './config.ts'
import { copyExisting, isCopyResumable } from './copy.ts'
import { type EventBatch, fromOffset, type Position, toOffset } from './position.ts'
import { recordMapper } from './records.ts'

export const mongoSource = defineSource({
  name: 'MongoSource',
  aliases: ['com.mongodb.kafka.connect.MongoSourceConnector'],
  maxTasks: 1,
  keys,
  validate,
  supportsExactlyOnce: (config) => !copiesExisting(config) || isCopyResumable(config),

  async *read(context) {
    const { config, signal, reportError } = context
    const partition = {
      ns: config['offset.partition.name'] || `${config.database}.${config.collection}`,
    }
    const toRecord = recordMapper(config)
    const convert = (event: Document) => {
      try {
        return toRecord(event) ?? []
      } catch (error) {
        reportError(error as DataError)
        return []
      }
    }
    try {
      const stored = fromOffset(await context.offset(partition))
      for await (const { events, position } of readEvents(context, stored)) {
        yield {
          records: events.flatMap(convert),
          offsets: [{ partition, offset: toOffset(position) }],
        }
      }
    } catch (error) {
      if (!signal.aborted) throw toConnectError(error)
    }
  },
})

async function* readEvents(
  context: SourceTaskContext<typeof keys>,
  stored: Position | undefined,
): AsyncGenerator<EventBatch> {
  const { config, signal } = context
  const client = await connect(context)
  const start = stored ?? (await initialPosition(client, config))
  if (stored === undefined) {
    // Until this is durable, a restart would choose a later start and miss what lies between.
    context.requestCommit()
    yield { events: [], position: start }
  }
  if ('copy' in start) yield* copyExisting(client, config, start.time, start.copy)
  yield* followChanges(client, config, start, signal)
}

async function initialPosition(client: MongoClient, config: SourceConfig): Promise<Position> {
  const time = config['startup.mode.timestamp.start.at.operation.time']
  if (config['startup.mode'] === 'timestamp' && time !== '') return { time: parseStartTime(time) }
  const { operationTime } = await client.db('admin').command({ ping: 1 })
  if (!(operationTime instanceof Timestamp)) {
    throw new ConnectError('MongoDB runs as a standalone server, which has no change streams', {
      hint: 'Convert it to a replica set; one member is enough',
    })
  }
  const next = new Timestamp({ t: operationTime.t, i: operationTime.i + 1 })
  return copiesExisting(config) ? { time: next, copy: { namespace: '' } } : { time: next }
}
