import { defineSink } from '@naru/connect-api'
import { keys, validate } from './keys.ts'

const elasticsearchSink = defineSink({
  name: 'ElasticsearchSink',
  aliases: [
    'OpenSearchSink',
    'io.confluent.connect.elasticsearch.ElasticsearchSinkConnector',
    'io.aiven.connect.elasticsearch.ElasticsearchSinkConnector',
    'io.aiven.kafka.connect.opensearch.OpensearchSinkConnector',
    'io.aiven.kafka.connect.opensearch.OpenSearchSinkConnector',
  ],
  keys,
  validate,
  start: async (context) => (await import('./task.ts')).IndexingTask.start(context),
})

export const connectors = [elasticsearchSink] as const
