import type { SinkTask, SinkTaskContext } from '@naru/connect-api'
import { joinPath, StorageTask, type StorageTaskOptions } from '@naru/storage-sink'
import type { s3Keys } from './s3-keys.ts'

export async function startS3Task(
  context: SinkTaskContext<typeof s3Keys>,
  options: Omit<StorageTaskOptions, 'store'>,
): Promise<SinkTask> {
  const { S3Store } = await import('./s3-store.ts')
  const store = context.resources.use(new S3Store(context.config, context))
  // Some stores create a missing bucket on the first write.
  await store.list(joinPath(options.root, '_commits'))
  await store.checkConditionalWrites(joinPath(options.root, '_commits', '_probe'))
  return new StorageTask({ ...options, store }, context)
}
