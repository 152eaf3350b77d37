// `ClockVotes` and `CheckedClock` together, against the true time.
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { CheckedClock } from './checked-clock.ts'
import { ClockVotes } from './clock-votes.ts'

const [minuteMs, dayMs] = [60_000, 86_400_000]
const toleranceMs = 5 * minuteMs
const heartbeatMs = 200
const lifetimeMs = 2_000

interface Broker {
  readonly nodeId: number
  skewMs: number
  time: CheckedClock
  isFenced: boolean
  isSilent: boolean
  sendsTime: boolean
}

/** Every process has a monotonic clock with an origin of its own. */
class Cluster {
  readonly brokers: Broker[]
  elapsedMs = 0
  sleptMs = 0
  #votes = this.#newVotes()

  constructor(...skewsMs: number[]) {
    this.brokers = skewsMs.map((skewMs, index) => {
      const flags = { isFenced: false, isSilent: false, sendsTime: true }
      const broker = { nodeId: index + 1, skewMs, ...flags } as Broker
      this.restart(broker)
      return broker
    })
  }

  get nowMs(): number {
    return 1_800_000_000_000 + this.elapsedMs + this.sleptMs
  }

  broker(nodeId: number): Broker {
    return this.brokers[nodeId - 1] as Broker
  }

  restart(broker: Broker): void {
    const originMs = this.elapsedMs - broker.nodeId * dayMs
    const now = () => this.nowMs + broker.skewMs
    broker.time = new CheckedClock({ now, monotonic: () => this.elapsedMs - originMs })
  }

  stop(nodeId: number): void {
    Object.assign(this.broker(nodeId), { isSilent: true, isFenced: true })
  }

  failOver(): void {
    this.#votes = this.#newVotes()
  }

  /** The response is under way for `delayMs`. */
  heartbeat({ nodeId, time, sendsTime }: Broker, delayMs = 0): void {
    const sentMs = time.own.monotonic()
    this.#votes.onHeartbeat(nodeId, sendsTime ? time.own.now() : undefined, this.elapsedMs)
    const registered = new Map(this.brokers.map((broker) => [broker.nodeId, broker]))
    const comparison = this.#votes.compare(registered, this.elapsedMs)
    this.elapsedMs += delayMs
    time.onComparison(comparison, sentMs)
  }

  run(durationMs = 3_000, check = () => {}): this {
    for (let ms = 0; ms < durationMs; ms += heartbeatMs) {
      this.elapsedMs += heartbeatMs
      for (const broker of this.brokers) {
        if (!broker.isSilent) this.heartbeat(broker)
        check()
      }
    }
    return this
  }

  #newVotes(): ClockVotes {
    return new ClockVotes({ nowMs: this.elapsedMs, lifetimeMs })
  }
}

const rightSkew = fc.integer({ min: -2 * minuteMs, max: 2 * minuteMs })
const wrongSkew = fc
  .tuple(fc.constantFrom(-1, 1), fc.constantFrom(8 * minuteMs, 8 * dayMs, 9_000 * dayMs))
  .map(([sign, ms]) => sign * ms)
const rightMajority = fc.integer({ min: 1, max: 3 }).chain((count) =>
  fc.record({
    wrong: fc.array(wrongSkew, { minLength: count, maxLength: count }),
    right: fc.array(rightSkew, { minLength: count + 1, maxLength: count + 2 }),
  }),
)

describe('with a majority of right clocks', () => {
  it('no order of heartbeats, jumps, restarts and failovers moves the expiry time ahead', async () => {
    const event = fc.record({
      kind: fc.constantFrom('beat', 'beat', 'beat', 'jump', 'restart', 'fence', 'fail over'),
      index: fc.nat(),
      skewMs: fc.oneof(wrongSkew, rightSkew),
      afterMs: fc.constantFrom(0, 200, 3_000),
    })
    const events = fc.array(event, { maxLength: 80, size: 'max' })
    await fc.assert(
      fc.property(rightMajority, events, ({ wrong, right }, events) => {
        const cluster = new Cluster(...wrong, ...right)
        for (const { kind, index, skewMs, afterMs } of events) {
          cluster.elapsedMs += afterMs
          const broker = cluster.broker(1 + (index % cluster.brokers.length))
          if (kind === 'beat') cluster.heartbeat(broker)
          else if (kind === 'jump') cluster.broker(1 + (index % wrong.length)).skewMs = skewMs
          else if (kind === 'restart') cluster.restart(broker)
          else if (kind === 'fence') broker.isFenced = !broker.isFenced
          else cluster.failOver()
          for (const { time } of cluster.brokers)
            expect(time.expiryTimeMs()).toBeLessThanOrEqual(
              cluster.nowMs + Math.max(...right) + toleranceMs,
            )
        }
      }),
    )
  })

  it('exactly the wrong ones are outvoted, and tell a right time where they must', async () => {
    await fc.assert(
      fc.property(rightMajority, ({ wrong, right }) => {
        fc.pre(wrong.every((ms) => right.every((other) => Math.abs(ms - other) > toleranceMs)))
        const { brokers, nowMs } = new Cluster(...wrong, ...right).run()
        for (const { nodeId, time, skewMs } of brokers) {
          const isWrong = nodeId <= wrong.length
          expect(time.isOutvoted).toBe(isWrong)
          expect(time.dispute?.clocks).toHaveLength(wrong.length)
          expect(time.recordTimeMs()).toBe(isWrong ? undefined : nowMs + skewMs)
          expect(Number.isFinite(time.expiryTimeMs())).toBe(!isWrong)
          expect(time.expiryTimeMs()).toBeLessThanOrEqual(nowMs + skewMs)
          expect(right).toContain(time.agreedTimeMs() - nowMs)
          expect(time.appendTimeMs()).toBe(time.agreedTimeMs())
          expect(Object.values(time.plausibleTimes())).toContain(time.agreedTimeMs())
        }
      }),
    )
  })

  it('a jump is noticed before the next heartbeat, and so is its end', () => {
    const cluster = new Cluster(0, 0, 0).run()
    const broker = cluster.broker(1)
    const { time } = broker
    for (const skewMs of [8 * dayMs, -8 * dayMs]) {
      broker.skewMs = skewMs
      expect([time.recordTimeMs(), time.appendTimeMs()]).toEqual([undefined, undefined])
      expect([time.expiryTimeMs(), time.agreedTimeMs()]).toEqual([-Infinity, cluster.nowMs])
    }
    broker.skewMs = 0
    expect([time.recordTimeMs(), time.expiryTimeMs()]).toEqual([cluster.nowMs, cluster.nowMs])
  })

  it('ages count by the majority if a tolerated clock is ahead', () => {
    const cluster = new Cluster(4 * minuteMs, 0, 0).run()
    expect(cluster.broker(1).time.expiryTimeMs()).toBe(cluster.nowMs)
  })

  it('verdicts outlast a failover, and the restart of a right broker', () => {
    const cluster = new Cluster(-8 * dayMs, 0, 0).run()
    const check = () => {
      expect(cluster.broker(1).time.agreedTimeMs()).toBe(cluster.nowMs)
      expect(cluster.broker(1).time.expiryTimeMs()).toBe(-Infinity)
      expect(cluster.broker(2).time.expiryTimeMs()).toBe(cluster.nowMs)
    }
    cluster.failOver()
    cluster.run(1_000, check).stop(3)
    cluster.run(10_000, check)
  })

  it('a response that has waited in a socket is ignored', () => {
    const cluster = new Cluster(0, 0, 0).run()
    cluster.heartbeat(cluster.broker(1), 10 * minuteMs)
    expect(cluster.broker(1).time.recordTimeMs()).toBe(cluster.nowMs)
  })
})

it('clocks that jump together raise no dispute, and date no record with the old time', async () => {
  await fc.assert(
    fc.property(fc.array(rightSkew, { minLength: 1, maxLength: 5 }), wrongSkew, (skews, jumpMs) => {
      fc.pre(Math.abs(jumpMs) >= dayMs)
      const cluster = new Cluster(...skews).run()
      cluster.sleptMs = jumpMs
      cluster.run(2 * heartbeatMs, () => {
        for (const { time } of cluster.brokers) {
          expect([time.dispute, time.isOutvoted]).toEqual([undefined, false])
          for (const ms of [time.recordTimeMs(), time.appendTimeMs()])
            expect([undefined, time.own.now()]).toContain(ms)
        }
      })
      for (const { time } of cluster.brokers) {
        expect(time.recordTimeMs()).toBe(time.own.now())
        expect(time.expiryTimeMs()).toBeGreaterThan(cluster.nowMs - toleranceMs)
      }
    }),
  )
})

describe('without a majority', () => {
  it.each([[[0, 8 * dayMs]], [[-8 * dayMs, 0]], [[-dayMs, 0, dayMs]]])(
    'clocks at %j delete nothing, date by the latest, and accept timestamps by any',
    (skews) => {
      const { brokers, nowMs } = new Cluster(...skews).run()
      const [earliestMs, latestMs] = [nowMs + Math.min(...skews), nowMs + Math.max(...skews)]
      for (const { time } of brokers) {
        expect([time.expiryTimeMs(), time.recordTimeMs()]).toEqual([-Infinity, latestMs])
        expect(time.plausibleTimes()).toEqual({ earliestMs, latestMs })
        expect([time.dispute?.hasMajority, time.isOutvoted]).toEqual([false, false])
      }
    },
  )

  it('two brokers keep the time on which they last agreed', () => {
    const cluster = new Cluster(0, 0).run()
    cluster.broker(1).skewMs = 8 * dayMs
    const { brokers, nowMs } = cluster.run()
    expect(brokers.map(({ time }) => time.recordTimeMs())).toEqual([nowMs, nowMs])
    expect(brokers.map(({ time }) => time.expiryTimeMs())).toEqual([-Infinity, nowMs])
  })

  it('the last live broker follows its own jump', () => {
    const cluster = new Cluster(0, 0).run()
    cluster.stop(2)
    cluster.run().sleptMs = dayMs
    expect(cluster.run(heartbeatMs).broker(1).time.recordTimeMs()).toBe(cluster.nowMs)
  })

  it('a broker that starts alone dates once the others are fenced, and deletes 10 minutes later', () => {
    const cluster = new Cluster(0, 0, 0)
    const { time } = cluster.broker(1)
    for (const nodeId of [2, 3]) cluster.broker(nodeId).isSilent = true
    cluster.run(1_000)
    expect(time.recordTimeMs()).toBeUndefined()
    for (const nodeId of [2, 3]) cluster.stop(nodeId)
    cluster.run(9 * minuteMs)
    expect([time.recordTimeMs(), time.expiryTimeMs()]).toEqual([cluster.nowMs, -Infinity])
    expect(time.dispute).toBeUndefined()
    cluster.run(minuteMs)
    expect(time.expiryTimeMs()).toBe(cluster.nowMs)
  })

  it('brokers that send no time have no vote', () => {
    const cluster = new Cluster(0, dayMs, dayMs)
    for (const nodeId of [2, 3]) cluster.broker(nodeId).sendsTime = false
    expect(cluster.run().broker(1).time.expiryTimeMs()).toBe(cluster.nowMs)
  })
})
