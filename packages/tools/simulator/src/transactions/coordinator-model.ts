/** The committed log of the transaction coordinator, which orders the two phases of a commit. */
import { type ProducerIdAndEpoch, recordsOf } from '@naru/records'
import { transactionRecordCodec } from '@naru/transaction-coordinator'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { CommittedLog } from '../replication/committed-log.ts'

const activeStates: readonly unknown[] = ['Ongoing', 'PrepareCommit', 'PrepareAbort']

export class CoordinatorModel {
  /** By producer id. */
  readonly #states = new Map<bigint, string>()
  readonly #transitions = new Set<string>()
  #batchCount = 0

  update({ batches }: CommittedLog): void {
    const records = batches.slice(this.#batchCount).flatMap(({ bytes }) => recordsOf(bytes))
    this.#batchCount = batches.length
    for (const { key, value } of records) {
      const transaction = key && transactionRecordCodec.decode(key, value)?.transaction
      if (!transaction) continue
      this.#states.set(transaction.producerId, transaction.state)
      this.#transitions.add(describe(transaction, transaction.state))
    }
  }

  checkMarker(producer: ProducerIdAndEpoch, isCommit: boolean): void {
    const decision = describe(producer, isCommit ? 'PrepareCommit' : 'PrepareAbort')
    checkInvariant(
      this.#transitions.has(decision),
      'a marker follows a committed decision',
      () => decision,
    )
  }

  checkOpen(topic: string, producerId: bigint): void {
    const state = this.#states.get(producerId)
    checkInvariant(
      activeStates.includes(state),
      'the coordinator knows every open transaction',
      () => `producer ${producerId} in ${topic} is ${state}`,
    )
  }
}

function describe({ producerId, producerEpoch }: ProducerIdAndEpoch, state: string): string {
  return `${state} of producer ${producerId} in epoch ${producerEpoch}`
}
