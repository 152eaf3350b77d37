// Random requests from current and stale producers, mixed with timeouts and lossy failovers.
import { kafkaErrors } from '@naru/model'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { Harness, type Reply, timeoutMs } from './testing/harness.ts'
import {
  completed,
  isPrepared,
  maxProducerEpoch,
  type ProducerIdAndEpoch,
  type Transaction,
  type TransactionState,
} from './transaction.ts'

const idle = ['Empty', 'Ongoing', 'PrepareAbort'] as const
const successors: Record<TransactionState, readonly TransactionState[]> = {
  Empty: idle,
  Ongoing: ['Ongoing', 'PrepareCommit', 'PrepareAbort'],
  PrepareCommit: ['CompleteCommit'],
  PrepareAbort: ['CompleteAbort'],
  CompleteCommit: idle,
  // The producer id may be replaced after a timeout.
  CompleteAbort: [...idle, 'CompleteAbort'],
}

const step = fc.record({
  action: fc.constantFrom(
    'init',
    'bump',
    'add',
    'add',
    'add',
    'commit',
    'commit',
    'abort',
    'markers',
    'markers',
    'wait',
    'failOver',
  ),
  staleness: fc.constantFrom(0, 0, 0, 1, 2),
  version: fc.constantFrom(0, 2),
  amount: fc.nat(3),
  replication: fc.constantFrom('commits', 'commits', 'commits', 'lags', 'timesOut'),
})
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never

const rank = ({ producerId, producerEpoch }: ProducerIdAndEpoch) =>
  Number(producerId) * 0x8000 + producerEpoch

function run(firstEpoch: number, steps: readonly Step[]) {
  const coordinator = new Harness()
  const first = coordinator.initAt(firstEpoch)
  const requests: (Step & { sender: ProducerIdAndEpoch; reply: Reply })[] = []
  const markers = new Set<Transaction>()
  coordinator.autoCommit = false
  for (const step of steps) {
    const { action, staleness, version, amount, replication } = step
    const issued = requests.map(({ reply }) => reply.producer).filter((p) => p.producerId >= 0n)
    const sender = issued.at(-1 - staleness) ?? first
    const track = (reply: Reply) => requests.push({ ...step, sender, reply })
    if (action === 'init') track(coordinator.init())
    else if (action === 'bump') track(coordinator.init(sender))
    else if (action === 'add') track(coordinator.add(sender, [amount], version))
    else if (action === 'markers') coordinator.finishMarkers()
    else if (action === 'wait') coordinator.advance((amount * timeoutMs) / 2)
    else if (action === 'failOver') coordinator.failOver(amount)
    else track(coordinator.end(sender, action, version))
    if (replication === 'commits') coordinator.commit()
    if (replication === 'timesOut') coordinator.commit(kafkaErrors.COORDINATOR_NOT_AVAILABLE)
    for (const prepared of coordinator.markers) markers.add(prepared)
  }
  coordinator.autoCommit = true
  for (let round = 0; round < 2; round++) {
    coordinator.advance(timeoutMs)
    for (const prepared of coordinator.markers) markers.add(prepared)
    coordinator.finishMarkers()
  }
  const acknowledged = requests.filter(({ reply }) => reply.outcome === 'ok')
  return {
    storedStates: coordinator.storedStates as Transaction[],
    markers: [...markers],
    acknowledged,
  }
}

it('every transaction ends with one durable outcome, in all its partitions', async () => {
  const steps = fc.array(step, { maxLength: 60, size: 'max' })
  const property = fc.property(
    fc.constantFrom(0, maxProducerEpoch - 2),
    steps,
    (firstEpoch, steps) => {
      const { storedStates, markers, acknowledged } = run(firstEpoch, steps)
      storedStates.reduce((before, after) => {
        expect(successors[before.state]).toContain(after.state)
        expect(rank(after)).toBeGreaterThanOrEqual(rank(before))
        if (isPrepared(after)) expect(after.partitions).toEqual(before.partitions)
        return after
      })
      expect(storedStates.at(-1)?.state).toMatch(/Empty|Complete/)
      const decisions = storedStates.filter(isPrepared)
      for (const marker of markers) expect(decisions).toContainEqual(marker)
      for (const decision of decisions) expect(markers).toContainEqual(decision)
      for (const { action, sender, amount, reply } of acknowledged) {
        expect(reply.producer.producerEpoch).toBeLessThanOrEqual(maxProducerEpoch)
        const own = decisions.filter(
          (decision) =>
            rank(decision) - (decision.transactionVersion === 2 ? 1 : 0) === rank(sender),
        )
        if (action === 'add')
          expect(own.some(({ partitions }) => partitions.get('orders')?.has(amount))).toBe(true)
        if (action !== 'commit') continue
        const commits = decisions.filter(({ state }) => state === 'PrepareCommit')
        expect(commits.map(completed).map(rank)).toContain(rank(reply.producer))
      }
      const instances = acknowledged.filter(({ action }) => action === 'init')
      expect(new Set(instances.map(({ reply }) => rank(reply.producer))).size).toBe(
        instances.length,
      )
    },
  )
  await fc.assert(property, { numRuns: 200 })
})
