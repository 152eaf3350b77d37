import { isError } from '@naru/model'
import { type BatchHeader, encodeBatch, readBatchHeader } from '@naru/records'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { ProducerEntry } from './producer-entry.ts'
import { ProducerState } from './producer-state.ts'
import { plainEntry, runSteps, snapshotOf, stateOf } from './testing/producers.ts'

const transactional = 0x10
const empty = { key: null, value: null, headers: [], timestamp: 1n }

function batch(baseSequence: number, { count = 1, producerEpoch = 0, baseOffset = 0n } = {}) {
  const records = Array.from({ length: count }, () => empty)
  return readBatchHeader(
    encodeBatch(records, { producerId: 7n, producerEpoch, baseSequence, baseOffset }),
  )
}

function stateAfter(...sequences: number[]): ProducerState {
  const state = new ProducerState()
  for (const sequence of sequences) state.append(batch(sequence, { baseOffset: BigInt(sequence) }))
  return state
}

const outcomeOf = (result: ReturnType<ProducerState['check']>) =>
  isError(result) ? result.name : result.kind

describe('ProducerState.check()', () => {
  it('accepts the next sequence and rejects a gap (KIP-98)', () => {
    const state = stateAfter(0, 1, 2)
    expect(outcomeOf(state.check(batch(3)))).toBe('append')
    expect(outcomeOf(state.check(batch(4)))).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
  })

  it('returns the original offset for a retry of one of the last five batches', () => {
    const state = stateAfter(0, 1, 2, 3, 4, 5)
    for (const sequence of [1, 2, 3, 4, 5]) {
      const result = state.check(batch(sequence))
      expect(result).toMatchObject({
        kind: 'duplicate',
        original: { baseOffset: BigInt(sequence) },
      })
    }
    expect(outcomeOf(state.check(batch(0)))).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
  })

  it('validates the epoch before the sequence (KIP-360)', () => {
    const state = new ProducerState()
    state.append(batch(0, { producerEpoch: 3 }))
    expect(outcomeOf(state.check(batch(0, { producerEpoch: 2 })))).toBe('INVALID_PRODUCER_EPOCH')
    expect(outcomeOf(state.check(batch(0, { producerEpoch: 4 })))).toBe('append')
    expect(outcomeOf(state.check(batch(1, { producerEpoch: 4 })))).toBe(
      'OUT_OF_ORDER_SEQUENCE_NUMBER',
    )
  })

  it('accepts any first sequence from an unknown producer', () => {
    expect(outcomeOf(new ProducerState().check(batch(500)))).toBe('append')
  })

  it('wraps from 2147483647 to 0', () => {
    const state = stateAfter(0x7fffffff)
    expect(outcomeOf(state.check(batch(0)))).toBe('append')
    const spanning = new ProducerState()
    spanning.append(batch(0x7ffffffe, { count: 4 }))
    expect(outcomeOf(spanning.check(batch(2)))).toBe('append')
    expect(outcomeOf(spanning.check(batch(1)))).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
  })

  it('expires idle producers', () => {
    const state = stateAfter(0)
    runSteps(state.expire(100n, 98n))
    expect(state.size).toBe(0)
  })
})

it('a log written through check() has each sequence once and in order, whatever is retried', async () => {
  const attempts = fc.array(
    fc.record({ sequence: fc.nat(12), count: fc.integer({ min: 1, max: 3 }) }),
    {
      maxLength: 60,
    },
  )
  await fc.assert(
    fc.property(attempts, (list) => {
      const state = new ProducerState()
      let end = 0
      for (const { sequence, count } of list) {
        const header = batch(sequence, { count, baseOffset: BigInt(end) })
        if (end === 0 && sequence !== 0) continue
        if (outcomeOf(state.check(header)) !== 'append') continue
        expect(sequence).toBe(end)
        state.append(header)
        end += count
      }
    }),
  )
})

it('duplicate detection survives a snapshot round trip', () => {
  const state = stateAfter(0, 1, 2)
  const restored = stateOf(snapshotOf(state))
  for (const sequence of [0, 1, 2]) {
    expect(restored.check(batch(sequence))).toEqual(state.check(batch(sequence)))
    expect(restored.check(batch(sequence))).toMatchObject({ kind: 'duplicate' })
  }
  expect(restored.check(batch(3))).toMatchObject({ kind: 'append' })
})

it('latest() lists the highest ids, and the open transactions among the others', () => {
  const state = new ProducerState()
  for (const producerId of [5n, 1n, 2n, 3n, 4n, 1n << 62n])
    state.append({ ...batch(0), producerId, attributes: producerId === 2n ? transactional : 0 })
  expect(runSteps(state.latest(2)).map(({ producerId }) => producerId)).toEqual([2n, 4n, 5n])
})

/** The entry after a batch, or after a marker if it has a coordinator epoch. */
function modelEntry(
  previous: ProducerEntry | undefined,
  header: BatchHeader,
  coordinatorEpoch?: number,
): ProducerEntry {
  const { producerId, producerEpoch, baseSequence, baseOffset, lastOffset, maxTimestamp } = header
  const epoch = Math.max(previous?.epoch ?? 0, producerEpoch)
  const batches = epoch === previous?.epoch ? previous.batches : []
  const entry = { producerId, epoch, batches, lastTimestamp: maxTimestamp }
  if (coordinatorEpoch !== undefined)
    return { ...entry, coordinatorEpoch, transactionFirstOffset: undefined }
  const lastSequence = (baseSequence + header.lastOffsetDelta) % 2 ** 31
  const added = { baseSequence, lastSequence, baseOffset, lastOffset, timestamp: maxTimestamp }
  const opened = header.attributes === transactional ? baseOffset : undefined
  return {
    ...entry,
    batches: [...batches, added].slice(-5),
    coordinatorEpoch: previous?.coordinatorEpoch ?? -1,
    transactionFirstOffset: previous?.transactionFirstOffset ?? opened,
  }
}

/** Kafka's snapshot format has one timestamp for the entry and its last batch. */
function asStored(entry: ProducerEntry): ProducerEntry {
  const last = entry.batches
    .slice(-1)
    .map((batch) => ({ ...batch, timestamp: entry.lastTimestamp }))
  return { ...entry, batches: [...entry.batches.slice(0, -1), ...last] }
}

it('matches a Map of entries through appends, markers, expiry and restarts', async () => {
  const operation = fc.record({
    kind: fc.constantFrom('batch', 'batch', 'batch', 'transaction', 'marker', 'expire', 'restart'),
    firstId: fc.nat(60),
    producerCount: fc.constantFrom(1, 80),
    producerEpoch: fc.constantFrom(0, 0, 0, 1, 2),
    baseSequence: fc.oneof(fc.nat(1_000), fc.constant(0x7fffffff)),
    lastOffsetDelta: fc.nat(2),
  })
  const template = batch(0)
  const property = fc.property(fc.array(operation, { maxLength: 40, size: 'max' }), (list) => {
    const state = new ProducerState()
    const model = new Map<bigint, ProducerEntry>()
    let reported = 0
    state.onResize = (delta) => {
      reported += delta
    }
    let endOffset = 0n
    for (const [time, { kind, firstId, producerCount, ...fields }] of list.entries()) {
      const nowMs = BigInt(time)
      if (kind === 'restart') {
        runSteps(state.restore(stateOf(snapshotOf(state)).entries()))
        for (const entry of model.values()) model.set(entry.producerId, asStored(entry))
      } else if (kind === 'expire') {
        runSteps(state.expire(nowMs, 3n))
        for (const { producerId, lastTimestamp, transactionFirstOffset } of model.values())
          if (nowMs - lastTimestamp > 3n && transactionFirstOffset === undefined)
            model.delete(producerId)
      } else {
        for (let producerId = BigInt(firstId); producerId < firstId + producerCount; producerId++) {
          const lastOffset = endOffset + BigInt(fields.lastOffsetDelta)
          const attributes = kind === 'batch' ? 0 : transactional
          const offsets = { baseOffset: endOffset, lastOffset, maxTimestamp: nowMs }
          const header = { ...template, ...fields, ...offsets, producerId, attributes }
          const coordinatorEpoch = kind === 'marker' ? time : undefined
          if (coordinatorEpoch === undefined) state.append(header)
          else state.appendMarker(header, { isCommit: true, coordinatorEpoch })
          model.set(producerId, modelEntry(model.get(producerId), header, coordinatorEpoch))
          endOffset = lastOffset + 1n
        }
      }
      expect(reported).toBe(model.size)
    }
    const expected = [...model.values()].sort((a, b) => Number(a.producerId - b.producerId))
    expect(Array.from(state.entries(), plainEntry)).toEqual(expected)
    const open = expected.flatMap(({ transactionFirstOffset }) => transactionFirstOffset ?? [])
    expect(state.unstable.openEntries.map((entry) => entry.transactionFirstOffset)).toEqual(
      open.sort((a, b) => Number(a - b)),
    )
  })
  await fc.assert(property, { numRuns: 50 })
})
