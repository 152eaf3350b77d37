import { defineSource, ignoredKeys } from '@naru/connect-api'
import { RestoreTask, restoreKeys, validateRestoreConfig } from '@naru/storage-sink'
import { s3ConnectionKeys, validateS3Connection } from './s3-keys.ts'

export const s3Source = defineSource({
  name: 'S3Source',
  aliases: ['io.confluent.connect.s3.source.S3SourceConnector'],
  keys: {
    ...s3ConnectionKeys,
    ...restoreKeys,
    ...ignoredKeys(
      'File names identify the records in any directory.',
      'partitioner.class',
      'partition.field.name',
      'partition.duration.ms',
      'path.format',
      'timestamp.extractor',
      'timezone',
      'locale',
    ),
    ...ignoredKeys('The store is always S3.', 'storage.class'),
    ...ignoredKeys('Only a sink projects records onto another schema.', 'schema.compatibility'),
  },
  validate: (config) => [...validateS3Connection(config), ...validateRestoreConfig(config)],
  supportsExactlyOnce: () => true,
  async *read(context) {
    const { S3Reader } = await import('./s3-reader.ts')
    const reader = context.resources.use(new S3Reader(context.config, context))
    yield* new RestoreTask(reader, context).run()
  },
})
