/** Fetches once, for callers that keep track of offsets themselves. */
import { apis } from '@naru/protocol'
import type { StoredRecord } from '@naru/records'
import type { Cluster } from '../cluster.ts'
import type { Connection } from '../connection/connection.ts'
import { checkAnswer } from '../errors.ts'
import { type NamedPartition, partitionText } from '../partition-views.ts'
import type { AbortedTransaction } from './aborted-transactions.ts'
import { batchesFrom } from './consumer.ts'
import { fetchRequest } from './fetches.ts'
import { type ReadBudget, retainedBytes, unlimitedBudget } from './read-budget.ts'

export interface FetchFrom extends NamedPartition {
  readonly offset: bigint
}

export interface FetchLimits {
  /** Limits the decompressed records. The first one is returned whatever its size. */
  readonly maxBytes?: number
  /** How long to wait for records when there are none. */
  readonly waitMs?: number
  readonly isReadCommitted?: boolean
  /** Bounds memory across readers. Default: unlimited. */
  readonly budget?: ReadBudget
}

export interface FetchedRecords {
  readonly records: readonly StoredRecord[]
  readonly nextOffset: bigint
  readonly highWatermark: bigint
  readonly logStartOffset: bigint
}

const maxBytesDefault = 1 << 20
/** Counted for each record and header besides its content, so that empty ones are limited too. */
const overheadBytes = 16

export async function fetchOnce(
  cluster: Cluster,
  from: FetchFrom,
  limits: FetchLimits,
): Promise<FetchedRecords> {
  const { maxBytes = maxBytesDefault, budget = unlimitedBudget } = limits
  using fetched = await budget.fetch(
    () => fetchBatches(cluster, from, limits),
    ({ batches }) => batches.length,
  )
  const { batches, aborted, highWatermark, logStartOffset } = fetched.value
  const decoded = await budget.decode(
    () => decodeUpTo(from, batches, aborted, maxBytes),
    ({ records }) => batches.length + retainedBytes(records, batches),
  )
  return { ...decoded, highWatermark, logStartOffset }
}

function decodeUpTo(
  from: FetchFrom,
  batches: Buffer,
  aborted: readonly AbortedTransaction[],
  maxBytes: number,
) {
  const cursor = { ...from, end: undefined }
  const records: StoredRecord[] = []
  let bytes = 0
  for (const batch of batchesFrom(cursor, batches, aborted)) {
    for (const record of batch) {
      bytes += sizeOf(record)
      if (bytes > maxBytes && records.length > 0) return { records, nextOffset: record.offset }
      records.push(record)
    }
  }
  return { records, nextOffset: cursor.offset }
}

function sizeOf({ key, value, headers }: StoredRecord): number {
  return [{ key, value }, ...headers].reduce(
    (sum, part) => sum + overheadBytes + (part.key?.length ?? 0) + (part.value?.length ?? 0),
    0,
  )
}

async function fetchBatches(
  cluster: Cluster,
  from: FetchFrom,
  { maxBytes = maxBytesDefault, waitMs = 0, isReadCommitted = false }: FetchLimits,
) {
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
      return {
        batches: found?.records ?? Buffer.alloc(0),
        aborted: found?.abortedTransactions ?? [],
        highWatermark: found?.highWatermark ?? -1n,
        logStartOffset: found?.logStartOffset ?? -1n,
      }
    })
  } finally {
    await dedicated?.close()
  }
}
