import { anonymousPrincipal } from '@naru/base'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { Harness, settings, timeoutMs } from './testing/harness.ts'
import { noProducer, type ProducerIdAndEpoch, sizeOf } from './transaction.ts'

const [alice, bob] = ['User:alice', 'User:bob']
const principals = [alice, bob, anonymousPrincipal]
const partitions = (length: number) => Array.from({ length }, (_, index) => index)

it('a flood of transactional ids or partitions leaves room for another user', () => {
  const coordinator = new Harness()
  const init = (transactionalId: string, principal: string) =>
    coordinator.init(noProducer, { transactionalId, principal })
  const { producer } = init('t', alice)
  const outcomes = partitions(10).map((index) => init(`${index}`, alice).outcome)
  expect(outcomes.lastIndexOf('ok')).toBe(2)
  // A partition leader adds partitions without a principal.
  for (const index of partitions(100)) coordinator.add(producer, [index], 2)
  expect(coordinator.sizeBytes(alice)).toBeGreaterThan(settings.maxStateBytes * 0.49)
  expect(coordinator.sizeBytes()).toBeLessThanOrEqual(settings.maxStateBytes / 2)

  const other = { ...init('b', bob).producer, transactionalId: 'b', principal: bob }
  expect(coordinator.add(other).outcome).toBe('ok')
  expect(coordinator.add(producer, [0], 2).outcome).toBe('ok')
  expect(coordinator.end({ ...producer, principal: alice }, 'commit', 2).outcome).toBe('ok')
})

it('a loaded transactional id is unowned until a user changes it', () => {
  const coordinator = new Harness()
  const { producer } = coordinator.init(noProducer, { principal: alice })
  coordinator.failOver()
  coordinator.add(producer, [0], 2)
  expect(coordinator.sizeBytes(alice)).toBe(0)
  coordinator.end({ ...producer, principal: alice }, 'commit', 2)
  expect(coordinator.sizeBytes(alice)).toBe(coordinator.sizeBytes())
})

const step = fc.record({
  action: fc.constantFrom('init', 'add', 'implicitAdd', 'end', 'markers', 'wait', 'failOver'),
  principal: fc.constantFrom(...principals),
  transactionalId: fc.constantFrom('a', 'b', 'c'),
  amount: fc.nat(30),
})

it('the shares add up to the size of the transaction state after any sequence of operations', async () => {
  const property = fc.property(fc.array(step, { maxLength: 40, size: 'max' }), (steps) => {
    const coordinator = new Harness()
    const shares = () => principals.map((principal) => coordinator.sizeBytes(principal))
    let stored = new Map<string, ProducerIdAndEpoch>()
    for (const { action, amount, transactionalId, principal } of steps) {
      const { producerId, producerEpoch } = stored.get(transactionalId) ?? noProducer
      const producer = { transactionalId, producerId, producerEpoch }
      if (action === 'init') coordinator.init(noProducer, { transactionalId, principal })
      else if (action === 'add') coordinator.add({ ...producer, principal }, partitions(amount))
      else if (action === 'implicitAdd') coordinator.add(producer, partitions(amount), 2)
      else if (action === 'end') coordinator.end({ ...producer, principal }, 'abort', 2)
      else if (action === 'markers') coordinator.finishMarkers()
      else if (action === 'wait') coordinator.advance((amount * timeoutMs) / 20)
      else coordinator.failOver()
      const latest = new Map(coordinator.storedStates.map((each) => [each!.transactionalId, each!]))
      const bytes = latest.values().reduce((total, each) => total + sizeOf(each), 0)
      expect(shares().reduce((total, share) => total + share)).toBe(bytes)
      expect(Math.min(...shares())).toBeGreaterThanOrEqual(0)
      expect(coordinator.sizeBytes()).toBe(bytes)
      stored = latest
    }
    for (let round = 0; round < 3; round++) {
      coordinator.finishMarkers()
      coordinator.advance(settings.idExpirationMs)
    }
    expect(shares()).toEqual([0, 0, 0])
  })
  await fc.assert(property)
})
