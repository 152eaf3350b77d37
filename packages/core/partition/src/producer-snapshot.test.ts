import { describe, expect, it } from 'vitest'
import type { ProducerEntry } from './producer-entry.ts'
import { decodeProducerSnapshot, encodeProducerSnapshot } from './producer-snapshot.ts'
import { entriesPerStep, ProducerState } from './producer-state.ts'
import { plainEntry, runSteps, snapshotOf, stateOf } from './testing/producers.ts'

function entryOf(producerId: bigint): ProducerEntry {
  const batches = [0, 1].map((sequence) => ({
    baseSequence: sequence,
    lastSequence: sequence,
    baseOffset: 2n * producerId + BigInt(sequence),
    lastOffset: 2n * producerId + BigInt(sequence),
    timestamp: 5n,
  }))
  const fields = { epoch: 1, lastTimestamp: 5n, coordinatorEpoch: -1 }
  return { producerId, batches, ...fields, transactionFirstOffset: undefined }
}

const encode = (entries: ProducerEntry[]) =>
  Buffer.concat(runSteps(encodeProducerSnapshot(entries)))

it('restores producers in any order, as earlier versions wrote them', () => {
  const entries = Array.from({ length: 3_000 }, (_, id) => entryOf(BigInt(id)))
  const shuffled = entries.map((_, index) => entries[(index * 7) % entries.length]!)
  const restored = stateOf(encode(shuffled))
  expect(snapshotOf(restored).equals(encode(entries))).toBe(true)
  expect(plainEntry(restored.entries().drop(2_999).next().value!)).toEqual(entries[2_999])
})

it('rejects a flipped bit', () => {
  const corrupt = encode([entryOf(1n)])
  corrupt[12]! ^= 1
  expect(() => stateOf(corrupt)).toThrow('checksum')
})

it('a restore leaves the state unchanged until its last step', () => {
  const state = stateOf(encode([entryOf(9_999n)]))
  const entries = Array.from({ length: 3_000 }, (_, id) => entryOf(BigInt(id)))
  for (const _ of state.restore(entries)) expect([state.size, state.has(9_999n)]).toEqual([1, true])
  expect([state.size, state.has(9_999n)]).toEqual([3_000, false])
})

describe.each([2, 8])('with %i steps of producers', (stepCount) => {
  const entries = Array.from({ length: stepCount * entriesPerStep }, (_, id) => entryOf(BigInt(id)))

  it.each([
    ['encoding', encodeProducerSnapshot],
    ['restoring', (source: Iterable<ProducerEntry>) => new ProducerState().restore(source)],
  ])('%s reads a bounded number of entries per step', (_, stepsOf) => {
    let read = 0
    const steps = stepsOf(entries.values().filter(() => ++read > 0))
    for (let isDone = false; !isDone; read = 0) {
      isDone = steps.next().done === true
      expect(read).toBeLessThanOrEqual(entriesPerStep)
    }
  })

  it('decoding yields once for each of them', () => {
    expect([...decodeProducerSnapshot(encode(entries))]).toHaveLength(stepCount)
  })
})
