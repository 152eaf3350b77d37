/** The whole pipeline: one source and two sinks. */
import { type ConnectorConfig, databaseKeys } from '../support/connect.ts'
import type { Servers } from './servers.ts'

export const topic = 'air.public.flights'
export const bucket = 'lake'

export function connectors({
  fromWorker,
  s3Credentials,
}: Servers): Record<string, ConnectorConfig> {
  const avro = { 'key.converter': 'AvroConverter', 'value.converter': 'AvroConverter' }
  return {
    // Takes a snapshot of the table, then follows its changes.
    postgres: {
      'connector.class': 'PostgresSource',
      ...avro,
      ...databaseKeys(fromWorker.postgres),
      'topic.prefix': 'air',
      'table.include.list': 'public.flights',
      'topic.creation.default.partitions': '3',
      'topic.creation.default.replication.factor': '3',
    },
    // Keeps one document per row.
    opensearch: {
      'connector.class': 'OpenSearchSink',
      ...avro,
      topics: topic,
      'connection.url': fromWorker.opensearch,
      'behavior.on.null.values': 'delete',
      transforms: 'row,id',
      'transforms.row.type': 'ExtractNewRecordState',
      'transforms.id.type': 'ExtractField$Key',
      'transforms.id.field': 'id',
    },
    // Archives every change.
    s3: {
      'connector.class': 'S3Sink',
      ...avro,
      topics: topic,
      'store.url': fromWorker.s3,
      's3.bucket.name': bucket,
      'aws.access.key.id': s3Credentials.accessKeyId,
      'aws.secret.access.key': s3Credentials.secretAccessKey,
      'format.class': 'json',
      'flush.size': '5000',
      'rotate.schedule.interval.ms': '2000',
      'behavior.on.null.values': 'ignore',
    },
  }
}
