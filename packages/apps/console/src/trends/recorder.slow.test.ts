import { silentLogger } from '@naru/base'
import { NaruError } from '@naru/client'
import { SimulatedClock } from '@naru/fakes'
import type { ClusterSample } from '@naru/monitoring'
import { beforeEach, expect, it } from 'vitest'
import type { TrendRange } from '../trend-types.ts'
import { encodeFrame, fine, outageFrame, slotCount, stepStart } from './frame.ts'
import { type Archive, Recorder, type Source } from './recorder.ts'
import { TrendView } from './trend-view.ts'

const [minute, hour] = [60_000, 3_600_000]
const unreachable = new NaruError('NARU_UNREACHABLE', 'No broker responds')

/** One broker, whose topic `orders` receives 5 records of 100 bytes per second. */
class World {
  readonly clock = new SimulatedClock()
  log: { key: string; value: string }[] = []
  state: 'up' | 'down' | 'hung' | 'denied' = 'up'
  topic = { topicId: 'first', sinceMs: 0 }
  partition = { partition: 0, leader: 1, leaderEpoch: 0, replicas: [1], isr: [1] }
  isEmpty = false
  isLogLoaded = true
  skewMs = 0
  /** The time for which no timer of a console has run. */
  suspendedMs = 0

  now = () => this.clock.now() + this.skewMs + this.suspendedMs

  pass(durationMs: number): Promise<void> {
    return this.clock.drive(this.clock.sleep(durationMs), 1e6)
  }

  /** Passes the time until `offsetMs` into the next step. */
  enterStep(offsetMs: number): Promise<void> {
    return this.pass(stepStart(fine, this.now()) + fine.stepMs + offsetMs - this.now())
  }

  startConsole(link = { isCut: false }) {
    const { clock, now } = this
    const check = () => {
      if (this.state === 'down' || link.isCut) throw unreachable
    }
    const source: Source = {
      sample: async () => {
        check()
        while (this.state === 'hung') await clock.sleep(1000)
        return this.state === 'denied' ? 'denied' : this.#sample()
      },
      startOffsets: async () => [{ topic: 'orders', partition: 0, start: 1000n }],
      async *lags() {
        yield { groupId: 'billing', rows: [['orders billing', 7]] }
      },
    }
    const wall = {
      now,
      monotonic: () => clock.monotonic() + this.suspendedMs,
      setTimer: clock.setTimer.bind(clock),
      setImmediate: clock.setImmediate.bind(clock),
    }
    const recorder = new Recorder(source, this.#archive(check), {
      clock: wall,
      logger: silentLogger,
    })
    const shutdown = new AbortController()
    void recorder.run(shutdown.signal)
    const { store } = recorder
    const view = (range: TrendRange) => new TrendView(store, range, now())
    return {
      recorder,
      stop: () => shutdown.abort(),
      rates: (range: TrendRange) => view(range).total('', store.topics, ['orders'], 0).values,
      lags: (range: TrendRange) => view(range).line('', store.lags, 'orders billing').values,
      health: (range: TrendRange) => view(range).health(),
    }
  }

  #archive(check: () => void): Archive {
    let [log, offset] = [[] as World['log'], 0]
    return {
      name: 'trends',
      open: async (mayCreate) => {
        check()
        if (this.log.length === 0 && !mayCreate) return 'missing'
        if (log === this.log) return 'known'
        ;[log, offset] = [this.log, 0]
        return 'new'
      },
      async *read() {
        while (offset < log.length) yield Buffer.from(log[offset++]!.value)
      },
      write: async (record) => void log.push(record),
    }
  }

  #sample(): ClusterSample {
    const logEnd = Math.round((this.clock.monotonic() - this.topic.sinceMs) / 200)
    const partitions = [{ ...this.partition }]
    const progress = { topic: 'orders', partition: 0, followers: new Map() }
    const replicas = [{ topic: 'orders', partition: 0, sizeBytes: 0n }]
    return {
      cluster: { brokers: [{ nodeId: 1, hostId: null }] },
      quorum: { leader: 1, voters: [], observers: [], impairedVoters: [] },
      topics: this.isEmpty ? [] : [{ name: 'orders', topicId: this.topic.topicId, partitions }],
      progress: this.isLogLoaded
        ? [{ ...progress, logEnd: BigInt(logEnd), sizeBytes: logEnd * 100 }]
        : [],
      endOffsets: [],
      directories: new Map([[1, [{ sizeBytes: 0n, replicas, futureReplicas: [] }]]]),
      unreachable: [],
      nowMs: this.now(),
    } as unknown as ClusterSample
  }

  compact(): void {
    const latest = new Map(this.log.map((record) => [record.key, record]))
    this.log = this.log.filter((record) => latest.get(record.key) === record)
  }
}

/** The values without consecutive repetitions, rounded. */
function runs(values: readonly (number | null)[]): (number | null)[] {
  const rounded = values.map((value) => value && Math.round(value))
  return rounded.filter((value, index) => index === 0 || value !== rounded[index - 1])
}

const states = (spans: readonly { health: string }[]) => spans.map(({ health }) => health)

let world: World
beforeEach(() => {
  world = new World()
})

it('has the last 24 hours after a restart, from a bounded number of records', async () => {
  const first = world.startConsole()
  await world.pass(25 * hour)
  first.stop()
  world.compact()
  expect(world.log).toHaveLength(slotCount)
  const second = world.startConsole()
  await world.pass(1)
  expect(runs(second.rates('24h').slice(0, -1))).toEqual([5])
  expect(runs(second.rates('1h').slice(0, -1))).toEqual([5])
  expect(runs(second.lags('24h'))).toEqual([7])
  expect(states(second.health('24h'))).toEqual(['healthy'])
  expect(world.log.length).toBeLessThan(slotCount + 3)
})

it('has a gap while no console ran, and keeps the minutes before it', async () => {
  const first = world.startConsole()
  await world.pass(2 * minute)
  first.stop()
  await world.pass(3 * hour)
  const second = world.startConsole()
  await world.pass(10 * minute)
  expect(runs(second.rates('24h'))).toEqual([null, 5, null, 5])
  expect(states(second.health('24h'))).toEqual(['healthy', 'healthy'])
})

it.each(['down', 'hung'] as const)(
  'saves the time that the cluster was %s later',
  async (state) => {
    const first = world.startConsole()
    await world.pass(10 * minute)
    world.state = state
    await world.pass(2 * hour)
    world.state = 'up'
    await world.pass(10 * minute)
    first.stop()
    world.compact()
    const second = world.startConsole()
    await world.pass(1)
    expect(states(second.health('24h'))).toEqual(['healthy', 'unresponsive', 'healthy'])
    expect(runs(second.rates('1h').slice(0, -1))).toEqual([null, 5])
  },
)

it('keeps what one replica has seen while another was cut off', async () => {
  const link = { isCut: false }
  const replicas = [world.startConsole(), world.startConsole(link)]
  await world.pass(minute)
  link.isCut = true
  await world.pass(20 * minute)
  link.isCut = false
  await world.pass(minute)
  world.compact()
  replicas.push(world.startConsole())
  await world.pass(minute)
  for (const replica of replicas)
    for (const range of ['1h', '24h'] as const)
      expect(states(replica.health(range))).toEqual(['healthy'])
})

it('draws no spike for a topic that is created again, a reset offset or a step of the clock', async () => {
  const { rates } = world.startConsole()
  const changes = [
    () => Object.assign(world.topic, { topicId: 'second', sinceMs: -hour }),
    () => Object.assign(world.topic, { sinceMs: world.clock.monotonic() }),
    () => Object.assign(world, { skewMs: 7000 }),
    () => Object.assign(world, { skewMs: 48 * hour }),
    () => Object.assign(world, { skewMs: -2 * minute }),
  ]
  for (const change of changes) {
    await world.pass(minute)
    change()
    await world.pass(minute)
    expect(Math.max(...runs(rates('1h')).map(Number))).toBe(5)
    expect(runs(rates('1h')).at(-1)).toBe(5)
    expect(runs(rates('24h')).at(-1)).toBe(5)
  }
})

it('skips corrupt and hostile records', async () => {
  const frame = outageFrame(stepStart(fine, world.now() - minute))
  const hostile = [
    { ...frame, version: 2 },
    { ...frame, atMs: frame.atMs + 1 },
    { ...frame, atMs: frame.atMs + hour },
    { ...frame, responses: 1e9 },
    { ...frame, topics: [['orders', -1, 1e300]] },
    { ...frame, topics: [['no topic', 1, 1]] },
    { ...frame, summary: 'x'.repeat(2 << 20) },
  ]
  const values = ['', '{', 'null', ...hostile.map((value) => JSON.stringify(value))]
  world.log.push(...values.map((value) => ({ ...encodeFrame(frame), value })))
  const { health, recorder } = world.startConsole()
  await world.pass(minute)
  expect(states(health('24h'))).toEqual(['healthy'])
  expect(recorder.notes).toEqual([])
})

it('writes its trends again if the topic has been deleted', async () => {
  world.startConsole()
  await world.pass(20 * minute)
  const { length } = world.log
  world.log = []
  await world.pass(fine.stepMs)
  expect(world.log.length).toBeGreaterThanOrEqual(length)
})

it('creates no topic in an empty cluster', async () => {
  world.isEmpty = true
  world.startConsole()
  await world.pass(minute)
  expect(world.log).toEqual([])
})

it.each([
  ['denied', 'may not describe the cluster'],
  ['down', 'No broker responds'],
] as const)('records nothing while its access is %s from the start', async (state, reason) => {
  world.state = state
  const { recorder, health } = world.startConsole()
  await world.pass(minute)
  expect(recorder.notes).toEqual([expect.stringContaining(reason)])
  expect(health('1h')).toEqual([])
  world.state = 'up'
  await world.pass(minute)
  expect(recorder.notes).toEqual([])
})

it('records no outage while a broker is slow to create a partition', async () => {
  world.partition.leader = -1
  const { health } = world.startConsole()
  await world.pass(minute)
  world.partition.leader = 1
  await world.pass(minute)
  expect(states(health('1h'))).toEqual(['starting', 'healthy'])
})

it('records no outage for a slow first sample', async () => {
  world.state = 'hung'
  const { health } = world.startConsole()
  await world.pass(15_000)
  world.state = 'up'
  await world.pass(minute)
  expect(states(health('1h'))).toEqual(['healthy'])
})

it('has a gap, and no outage, if it was suspended during a sample', async () => {
  const { health } = world.startConsole()
  await world.enterStep(5000)
  world.state = 'hung'
  await world.enterStep(500)
  world.suspendedMs = minute
  await world.enterStep(500)
  world.state = 'up'
  await world.pass(minute)
  expect(states(health('1h'))).toEqual(['healthy', 'healthy'])
})

it('draws no dip after a sample that was slow to connect', async () => {
  await world.enterStep(5000)
  world.state = 'hung'
  const { rates } = world.startConsole()
  await world.pass(2500)
  world.state = 'up'
  await world.pass(minute)
  expect(runs(rates('1h'))).toEqual([null, 5])
})

it('counts the first records of an empty log that the broker had not loaded', async () => {
  world.isLogLoaded = false
  const { rates } = world.startConsole()
  await world.pass(minute)
  await world.enterStep(200)
  world.isLogLoaded = true
  // Retention has moved the start of the log to offset 1000.
  world.topic.sinceMs = world.clock.monotonic() - 1000 * 200
  await world.pass(minute)
  expect(runs(rates('1h'))).toEqual([null, 0, 5])
})
