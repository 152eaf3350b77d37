/**
 * The invariants of every record that the coordinator writes. A request that would break one is
 * rejected by `transitions.ts`, so a failure here is a bug.
 */
import { assert } from '@naru/base'
import {
  isPrepared,
  maxProducerEpoch,
  type Transaction,
  type TransactionState,
} from './transaction.ts'

/** A producer may abort without having added a partition (KIP-890). */
const afterIdle = ['Empty', 'Ongoing', 'PrepareAbort'] as const

/** A decided transaction can only complete. An idle one repeats its state to change its epoch. */
const successors: Readonly<Record<TransactionState, readonly TransactionState[]>> = {
  Empty: afterIdle,
  Ongoing: ['Ongoing', 'PrepareCommit', 'PrepareAbort'],
  PrepareCommit: ['CompleteCommit'],
  PrepareAbort: ['CompleteAbort'],
  CompleteCommit: [...afterIdle, 'CompleteCommit'],
  CompleteAbort: [...afterIdle, 'CompleteAbort'],
}

export function assertTransition(previous: Transaction | undefined, next: Transaction): void {
  const check = (condition: boolean, rule: string) =>
    assert(condition, () => {
      const change = `${previous ? format(previous) : 'nothing'} to ${format(next)}`
      return `Transaction ${next.transactionalId} went from ${change}, but ${rule}`
    })
  const { state, producerId, producerEpoch } = next
  const lastEpoch = state === 'Ongoing' ? maxProducerEpoch : maxProducerEpoch + 1
  check(producerId >= 0n, 'it must have a producer id')
  check(producerEpoch >= 0 && producerEpoch <= lastEpoch, 'the epoch is out of range')
  if (previous === undefined) {
    check(state === 'Empty' && producerEpoch === 0, 'it must begin as Empty, at epoch 0')
    return
  }
  check(successors[previous.state].includes(state), 'that state cannot follow')
  const bump = producerId === previous.producerId ? producerEpoch - previous.producerEpoch : -1
  if (state === 'Ongoing') {
    check(bump === 0, 'adding partitions must keep the producer id and epoch')
  } else if (isPrepared(next)) {
    const isFencing = next.transactionVersion >= 2
    check(isFencing ? bump > 0 : bump === 0, 'exactly the markers of version 2 bump the epoch')
  } else {
    check(bump >= 0 || replacesExhaustedId(previous, next), 'a fenced epoch must stay fenced')
  }
  if (state === 'Ongoing' || isPrepared(next))
    check(keepsPartitions(previous, next), 'every added partition must get a marker')
}

/** Asserts that a response does not hand out the epoch that is reserved for fencing. */
export function assertUsableEpoch(transaction: Transaction): void {
  assert(
    transaction.producerEpoch <= maxProducerEpoch,
    () =>
      `The producer of ${transaction.transactionalId} must get an epoch <= ${maxProducerEpoch}, got ${format(transaction)}`,
  )
}

function replacesExhaustedId(previous: Transaction, next: Transaction): boolean {
  return (
    previous.producerEpoch >= maxProducerEpoch &&
    next.previousProducerId === previous.producerId &&
    next.producerEpoch === 0
  )
}

/** Compares only sizes, so that adding a partition does not visit all the others. */
function keepsPartitions(
  { partitions: before }: Transaction,
  { partitions }: Transaction,
): boolean {
  if (partitions === before) return true
  return before.entries().every(([topic, { size }]) => (partitions.get(topic)?.size ?? 0) >= size)
}

function format({ state, producerId, producerEpoch, partitions }: Transaction): string {
  const count = partitions.values().reduce((sum, { size }) => sum + size, 0)
  return `${state} (producer ${producerId}, epoch ${producerEpoch}, ${count} partitions)`
}
