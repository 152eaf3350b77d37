import { defineSource, type SourceOffset } from '@naru/connect-api'
import { latestPerKey } from '@naru/connect-api/internal'
import { changeTopic, heartbeat } from '@naru/relational'
import { nameOf } from '../capture/capture.ts'
import { CollectionTopics } from '../capture/collection-topics.ts'
import { fromOffset, toOffset } from '../capture/position.ts'
import { recordsOf } from '../capture/records.ts'
import { connect, toConnectError } from '../client.ts'
import {
  clientOptionsOf,
  copiesExisting,
  hasWholeDocuments,
  keys,
  uriOf,
  validate,
} from './config.ts'
import { Envelopes } from './envelope.ts'
import { readEvents } from './events.ts'
import { FieldGuard } from './field-guard.ts'

export const mongoCdcSource = defineSource({
  name: 'MongoCdcSource',
  aliases: ['io.debezium.connector.mongodb.MongoDbConnector'],
  maxTasks: 1,
  keys,
  validate,
  copiesWithoutDeletes: copiesExisting,
  ...latestPerKey(hasWholeDocuments),
  supportsExactlyOnce: (config) => !['always', 'when_needed'].includes(config['snapshot.mode']),

  async *read(context) {
    const { config, clock, signal } = context
    const partition = { server_id: config['topic.prefix'] }
    const guard = new FieldGuard(config)
    const heartbeatMs = config['heartbeat.interval.ms']
    let nextHeartbeatMs = heartbeatMs === 0 ? Infinity : clock.monotonic()
    try {
      const stored = fromOffset(await context.offset(partition))
      const topics = await CollectionTopics.open(context, {
        id: config['topic.prefix'],
        delimiter: config['topic.delimiter'],
        topicOf: (ns) => changeTopic(config, nameOf(ns)),
      })
      const envelopes = new Envelopes(config, clock, guard, topics)
      const client = await connect(context, uriOf(config), clientOptionsOf(config))
      for await (const batch of readEvents(context, client, stored, guard)) {
        if ('collections' in batch) {
          yield* topics.claimExisting(batch.collections, stored !== undefined)
          continue
        }
        const { events, position, phase, filters } = batch
        yield* topics.claimFor(events)
        const last = phase === 'last' ? events.at(-1) : undefined
        const records = recordsOf(context, events, (event) =>
          envelopes.recordsOf(
            event,
            phase === 'stream' ? 'false' : event === last ? 'last' : 'true',
          ),
        )
        if (clock.monotonic() >= nextHeartbeatMs) {
          records.push(heartbeat(config, clock.now()))
          nextHeartbeatMs = clock.monotonic() + heartbeatMs
        }
        const offsets: SourceOffset[] | undefined = position && [
          { partition, offset: toOffset(position) },
        ]
        yield { records, offsets: filters ? offsets?.concat(filters) : offsets }
      }
    } catch (error) {
      if (!signal.aborted) throw toConnectError(error)
    }
  },
})
