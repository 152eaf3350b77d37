/** The transactions in the committed, uncompacted log of one partition. */
import { offsetsTopic } from '@naru/model'
import { decodeGroupRecord } from '@naru/protocol'
import {
  type BatchHeader,
  decodeMarker,
  isControl,
  isTransactional,
  readBatchHeader,
  recordsOf,
  type StoredRecord,
} from '@naru/records'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { CommittedLog } from '../replication/committed-log.ts'
import type { CoordinatorModel } from './coordinator-model.ts'
import type { Transaction } from './transaction.ts'

interface ModelRecord {
  readonly offset: bigint
  readonly key: string
  readonly producerId: bigint
  readonly transaction: Transaction
  /** Undefined until a marker is committed. */
  isCommitted: boolean | undefined
}

export class PartitionModel {
  readonly topic: string
  readonly log: CommittedLog
  readonly records: ModelRecord[] = []
  readonly #transactions: readonly Transaction[]
  /** By producer id. */
  readonly #lastBatches = new Map<bigint, BatchHeader>()
  #batchCount = 0

  constructor(topic: string, log: CommittedLog, transactions: readonly Transaction[]) {
    this.topic = topic
    this.log = log
    this.#transactions = transactions
  }

  get openRecords(): ModelRecord[] {
    return this.records.filter(({ isCommitted }) => isCommitted === undefined)
  }

  update(coordinator: CoordinatorModel): void {
    for (const { bytes } of this.log.batches.slice(this.#batchCount)) {
      this.#batchCount++
      const header = readBatchHeader(bytes)
      this.#checkEpoch(header)
      if (isControl(header.attributes)) {
        const isCommit = decodeMarker(bytes, header)?.isCommit === true
        coordinator.checkMarker(header, isCommit)
        this.#complete(header, isCommit)
      } else for (const record of recordsOf(bytes, header)) this.#add(header, record)
    }
    for (const { producerId } of this.openRecords) coordinator.checkOpen(this.topic, producerId)
  }

  checkAcknowledged(transaction: Transaction, offset: bigint): void {
    checkInvariant(
      this.records.some((record) => record.offset === offset && record.transaction === transaction),
      'acknowledged transactional writes are replicated',
      () => `transaction ${transaction.id} at ${this.topic}@${offset}`,
    )
  }

  checkStableOffset(source: string, logStartOffset: bigint, lastStableOffset: bigint): void {
    const limit =
      this.openRecords.find(({ offset }) => offset >= logStartOffset)?.offset ?? this.log.endOffset
    checkInvariant(
      lastStableOffset <= limit,
      'the last stable offset precedes open transactions',
      () => `${source} of ${this.topic}: ${lastStableOffset}, expected <= ${limit}`,
    )
  }

  /** Checks the values, by offset, that a read_committed consumer got for `[from, to)`. */
  checkConsumed(
    source: string,
    values: ReadonlyMap<bigint, number>,
    { from, to, isCompacted }: { from: bigint; to: bigint; isCompacted: boolean },
  ): void {
    for (const { offset, key, transaction, isCommitted } of this.records) {
      if (offset < from || offset >= to) continue
      const detail = () => `${source}: transaction ${transaction.id} at ${this.topic}@${offset}`
      if (isCommitted !== true) {
        checkInvariant(!values.has(offset), 'aborted and open records are never read', detail)
      } else if (values.get(offset) !== transaction.id) {
        const isSuperseded = this.records.some(
          (later) => later.offset > offset && later.key === key && later.isCommitted,
        )
        checkInvariant(
          isCompacted && isSuperseded && !values.has(offset),
          'committed records are read',
          detail,
        )
      }
    }
  }

  #checkEpoch(header: BatchHeader): void {
    const last = this.#lastBatches.get(header.producerId) ?? header
    this.#lastBatches.set(header.producerId, header)
    checkInvariant(
      // A new replica does not know the producers of deleted records.
      header.producerEpoch >= last.producerEpoch || last.lastOffset < this.log.deletedBefore,
      'a fenced epoch is never written',
      () =>
        `${this.topic}@${header.baseOffset}: ${header.producerEpoch} after ${last.producerEpoch}`,
    )
  }

  #add({ producerId, attributes }: BatchHeader, record: StoredRecord): void {
    const id = this.topic === offsetsTopic ? committedOffsetOf(record) : String(record.value)
    const transaction = this.#transactions[Number(id)]
    if (transaction === undefined) return
    const isCommitted = isTransactional(attributes) ? undefined : true
    this.records.push({
      offset: record.offset,
      key: String(record.key),
      producerId,
      transaction,
      isCommitted,
    })
  }

  #complete({ producerId, baseOffset }: BatchHeader, isCommit: boolean): void {
    for (const record of this.openRecords) {
      if (record.producerId !== producerId) continue
      record.isCommitted = isCommit
      record.transaction.observe(isCommit, `${this.topic}@${baseOffset}`)
    }
  }
}

function committedOffsetOf({ key, value }: StoredRecord): bigint | undefined {
  const record = key && decodeGroupRecord({ key, value })
  return record?.type === 'offsetCommit' ? record.value?.offset : undefined
}
