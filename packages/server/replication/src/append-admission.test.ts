import { SimulatedClock } from '@naru/fakes'
import { isError } from '@naru/model'
import { PartitionBacklog, type Reservation } from '@naru/partition'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { AppendAdmission } from './append-admission.ts'

const maxLagMs = 5_000

/** Leader 1, whose followers 2, 3… acknowledge in order at the given bytes per millisecond. */
class Leader {
  readonly clock = new SimulatedClock()
  readonly admission = new AppendAdmission(this.clock, maxLagMs)
  readonly links: { bytesPerMs: number; idleAtMs: number; maxDelayMs: number }[]

  constructor(...speeds: number[]) {
    this.links = speeds.map((bytesPerMs) => ({ bytesPerMs, idleAtMs: 0, maxDelayMs: 0 }))
  }

  partition({
    topicId = 'bulk',
    followers = [2, 3],
    minIsr = 2,
    catchingUp = [] as number[],
  } = {}) {
    const progress = catchingUp.map((nodeId) => [nodeId, { nodeId }] as const)
    const core = {
      registration: { minIsr },
      maxLagMs,
      followers: new Map(progress),
      isCatchingUp: () => true,
    }
    const backlog = new PartitionBacklog(core as never, topicId, this.admission.links)
    backlog.setFollowers(followers, this.clock.monotonic())
    return { followers, backlog }
  }

  /** Starts a producer that writes to a new partition as fast as it is admitted. */
  produce(bytes: number, options?: Parameters<Leader['partition']>[0]): { bytes: number } {
    const { followers, backlog } = this.partition(options)
    const total = { bytes: 0 }
    void (async () => {
      for (let offset = 1n; ; offset++) {
        const reservation = await this.admission.admit(backlog, bytes, 60_000)
        if (isError(reservation)) return
        reservation.settle(offset)
        total.bytes += bytes
        for (const nodeId of followers)
          this.#send(nodeId, bytes, (nowMs) => backlog.onAcknowledgement(nodeId, offset, nowMs))
      }
    })()
    return total
  }

  run(ms: number): Promise<void> {
    return this.clock.drive(this.clock.sleep(ms))
  }

  /** Like `run`, while follower 3 copies old records. */
  async copy(bytesPerMs: number, ms: number): Promise<void> {
    for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += 50) {
      await this.run(50)
      if (bytesPerMs > 0) this.admission.links.onCopied(3, 50 * bytesPerMs, this.clock.monotonic())
    }
  }

  #send(nodeId: number, bytes: number, acknowledge: (nowMs: number) => void): void {
    const link = this.links[nodeId - 2]!
    if (link.bytesPerMs === 0) return
    const nowMs = this.clock.monotonic()
    link.idleAtMs = Math.max(link.idleAtMs, nowMs) + bytes / link.bytesPerMs
    link.maxDelayMs = Math.max(link.maxDelayMs, link.idleAtMs - nowMs)
    this.clock.setTimer(link.idleAtMs - nowMs + 2, () => acknowledge(this.clock.monotonic()))
  }
}

it('measures the time during which any batch waits', async () => {
  const leader = new Leader(2_000, 2_000)
  await leader.run(5_000)
  expect(leader.admission.pacedMs).toBe(0)
  leader.produce(16_000)
  leader.produce(16_000)
  await leader.run(3_000)
  expect(leader.admission.pacedMs).toBeGreaterThan(2_900)
  expect(leader.admission.pacedMs).toBeLessThanOrEqual(3_000)
})

it.each([
  [1, 1],
  [500, 1],
  [500, 500],
])(
  'keeps a link busy and its backlog short, with %i partitions of %i topics',
  async (count, topics) => {
    const leader = new Leader(2_000, 2_000)
    const producers = Array.from({ length: count }, (_, index) =>
      leader.produce(16_000, { topicId: `${index % topics}` }),
    )
    await leader.run(10_000)
    expect(producers.reduce((sum, { bytes }) => sum + bytes, 0)).toBeGreaterThan(19e6)
    expect(producers.every(({ bytes }) => bytes > 0)).toBe(true)
    expect(leader.links[0]!.maxDelayMs).toBeLessThan(1_500)
  },
)

it('admits a quiet topic at once beside a bulk load', async () => {
  const leader = new Leader(2_000, 2_000)
  for (let count = 0; count < 48; count++) leader.produce(1e6)
  await leader.run(3_000)
  const { backlog } = leader.partition({ topicId: 'quiet' })
  expect(leader.admission.admit(backlog, 16_000, 1_000)).not.toBeInstanceOf(Promise)
})

it('admits a batch above the share of its topic before the waiting batches of a bulk load', async () => {
  const leader = new Leader(600, 600)
  for (let count = 0; count < 24; count++) leader.produce(500_000)
  await leader.run(3_000)
  const quiet = leader.produce(300_000, { topicId: 'quiet' })
  await leader.run(2_000)
  expect(quiet.bytes).toBeGreaterThan(0)
})

it('admits equal bytes of two topics, whatever their producers and batch sizes', async () => {
  const leader = new Leader(1_000, 1_000)
  for (let count = 0; count < 24; count++) leader.produce(400_000)
  const single = leader.produce(2e6, { topicId: 'single' })
  await leader.run(100_000)
  expect(single.bytes / 100e6).toBeCloseTo(0.5, 1)
})

it.each([
  ['is 4 times slower', { speed: 2_500, minIsr: 2, expected: 2_500 }],
  ['is 20 times slower', { speed: 500, minIsr: 2, expected: 10_000 }],
  ['is stuck', { speed: 0, minIsr: 2, expected: 10_000 }],
  ['is 20 times slower, but needed', { speed: 500, minIsr: 3, expected: 500 }],
])('sets the pace of producers if a follower %s: %j', async (_, { speed, minIsr, expected }) => {
  const leader = new Leader(10_000, speed)
  const producer = leader.produce(100_000, { minIsr })
  await leader.run(20_000)
  expect(Math.abs(producer.bytes / 20_000 / expected - 1)).toBeLessThan(0.15)
})

describe('while a follower catches up', () => {
  const behind = { followers: [2], catchingUp: [3] }

  it.each([
    ['as fast as its peer', { speed: 6_000, expected: 4_000 }],
    ['3 times slower', { speed: 2_000, expected: 1_333 }],
    ['10 times slower', { speed: 600, expected: 6_000 }],
    ['stuck', { speed: 0, expected: 6_000 }],
  ])('sets the pace of producers if it is %s: %j', async (_, { speed, expected }) => {
    const leader = new Leader(6_000)
    const producer = leader.produce(100_000, behind)
    await leader.copy(speed, 20_000)
    expect(leader.admission.awaitedCatchUps).toEqual(expected < 6_000 ? [3] : [])
    expect(Math.abs(producer.bytes / 20_000 / expected - 1)).toBeLessThan(0.15)
  })

  it('does not make producers wait for what they wrote while it was too slow', async () => {
    const leader = new Leader(6_000)
    const producer = leader.produce(100_000, behind)
    await leader.copy(100, 20_000)
    producer.bytes = 0
    await leader.copy(6_000, 5_000)
    expect(producer.bytes / 5_000).toBeGreaterThan(3_000)
  })

  it('admits a quiet topic by the next copied frame', async () => {
    const leader = new Leader(6_000)
    leader.produce(1e6, behind)
    const { backlog } = leader.partition({ ...behind, topicId: 'quiet' })
    for (let count = 0; count < 100; count++) {
      const admitted = Promise.resolve(leader.admission.admit(backlog, 16_000, 1_000))
      await leader.copy(3_000, 50)
      await leader.run(1)
      const reservation = (await Promise.race([admitted, undefined])) as Reservation
      expect(reservation).toHaveProperty('settle')
      reservation.settle(undefined)
    }
  })

  it('does not slow down a partition without an in-sync follower', async () => {
    const leader = new Leader()
    const { backlog } = leader.partition({ followers: [], catchingUp: [3], minIsr: 1 })
    for (let count = 0; count < 100; count++) {
      await leader.copy(400, 100)
      expect(leader.admission.admit(backlog, 200_000, 1_000)).not.toBeInstanceOf(Promise)
    }
  })

  it('leaves the rest of the bandwidth to the partitions that are in sync', async () => {
    const leader = new Leader(6_000)
    leader.produce(1e6, behind)
    const other = leader.produce(2e6, { topicId: 'other', followers: [2] })
    await leader.copy(1_500, 20_000)
    expect(other.bytes / 20_000).toBeGreaterThan(4_000)
  })
})

it('remembers the speed of a link while it is idle or carries only small batches', () => {
  const link = new Leader().admission.links.to(2)
  link.charge('bulk', 1e6, 0)
  link.onAcknowledged('bulk', 1e6, 100)
  const speed = link.speed(100)
  for (let nowMs = 10_000; nowMs < 20_000; nowMs += 5) {
    link.charge('quiet', 100, nowMs)
    link.onAcknowledged('quiet', 100, nowMs + 5)
  }
  expect(link.speed(20_000)).toBe(speed)
})

it('does not slow a partition down for a link that it does not use', async () => {
  const leader = new Leader(10_000, 2_000)
  leader.produce(100_000)
  const other = leader.produce(100_000, { followers: [2] })
  await leader.run(10_000)
  expect(other.bytes / 10_000).toBeGreaterThan(6_000)
})

it('leaves no charge behind, in any order of appends, rejections and ISR changes', async () => {
  const events = fc.constantFrom('reserve', 'append', 'reject', 'ack', 'shrink', 'expand', 'close')
  await fc.assert(
    fc.property(fc.array(events, { size: 'medium' }), (history) => {
      const leader = new Leader()
      const { backlog } = leader.partition()
      const reservations: Reservation[] = []
      let offset = 0n
      const actions = {
        reserve: () => reservations.push(backlog.reserve(100, 0)),
        append: () => reservations.shift()?.settle(++offset),
        reject: () => reservations.pop()?.settle(undefined),
        ack: () => backlog.onAcknowledgement(3, offset, 0),
        shrink: () => backlog.setFollowers([2], 0),
        expand: () => backlog.setFollowers([2, 3], 0),
        close: () => backlog.close(0),
      }
      for (const event of history) actions[event]()
      while (reservations.length > 0) actions.append()
      actions.ack()
      expect(leader.admission.links.to(3).isStalled(1_000)).toBe(false)
    }),
  )
})
