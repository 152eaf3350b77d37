import { kafkaErrors } from '@naru/model'
import { beforeEach, describe, expect, it } from 'vitest'
import { Harness, settings, timeoutMs } from './testing/harness.ts'
import { maxProducerEpoch, noProducer } from './transaction.ts'

const epoch = (producerEpoch: number, producerId = 100n) => ({ producerId, producerEpoch })
let coordinator: Harness

beforeEach(() => {
  coordinator = new Harness()
})

function begin(producerEpoch = 0) {
  const producer = coordinator.initAt(producerEpoch)
  coordinator.add(producer)
  return producer
}

describe.each([0, 2])('transaction version %i', (version) => {
  const next = epoch(version === 2 ? 1 : 0)

  it('writes markers to all added partitions, then completes', () => {
    const producer = begin()
    coordinator.add(producer, [0, 3], version)
    expect(coordinator.end(producer, 'commit', version).producer).toEqual(next)
    const partitions = new Map([['orders', new Set([0, 3])]])
    expect(coordinator.markers).toMatchObject([{ ...next, state: 'PrepareCommit', partitions }])
    coordinator.finishMarkers()
    expect(coordinator.stored).toMatchObject({ state: 'CompleteCommit', partitions: new Map() })
  })

  it('accepts a retried commit and rejects an abort, before and after a failover', () => {
    const producer = begin()
    coordinator.end(producer, 'commit', version)
    for (const step of ['failOver', 'finishMarkers', 'failOver'] as const) {
      coordinator[step]()
      const { length } = coordinator.log
      expect(coordinator.end(producer, 'commit', version).producer).toEqual(next)
      expect(coordinator.end(producer, 'abort', version).outcome).toBe('INVALID_TXN_STATE')
      expect(coordinator.log).toHaveLength(length)
    }
  })

  it('queues the next transaction behind the markers, for a limited time', () => {
    coordinator.end(begin(), 'commit', version)
    const expired = coordinator.add(next, [1], version)
    coordinator.advance(1_000)
    expect(expired.outcome).toBe('CONCURRENT_TRANSACTIONS')
    const queued = coordinator.add(next, [2], version)
    expect(queued.outcome).toBe('pending')
    coordinator.finishMarkers()
    expect(queued.outcome).toBe('ok')
    expect(coordinator.verify(next, [0, 1, 2])).toEqual([false, false, true])
  })

  it('a new instance aborts the transaction of the old one and fences it', () => {
    const zombie = begin()
    const successor = coordinator.init()
    expect(successor.outcome).toBe('pending')
    expect(coordinator.markers).toMatchObject([{ ...epoch(1), state: 'PrepareAbort' }])
    coordinator.finishMarkers()
    expect(successor.producer).toEqual(epoch(2))
    coordinator.add(successor.producer)
    const { length } = coordinator.log
    for (const { outcome } of [
      coordinator.add(zombie, [1], version),
      coordinator.end(zombie, 'commit', version),
      coordinator.end(zombie, 'abort', version),
      coordinator.init(zombie),
    ]) {
      expect(outcome).toBe('PRODUCER_FENCED')
    }
    expect(coordinator.log).toHaveLength(length)
  })

  it('a replaced instance cannot resume while its successor waits or retries', () => {
    const zombie = begin()
    coordinator.init()
    for (const step of ['commit', 'failOver', 'finishMarkers'] as const) {
      coordinator[step]()
      expect(coordinator.end(zombie, 'abort', version).outcome).toBe('PRODUCER_FENCED')
      expect(coordinator.init(zombie).outcome).toBe('PRODUCER_FENCED')
    }
  })

  it('cannot commit without a transaction', () => {
    expect(coordinator.end(epoch(0), 'commit', version).outcome).toBe('INVALID_PRODUCER_ID_MAPPING')
    const { producer } = coordinator.init()
    expect(coordinator.end(producer, 'commit', version).outcome).toBe('INVALID_TXN_STATE')
  })
})

it('a delayed EndTxn cannot end the next transaction in version 2', () => {
  const first = begin()
  coordinator.add(coordinator.end(first, 'commit', 2).producer, [0], 2)
  coordinator.finishMarkers()
  expect(coordinator.end(first, 'commit', 2).outcome).toBe('PRODUCER_FENCED')
  expect(coordinator.stored?.state).toBe('Ongoing')
})

it('a late write fails verification as soon as the outcome is decided', () => {
  const producer = begin()
  expect(coordinator.verify(producer, [0])).toEqual([true])
  coordinator.end(producer, 'abort')
  expect(coordinator.verify(producer, [0])).toEqual([false])
})

it('writes markers once, and only after the decision is known to be committed', () => {
  const producer = begin()
  coordinator.autoCommit = false
  coordinator.end(producer, 'commit')
  coordinator.commit(kafkaErrors.COORDINATOR_NOT_AVAILABLE)
  coordinator.advance(1_000)
  coordinator.advance(1_000)
  expect(coordinator.markers).toEqual([])
  coordinator.commit()
  expect(coordinator.markers).toHaveLength(1)
})

it('a retried epoch bump returns the same epoch after a failover (KIP-360)', () => {
  const { producer } = coordinator.init()
  expect(coordinator.init(producer).producer).toEqual(epoch(1))
  coordinator.failOver()
  expect(coordinator.init(producer).producer).toEqual(epoch(1))
})

it.each([0, -1, settings.maxTimeoutMs + 1])('rejects a timeout of %i ms', (timeoutMs) => {
  expect(coordinator.init(noProducer, { timeoutMs }).outcome).toBe('INVALID_TRANSACTION_TIMEOUT')
})

it('aborts at the timeout, counted from the first partition and across a failover', () => {
  const producer = begin()
  coordinator.advance(timeoutMs - 100)
  coordinator.add(producer, [1])
  coordinator.failOver()
  expect(coordinator.markers).toEqual([])
  coordinator.advance(100)
  expect(coordinator.markers).toMatchObject([{ ...epoch(1), state: 'PrepareAbort' }])
  expect(coordinator.end(producer, 'commit').outcome).toBe('PRODUCER_FENCED')
  expect(coordinator.init(producer).producer).toEqual(epoch(1))
})

it('expires an id only after its transaction is complete', () => {
  const producer = begin()
  coordinator.advance(settings.idExpirationMs)
  coordinator.advance(settings.idExpirationMs)
  expect(coordinator.stored?.state).toBe('PrepareAbort')
  coordinator.finishMarkers()
  coordinator.advance(settings.idExpirationMs)
  expect(coordinator.stored).toBeNull()
  expect(coordinator.add(producer).outcome).toBe('INVALID_PRODUCER_ID_MAPPING')
  expect(coordinator.init(producer).producer).toEqual(epoch(0, 101n))
})

describe('exhausted epochs move to a new producer id', () => {
  const rotated = epoch(0, 101n)

  it('in a commit, whose markers carry the old id', () => {
    const producer = begin(maxProducerEpoch)
    expect(coordinator.end(producer, 'commit', 2).producer).toEqual(rotated)
    coordinator.failOver()
    expect(coordinator.markers).toMatchObject([epoch(maxProducerEpoch + 1)])
    coordinator.finishMarkers()
    expect(coordinator.end(producer, 'commit', 2).producer).toEqual(rotated)
    expect(coordinator.add(rotated).outcome).toBe('ok')
  })

  it('when fencing', () => {
    const zombie = begin(maxProducerEpoch)
    const successor = coordinator.init()
    coordinator.finishMarkers()
    expect(successor.producer).toEqual(rotated)
    expect(coordinator.init(zombie).outcome).toBe('PRODUCER_FENCED')
  })

  it('after a timeout', () => {
    const producer = begin(maxProducerEpoch)
    coordinator.advance(timeoutMs)
    coordinator.finishMarkers()
    expect(coordinator.add(epoch(maxProducerEpoch + 1)).outcome).toBe('PRODUCER_FENCED')
    expect(coordinator.end(producer, 'abort', 2).producer).toEqual(rotated)
  })
})

it('a flood of ids is rejected until they expire, and existing producers continue', () => {
  const { producer } = coordinator.init()
  const many = Array.from({ length: 100 }, (_, index) => index)
  const create = (index: number) => coordinator.init(noProducer, { transactionalId: `${index}` })
  expect(many.map(create).at(-1)?.outcome).toBe('COORDINATOR_NOT_AVAILABLE')
  expect(coordinator.add(producer, many).outcome).toBe('COORDINATOR_NOT_AVAILABLE')
  expect(coordinator.add(producer).outcome).toBe('ok')
  expect(coordinator.end(producer, 'commit').outcome).toBe('ok')
  coordinator.advance(settings.idExpirationMs)
  expect(create(99).outcome).toBe('ok')
})

describe('after a quorum recovery', () => {
  const firstProducerId = 5_000n

  it.each(['idle', 'ongoing', 'committing'])('never reuses an epoch of an %s producer', (state) => {
    const producer = coordinator.initAt(7)
    if (state !== 'idle') coordinator.add(producer, [0], 2)
    if (state === 'committing') coordinator.end(producer, 'commit', 2)
    coordinator.recoverQuorum(firstProducerId)
    const markers = {
      ongoing: [{ state: 'PrepareAbort', producerEpoch: maxProducerEpoch + 1 }],
      committing: [{ state: 'PrepareCommit', producerEpoch: 8 }],
    }
    expect(coordinator.markers).toMatchObject(markers[state as keyof typeof markers] ?? [])
    coordinator.finishMarkers()

    for (const zombie of [epoch(7), epoch(8), epoch(9)]) {
      expect(coordinator.add(zombie, [0], 2).outcome).toBe('PRODUCER_FENCED')
      expect(coordinator.end(zombie, 'abort', 2).outcome).toBe('PRODUCER_FENCED')
      expect(coordinator.init(zombie).outcome).toBe('PRODUCER_FENCED')
    }
    const { length } = coordinator.log
    coordinator.failOver()
    expect(coordinator.log).toHaveLength(length)
    expect(coordinator.init().producer).toEqual(epoch(0, firstProducerId))
    coordinator.failOver()
    expect(coordinator.init().producer).toEqual(epoch(1, firstProducerId))
  })
})
