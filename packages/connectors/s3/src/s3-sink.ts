import { defineSink, ignoredKeys } from '@naru/connect-api'
import { storageKeys, storageOptions, validateStorageConfig } from '@naru/storage-sink'
import { s3Keys, validateS3Config } from './s3-keys.ts'
import { startS3Task } from './s3-task.ts'

const storageClass = 'io.confluent.connect.s3.storage.S3Storage'

export const s3Sink = defineSink({
  name: 'S3Sink',
  aliases: ['io.confluent.connect.s3.S3SinkConnector'],
  keys: {
    ...s3Keys,
    ...storageKeys,
    ...ignoredKeys(
      'A transient failure restarts the task, as `errors.task.restart.*` says.',
      'retry.backoff.ms',
    ),
    ...ignoredKeys('The Java connector has no reporter either.', 'reporter.*'),
    'storage.class': {
      type: 'string',
      default: storageClass,
      oneOf: [storageClass],
      documentation: 'Has one value, which Java configs name.',
    },
    'schema.generator.class': {
      type: 'string',
      default: '',
      documentation: 'Has no effect, as in current versions of the Java connector.',
    },
  },
  storesOffsets: true,
  validate: (config) => [...validateS3Config(config), ...validateStorageConfig(config)],
  start: (context) =>
    startS3Task(context, storageOptions(context.config, context.clock, { namesLastOffset: false })),
})
