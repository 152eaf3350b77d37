/** A read_committed consumer that rereads one partition from random offsets and replicas. */
import type { SeededRandom } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import {
  batchesOf,
  decodeMarker,
  endOffsetOf,
  isControl,
  readBatchHeader,
  recordsOf,
  type StoredRecord,
} from '@naru/records'
import { ClientConnection } from '../replication/client-connection.ts'
import { type FetchedPartition, fetchRequest } from '../replication/fetch-request.ts'
import type { TopicIdPartition } from '../replication/leader-cache.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import type { TransactionOracle } from './transaction-oracle.ts'

export interface WorkloadPartition extends TopicIdPartition {
  readonly isCompacted: boolean
}

const requestTimeoutMs = 900

export class CommittedConsumer {
  readonly name: WorkloadPartition
  position = 0n
  readonly #cluster: ReplicationCluster
  readonly #oracle: TransactionOracle
  #isFetching = false

  constructor(cluster: ReplicationCluster, oracle: TransactionOracle, name: WorkloadPartition) {
    this.#cluster = cluster
    this.#oracle = oracle
    this.name = name
  }

  /** Fetches from a random broker, until it has no more records. */
  poll(random: SeededRandom): void {
    if (this.#isFetching) return
    this.#isFetching = true
    this.#fetch(new ClientConnection(this.#cluster, random.pick(this.#cluster.nodes)))
  }

  #fetch(connection: ClientConnection): void {
    const from = this.position
    const request = fetchRequest(this.name, from, { isolationLevel: 1 })
    connection.send(apis.fetch, request, requestTimeoutMs, (response) => {
      const result = response?.responses[0]?.partitions[0]
      const next = result ? this.#check(`broker ${connection.node.id}`, from, result) : from
      if (this.position === from) this.position = next
      this.#isFetching = next > from && next < (result?.lastStableOffset ?? 0n)
      if (this.#isFetching) this.#fetch(connection)
      else connection.close()
    })
  }

  /** Returns the next position. */
  #check(source: string, from: bigint, result: FetchedPartition): bigint {
    const model = this.#oracle.modelOf(this.name)
    if (result.errorCode === kafkaErrors.OFFSET_OUT_OF_RANGE.code) return model.log.deletedBefore
    if (result.errorCode !== kafkaErrors.NONE.code || result.records === null) return from
    const to = endOffsetOf(result.records) ?? from
    const { isCompacted } = this.name
    // Without the manifest of a tiered log, a broker does not know which records are deleted.
    const isUnknown = result.logStartOffset < 0n && this.#cluster.dataOptions.tiering !== undefined
    const startOffset = isUnknown ? model.log.deletedBefore : result.logStartOffset
    model.checkStableOffset(source, startOffset, result.lastStableOffset)
    model.checkConsumed(source, committedValues(result.records, result), { from, to, isCompacted })
    return to
  }
}

function committedValues(records: Buffer, result: FetchedPartition): Map<bigint, number> {
  const committed = readCommitted(records, result)
  return new Map(committed.map(({ offset, value }) => [offset, Number(String(value))]))
}

/** Filters like Kafka's clients: a producer is ignored from a listed offset to its next abort. */
export function readCommitted(records: Buffer, result: FetchedPartition): StoredRecord[] {
  const upcoming = [...(result.abortedTransactions ?? [])]
  const ignored = new Set<bigint | undefined>()
  const committed: StoredRecord[] = []
  for (const batch of batchesOf(records)) {
    const header = readBatchHeader(batch)
    while (upcoming[0] && upcoming[0].firstOffset <= header.lastOffset)
      ignored.add(upcoming.shift()?.producerId)
    if (isControl(header.attributes)) {
      if (decodeMarker(batch, header)?.isCommit === false) ignored.delete(header.producerId)
    } else if (!ignored.has(header.producerId)) committed.push(...recordsOf(batch, header))
  }
  return committed
}
