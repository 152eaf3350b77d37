/**
 * Members join, leave, stall, crash and lose responses in random order. Invariants: no partition
 * has two consumers, and every rebalance converges.
 */
import { assert } from '@naru/base'
import { isError } from '@naru/model'
import * as fc from 'fast-check'
import { expect, it, vi } from 'vitest'
import { Consumer, formatPartitions } from '../testing/consumer.ts'
import { CoordinatorHarness } from '../testing/coordinator-harness.ts'
import type { ConsumerGroupView } from './consumer-view.ts'
import { countPartitions, noPartitions, type Partitions, union } from './partitions.ts'
import { PendingTarget } from './pending-target.ts'

const topicNames = ['orders', 'payments'] as const

/** A client that keeps consuming revoked partitions until `revoke` is called. */
class SlowConsumer extends Consumer {
  consuming: Partitions = noPartitions
  isRunning = true
  #lostResponse = false

  poll({ isLost = false } = {}): void {
    const request = this.#lostResponse ? this.fullRequest : {}
    const before = { epoch: this.epoch, owned: this.owned }
    const response = this.heartbeat(this.epoch === 0 ? {} : { ...request, owned: this.consuming })
    this.#lostResponse = isLost
    if (response === 'FENCED_MEMBER_EPOCH' || response === 'UNKNOWN_MEMBER_ID') {
      this.epoch = 0
      this.owned = noPartitions
      this.consuming = noPartitions
    } else if (isLost) {
      Object.assign(this, before)
    } else {
      this.consuming = union(this.consuming, this.owned)
    }
  }

  revoke(): void {
    this.consuming = this.owned
  }

  stop(): void {
    this.isRunning = false
    this.consuming = noPartitions
  }
}

class Simulation {
  readonly harness = new CoordinatorHarness()
  readonly #clients: SlowConsumer[] = []
  readonly #epochs = new Map<string, number>()
  #count = 0

  constructor() {
    for (const name of topicNames) this.harness.setTopic(name, 5)
  }

  start(instanceId: string | null, names: readonly string[]): void {
    const owner = this.#clients.find(
      (consumer) => consumer.isRunning && instanceId !== null && consumer.instanceId === instanceId,
    )
    if (owner !== undefined) return
    const joinFields = { instanceId, topicNames: names }
    this.#clients.push(new SlowConsumer(this.harness, `m${++this.#count}`, joinFields))
  }

  withClient(index: number, action: (client: SlowConsumer) => void): void {
    const running = this.#clients.filter(({ isRunning }) => isRunning)
    const client = running[index % running.length]
    if (client !== undefined) action(client)
  }

  check(): void {
    const { epoch, members } = this.view
    this.#assertMonotonic('group', epoch)
    const consumed = new Map<string, string>()
    for (const { memberId, memberEpoch } of members) {
      if (memberEpoch > 0) this.#assertMonotonic(memberId, memberEpoch)
      const client = this.#clients.find((consumer) => consumer.memberId === memberId)
      for (const [topicId, partitions] of client?.consuming ?? noPartitions) {
        for (const partition of partitions) {
          const key = `${topicId}-${partition}`
          const other = consumed.get(key)
          assert(
            other === undefined,
            `Partition ${key} is consumed by both ${memberId} and ${other}`,
          )
          consumed.set(key, memberId)
        }
      }
    }
  }

  /** Stops injecting faults and checks that the group converges to a complete assignment. */
  heal(): void {
    for (let round = 0; round < 16; round++) {
      this.harness.advance(5_000)
      for (const client of this.#clients.filter(({ isRunning }) => isRunning)) {
        client.poll()
        client.revoke()
        this.check()
      }
    }
    const running = this.#clients.filter(({ isRunning }) => isRunning)
    const { state, members } = this.view
    expect(state).toBe(running.length === 0 ? 'Empty' : 'Stable')
    expect(members.map(({ memberId }) => memberId).sort()).toEqual(
      running.map(({ memberId }) => memberId).sort(),
    )
    for (const { memberId, target } of members) {
      const client = running.find((consumer) => consumer.memberId === memberId)
      expect(formatPartitions(client?.consuming ?? noPartitions)).toBe(formatPartitions(target))
    }
    const consumed = members.reduce((sum, { target }) => sum + countPartitions(target), 0)
    const names = new Set(members.flatMap(({ subscription }) => subscription.topicNames))
    const all = [...names].map((name) => this.harness.topics.get(name)?.partitions.length ?? 0)
    expect(consumed).toBe(all.reduce((sum, count) => sum + count, 0))
  }

  get view(): ConsumerGroupView {
    const view = this.harness.consumerGroup
    const emptyGroup = { groupId: 'g', state: 'Empty', epoch: 0, targetEpoch: 0 } as const
    if (view === undefined || isError(view)) return { ...emptyGroup, assignor: '', members: [] }
    return view
  }

  #assertMonotonic(name: string, epoch: number): void {
    assert(epoch >= (this.#epochs.get(name) ?? 0), `Epoch of ${name} regressed to ${epoch}`)
    this.#epochs.set(name, epoch)
  }
}

/** Normalizes a view for comparison across failover, which does not preserve order. */
function normalize({ members, ...group }: ConsumerGroupView): unknown {
  const texts = members.map(({ assigned, target, ...member }) => {
    return { ...member, assigned: formatPartitions(assigned), target: formatPartitions(target) }
  })
  return { ...group, members: texts.sort((a, b) => (a.memberId < b.memberId ? -1 : 1)) }
}

type Step = (simulation: Simulation) => void

const index = fc.nat(7)
const someTopics = fc.subarray([...topicNames])

const steps: fc.Arbitrary<Step> = fc.oneof(
  {
    arbitrary: index.map(
      (i): Step =>
        (simulation) =>
          simulation.withClient(i, (consumer) => consumer.poll()),
    ),
    weight: 10,
  },
  {
    arbitrary: index.map(
      (i): Step =>
        (simulation) =>
          simulation.withClient(i, (consumer) => consumer.revoke()),
    ),
    weight: 6,
  },
  {
    arbitrary: fc.tuple(fc.constantFrom(null, null, 'one', 'two'), someTopics).map(
      ([instance, names]): Step =>
        (simulation) =>
          simulation.start(instance, names),
    ),
    weight: 4,
  },
  index.map(
    (i): Step =>
      (simulation) =>
        simulation.withClient(i, (consumer) => consumer.poll({ isLost: true })),
  ),
  index.map(
    (i): Step =>
      (simulation) =>
        simulation.withClient(i, (consumer) => consumer.stop()),
  ),
  fc.tuple(index, fc.constantFrom(-1, -2)).map(
    ([i, epoch]): Step =>
      (simulation) =>
        simulation.withClient(i, (consumer) => {
          consumer.stop()
          consumer.leave(consumer.instanceId === null ? -1 : epoch)
        }),
  ),
  fc.tuple(index, someTopics).map(
    ([i, names]): Step =>
      (simulation) =>
        simulation.withClient(i, (consumer) => consumer.subscribe(names)),
  ),
  fc.tuple(fc.constantFrom(...topicNames), fc.nat(8)).map(
    ([name, partitions]): Step =>
      (simulation) =>
        simulation.harness.setTopic(name, partitions),
  ),
  fc.constantFrom(300, 1_000, 20_000).map(
    (ms): Step =>
      (simulation) =>
        simulation.harness.advance(ms),
  ),
  fc.constant<Step>((simulation) => {
    const before = normalize(simulation.view)
    simulation.harness.failOver()
    expect(normalize(simulation.view)).toEqual(before)
  }),
)

it('no partition has two consumers, and every rebalance converges', () => simulate())

it('the same holds if the group changes while its assignment is computed', async () => {
  using _ = vi.spyOn(PendingTarget.prototype, 'visitsPerStep', 'get').mockReturnValue(8)
  await simulate()
})

async function simulate(): Promise<void> {
  await fc.assert(
    fc.property(fc.array(steps, { minLength: 20, maxLength: 80 }), (all) => {
      const simulation = new Simulation()
      for (const step of all) {
        step(simulation)
        simulation.check()
      }
      simulation.heal()
      const before = normalize(simulation.view)
      simulation.harness.compact()
      simulation.harness.failOver()
      expect(normalize(simulation.view)).toEqual(before)
    }),
    { numRuns: 200 },
  )
}
