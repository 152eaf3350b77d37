import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { manifestCodec, parseSharedKey, sharedIndexCodec } from '@naru/remote-log'

/** Whether the directory `bucket` has partition 0 of a compacted topic up to `endOffset`. */
export function hasBackup(bucket: string, topicId: string, endOffset: bigint): boolean {
  const read = (key: string) => readFileSync(join(bucket, key))
  const keys = (pattern: string) => globSync(pattern, { cwd: bucket })
  const manifests = keys(`backups/topics/${topicId}/0/manifest`).map((key) =>
    manifestCodec.decode(read(key)),
  )
  const runs = keys('shared/*')
    .flatMap((key) => parseSharedKey(key) ?? [])
    .flatMap(
      ({ key, indexBytes }) => sharedIndexCodec.decode(read(key).subarray(0, indexBytes)).runs,
    )
    .filter((run) => run.id === topicId)
  return [...manifests, ...runs].some((stored) => stored.endOffset === endOffset)
}
