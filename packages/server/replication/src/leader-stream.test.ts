import type { LogFields, MessageStream } from '@naru/base'
import { silentLogger } from '@naru/base'
import type { LeaderFrame, OutgoingFollowerFrame } from '@naru/rpc/replication'
import { expect, it } from 'vitest'
import { CorruptBatchError, type FollowerReplica } from './follower-replica.ts'
import { LeaderStreams } from './leader-streams.ts'
import { Throttle } from './throttle.ts'

const emptyFrame: LeaderFrame = {
  handshake: undefined,
  accepted: [],
  diverging: [],
  rejected: [],
  batches: [],
  nextFrameBytes: 0,
  wantsReceipt: false,
  probe: undefined,
}

/** A follower broker whose leader, broker 2, is scripted by the test. */
class Harness {
  readonly sent: OutgoingFollowerFrame[] = []
  readonly received: string[] = []
  readonly logged: string[] = []
  readonly streams: LeaderStreams
  isReset = false
  isConnecting = false
  receivedBytes = 0
  nowMs = 0
  #events!: Parameters<MessageStream['handle']>[0]
  readonly #timers: { readonly delayMs: number; readonly run: () => void }[] = []

  constructor(replicas: readonly FollowerReplica[], { isLeaderUp = true } = {}) {
    const clock = {
      now: () => 0,
      monotonic: () => this.nowMs,
      setImmediate() {},
      setTimer: (delayMs: number, run: () => void) => {
        this.#timers.push({ delayMs, run })
        return { cancel() {} }
      },
    }
    const stream: MessageStream = {
      handle: (events) => {
        this.#events = events
      },
      send: (message) => this.sent.push(message as OutgoingFollowerFrame) > 0,
      end() {},
      reset: () => {
        this.isReset = true
      },
    }
    Object.defineProperty(stream, 'isConnecting', { get: () => this.isConnecting })
    Object.defineProperty(stream, 'receivedBytes', { get: () => this.receivedBytes })
    const write = (event: string, { peer, cause = '' }: LogFields = {}) =>
      this.logged.push(`${event} ${peer} ${cause}`.trim())
    this.streams = new LeaderStreams({
      clock,
      logger: { ...silentLogger, info: write, warn: write },
      throttles: { follower: new Throttle(clock), reassignment: new Throttle(clock) },
      network: {
        open: () => stream,
        listen: () => Promise.reject(new Error('listen is not supported by this fake')),
      },
      self: () => ({ clusterId: 'c', nodeId: 1, brokerEpoch: 1n, incarnationId: 'i' }),
      addressOf: () => ({ host: 'h', port: 1 }),
    })
    for (const replica of replicas) this.streams.follow(replica)
    this.streams.restart()
    if (isLeaderUp) this.acceptHandshake()
  }

  acceptHandshake(): void {
    const leader = { clusterId: 'c', nodeId: 2, brokerEpoch: 1n, incarnationId: 'j' }
    this.#events.message({ ...emptyFrame, handshake: { ...leader, expectedNodeId: 1 } })
  }

  /** Closes the stream, and lets the follower open the next one. */
  reconnect(): void {
    this.#timers.length = 0
    this.#events.close('refused', 'ECONNREFUSED')
    for (const { run } of this.#timers.splice(0)) run()
  }

  /** Fires the resubscribe backoff timer. */
  fireBackoff(): void {
    for (const { delayMs, run } of this.#timers.splice(0)) if (delayMs === 500) run()
  }

  /** Lets `count` ping intervals pass. */
  ping(count: number): void {
    for (let i = 0; i < count; i++) for (const { run } of this.#timers.splice(0)) run()
  }

  receive(ids: readonly number[], { wantsReceipt = false, isFragment = false } = {}): void {
    const offsets = { logStartOffset: 0n, highWatermark: 0n }
    const batches = ids.map((id) => ({ id, ...offsets, records: Buffer.alloc(1), isFragment }))
    this.#events.message({ ...emptyFrame, batches, wantsReceipt })
  }
}

/** Waits for the microtask in which the stream flushes. */
const flushed = () => Promise.resolve()

/** A fake replica that records each append, or throws if `isCorrupt`. */
function follower(partition: number, appended: number[], isCorrupt: boolean): FollowerReplica {
  const replica = {
    id: undefined as number | undefined,
    partition,
    topicId: 't',
    core: { leader: 2 },
    attach() {},
    admit: () => true,
    subscribe(id: number) {
      replica.id = id
      return { id, topicId: 't', partition }
    },
    onDisconnect() {
      replica.id = undefined
    },
    handleBatches() {
      if (isCorrupt) throw new CorruptBatchError('corrupt')
      appended.push(partition)
    },
  }
  return replica as unknown as FollowerReplica
}

it('subscribes only after the leader has responded to the handshake', async () => {
  const harness = new Harness([follower(0, [], false)], { isLeaderUp: false })
  const subscriptions = async () => {
    await flushed()
    return harness.sent.flatMap(({ subscriptions = [] }) => subscriptions)
  }
  for (const count of [0, 1]) {
    for (let attempt = 0; attempt < 3; attempt++) {
      harness.reconnect()
      expect(await subscriptions()).toHaveLength(count)
    }
    harness.acceptHandshake()
    expect(await subscriptions()).toHaveLength(count + 1)
  }
})

it.each([
  [1 << 20, []],
  [4 << 20, [0, 1]],
])('replicas on a stalled disk that hold %i bytes each give up %j', (unwrittenBytes, ended) => {
  const stalled = { directory: {}, isDiskStalled: true, unwrittenBytes }
  const healthy = { directory: {}, isDiskStalled: false, unwrittenBytes }
  const replicas = [stalled, stalled, healthy].map((state, partition) =>
    Object.assign(follower(partition, [], false), state),
  )
  new Harness(replicas).ping(1)
  const cancelled = replicas.filter(({ id }) => id === undefined)
  expect(cancelled.map(({ partition }) => partition)).toEqual(ended)
})

it.each([10, 1_000])('a ping checks each disk once, with %i replicas', (count) => {
  const directories = [{}, {}]
  let checks = 0
  const replicas = Array.from({ length: count }, (_, partition) =>
    Object.defineProperties(follower(partition, [], false), {
      directory: { value: directories[partition % 2] },
      isDiskStalled: { get: () => void checks++ },
    }),
  )
  new Harness(replicas).ping(1)
  expect(checks).toBe(directories.length)
})

it.each([10, 1_000])('the backoff skips %i replicas until their disk responds', (count) => {
  let isStalled = true
  let checks = 0
  const isDiskStalled = () => {
    checks++
    return isStalled
  }
  const replicas = Array.from({ length: count }, (_, partition) =>
    Object.defineProperties(follower(partition, [], false), {
      unwrittenBytes: { value: 1 << 20 },
      isDiskStalled: { get: isDiskStalled },
    }),
  )
  const harness = new Harness(replicas)
  const subscribedAfterBackoff = () => {
    harness.fireBackoff()
    return replicas.filter(({ id }) => id !== undefined).length
  }
  harness.ping(1)
  checks = 0
  expect([subscribedAfterBackoff(), subscribedAfterBackoff(), checks]).toEqual([0, 0, 2])
  isStalled = false
  expect(subscribedAfterBackoff()).toBe(count)
})

it('counts no missed pings while the stream is connecting', () => {
  const harness = new Harness([follower(0, [], false)], { isLeaderUp: false })
  harness.isConnecting = true
  harness.ping(10)
  expect(harness.isReset).toBe(false)
  harness.isConnecting = false
  harness.ping(3)
  expect(harness.isReset).toBe(true)
})

it('logs a leader that it cannot reach, and the recovery', () => {
  const harness = new Harness([follower(0, [], false)], { isLeaderUp: false })
  for (; harness.nowMs < 10_000; harness.nowMs += 500) harness.reconnect()
  harness.acceptHandshake()
  expect(harness.logged).toEqual(['link-failing 2 ECONNREFUSED', 'link-restored 2'])
})

it('a corrupt batch cancels only its own subscription', async () => {
  const appended: number[] = []
  const harness = new Harness([follower(0, appended, true), follower(1, appended, false)])
  await flushed()
  const ids = harness.sent.flatMap(({ subscriptions = [] }) => subscriptions.map(({ id }) => id))
  expect(ids).toHaveLength(2)
  harness.receive(ids)
  await flushed()
  expect(appended).toEqual([1])
  expect(harness.isReset).toBe(false)
  expect(harness.sent.at(-1)?.cancelled).toEqual([ids[0]])
  // In-flight batches for the cancelled subscription are dropped. It resubscribes after a backoff.
  harness.receive(ids)
  expect(appended).toEqual([1, 1])
  harness.fireBackoff()
  await flushed()
  expect(harness.sent.at(-1)?.subscriptions).toMatchObject([{ partition: 0 }])
})

it('keeps a stream while the bytes of a frame arrive, and closes it once they stop', () => {
  const harness = new Harness([follower(0, [], false)])
  for (let count = 0; count < 100; count++) {
    harness.receivedBytes++
    harness.ping(1)
  }
  harness.ping(1)
  expect(harness.isReset).toBe(false)
  harness.ping(1)
  expect(harness.isReset).toBe(true)
})

it('returns receipts for fragments at once, and appends after the last', async () => {
  const appended: number[] = []
  const harness = new Harness([follower(0, appended, false)])
  harness.receive([1], { wantsReceipt: true, isFragment: true })
  harness.receive([1], { wantsReceipt: true, isFragment: true })
  await flushed()
  expect([harness.sent.at(-1)?.receipts, appended]).toEqual([[0, 0], []])
  harness.receive([1])
  expect(appended).toEqual([0])
})

it('follows no leader that is elected after the shutdown has begun', () => {
  const { streams, sent } = new Harness([], { isLeaderUp: false })
  streams.stop()
  streams.follow(follower(0, [], false))
  streams.restart()
  expect(sent).toEqual([])
})
