import { isError } from '@naru/model'
import { encodeBatch, readBatchHeader } from '@naru/records'
import { expect, it } from 'vitest'
import { inheritedRetentionMs } from './inherited-batches.ts'
import { ProducerState } from './producer-state.ts'
import { runSteps } from './testing/producers.ts'

const outOfOrder = 'OUT_OF_ORDER_SEQUENCE_NUMBER'

/** A batch of one record, whose offset is its sequence. */
function batch(baseSequence: number, changes = {}) {
  const record = { key: null, value: null, headers: [], timestamp: 1n }
  const bytes = encodeBatch([record], { producerId: 7n, producerEpoch: 0, baseSequence })
  return { ...readBatchHeader(bytes), ...offsets(BigInt(baseSequence)), leaderEpoch: 1, ...changes }
}

const offsets = (offset: bigint) => ({ baseOffset: offset, lastOffset: offset })

/** The old leader has appended the batches 3 to 9, and the new one 10 to 19. */
function afterLeaderChange(): ProducerState {
  const state = new ProducerState()
  for (let sequence = 3; sequence < 20; sequence++)
    state.append(batch(sequence, { leaderEpoch: sequence < 10 ? 0 : 1 }))
  return state
}

/** The offset of the original, or else the outcome. */
function retry(state: ProducerState, sequence: number, changes = {}) {
  const result = state.check(batch(sequence, changes))
  if (isError(result)) return result.name
  return result.kind === 'duplicate' ? Number(result.original.baseOffset) : result.kind
}

it('recognizes the last five batches of the previous leader after any number of others', () => {
  const state = afterLeaderChange()
  expect([5, 6, 7, 8, 9].map((sequence) => retry(state, sequence))).toEqual([5, 6, 7, 8, 9])
  for (const sequence of [2, 4, 10, 21]) expect(retry(state, sequence)).toBe(outOfOrder)
  expect(retry(state, 8, { lastOffsetDelta: 1 })).toBe(outOfOrder)
})

it('does not take a batch of a later producer epoch for a retry', () => {
  const state = afterLeaderChange()
  state.append(batch(0, { producerEpoch: 1, ...offsets(20n) }))
  expect(retry(state, 9, { producerEpoch: 1 })).toBe(outOfOrder)
})

it('does not take a batch for a retry after the sequences have wrapped around', () => {
  const state = afterLeaderChange()
  state.append(batch(7, offsets(2n ** 31n + 7n)))
  expect([retry(state, 8), retry(state, 9)]).toEqual(['append', outOfOrder])
})

it('forgets the batches when the state is rebuilt after a truncation', () => {
  const state = afterLeaderChange()
  state.clear()
  state.append(batch(3))
  expect(retry(state, 9)).toBe(outOfOrder)
})

it('forgets the batches after their retention', () => {
  const state = afterLeaderChange()
  const retryAt = (nowMs: bigint) => {
    runSteps(state.expire(nowMs, 86_400_000n))
    return retry(state, 9)
  }
  const times = [0n, inheritedRetentionMs - 1n, inheritedRetentionMs]
  expect(times.map(retryAt)).toEqual([9, 9, outOfOrder])
})
