/** Fetches once, for callers that keep track of offsets themselves. */
import { apis } from '@naru/protocol'
import type { StoredRecord } from '@naru/records'
import type { Cluster } from '../cluster.ts'
import type { Connection } from '../connection/connection.ts'
import { checkAnswer } from '../errors.ts'
import { type NamedPartition, partitionText } from '../partition-views.ts'
import { batchesFrom } from './consumer.ts'
import { fetchRequest } from './fetches.ts'

export interface FetchFrom extends NamedPartition {
  readonly offset: bigint
}

export interface FetchLimits {
  /** A soft limit: the first batch comes whatever its size. */
  readonly maxBytes?: number
  /** How long to wait for records when there are none. */
  readonly waitMs?: number
  readonly isReadCommitted?: boolean
}

export interface FetchedRecords {
  readonly records: readonly StoredRecord[]
  readonly nextOffset: bigint
  readonly highWatermark: bigint
  readonly logStartOffset: bigint
}

const maxBytesDefault = 1 << 20

export async function fetchOnce(
  cluster: Cluster,
  from: FetchFrom,
  { maxBytes = maxBytesDefault, waitMs = 0, isReadCommitted = false }: FetchLimits,
): Promise<FetchedRecords> {
  const { topic, partition } = from
  // Who waits does not hold up others.
  const dedicated = waitMs > 0 ? cluster.dedicatedConnections() : undefined
  try {
    return await cluster.retry(async (tries) => {
      const where = { isStale: tries > 0, ...(dedicated && { through: dedicated }) }
      const [leader] = await cluster.leaders({ topic, partitions: [partition] }, where)
      const { connection } = leader as { connection: Connection }
      const view = await cluster.topic(topic)
      const cursor = { ...from, end: undefined }
      const limits = { rackId: '', isReadCommitted, waitMs, partitionBytes: maxBytes }
      const asked = fetchRequest(new Map([[topic, view]]), [cursor], limits)
      const answer = await connection.request(apis.fetch, asked, { waitMs })
      const found = answer.responses[0]?.partitions[0]
      const what = `read ${partitionText(from)} at offset ${from.offset}`
      checkAnswer(answer.errorCode || (found?.errorCode ?? -1), what, { at: connection.address })
      const aborted = found?.abortedTransactions ?? []
      const records = [...batchesFrom(cursor, found?.records ?? Buffer.alloc(0), aborted)].flat()
      return {
        ...{ records, nextOffset: cursor.offset },
        highWatermark: found?.highWatermark ?? -1n,
        logStartOffset: found?.logStartOffset ?? -1n,
      }
    })
  } finally {
    await dedicated?.close()
  }
}
