import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { batchesOf, compressionOf, readBatchHeader } from '@naru/records'

/** The on-disk compression codec of each batch in a partition's first segment. */
export function storedCodecs(dataDirectory: string, partition: string): (string | undefined)[] {
  const bytes = readFileSync(join(dataDirectory, partition, `${'0'.repeat(20)}.log`))
  return [...batchesOf(bytes)].map((batch) => compressionOf(readBatchHeader(batch).attributes))
}
