import { AssertionError } from '@naru/base'
import { expect, it } from 'vitest'
import { assertTransition } from './assertions.ts'
import { Harness } from './testing/harness.ts'
import { noPartitions, type Transaction } from './transaction.ts'

function ongoing(): Transaction {
  const coordinator = new Harness()
  coordinator.add(coordinator.initAt(5), [0, 1])
  return coordinator.stored as Transaction
}

it.each<[Partial<Transaction>, Partial<Transaction>, string]>([
  [{ state: 'PrepareAbort' }, { state: 'CompleteCommit' }, 'that state cannot follow'],
  [{}, { state: 'Empty', producerEpoch: 6 }, 'that state cannot follow'],
  [{}, { producerEpoch: 6 }, 'must keep the producer id and epoch'],
  [{}, { state: 'PrepareCommit', transactionVersion: 2 }, 'bump the epoch'],
  [{}, { state: 'PrepareCommit', producerEpoch: 6 }, 'bump the epoch'],
  [{}, { state: 'PrepareCommit', partitions: noPartitions }, 'must get a marker'],
  [{ state: 'Empty' }, { state: 'Empty', producerEpoch: 4 }, 'must stay fenced'],
  [{ state: 'Empty' }, { state: 'Empty', producerId: 7n, producerEpoch: 0 }, 'must stay fenced'],
  [{ state: 'Empty' }, { state: 'Empty', producerEpoch: 0x8000 }, 'out of range'],
])('rejects the transition from %o to %o', (before, after, rule) => {
  const transition = () => assertTransition({ ...ongoing(), ...before }, { ...ongoing(), ...after })
  expect(transition).toThrow(AssertionError)
  expect(transition).toThrow(rule)
})

it('names the transaction and both states', () => {
  expect(() => assertTransition(ongoing(), { ...ongoing(), producerEpoch: 4 })).toThrow(
    'Transaction t went from Ongoing (producer 100, epoch 5, 2 partitions) to Ongoing (producer 100, epoch 4, 2 partitions)',
  )
})
