import type { MessageStream } from '@naru/base'
import { FollowerLinks } from '@naru/partition'
import type { OutgoingLeaderFrame } from '@naru/rpc/replication'
import { expect, it } from 'vitest'
import type { Feed, LeaderReplica } from './leader-replica.ts'
import { ServingStream } from './serving-stream.ts'
import { Throttle } from './throttle.ts'

const batch = Buffer.alloc(100)
const leader = { clusterId: 'c', nodeId: 1, brokerEpoch: 1n, incarnationId: 'i' }

let topicCount = 0

/** A partition with nine records. */
class FakeLeader {
  feed!: Feed
  batch = batch
  readonly core = {
    highWatermark: 0n,
    logStartOffset: 0n,
    logEndOffset: 9n,
    isAwaited: (): boolean => true,
    isCatchingUp: () => false,
  }
  readonly leaderReplica = {
    topicId: `topic-${++topicCount}`,
    core: this.core,
    recent: {
      startOffset: 0n,
      from: () => ({ batches: [this.batch], nextOffset: this.core.logEndOffset }),
    },
    subscribe: () => ({ kind: 'accepted', progress: {} }),
    addFeed: (feed: Feed) => {
      this.feed = feed
    },
    removeFeed() {},
    onAcknowledgement() {},
    evictSentBatches() {},
  } as unknown as LeaderReplica

  commit(highWatermark: bigint): void {
    this.core.highWatermark = highWatermark
    this.feed.onOffsetsChanged()
  }

  append(): void {
    this.core.logEndOffset++
    this.feed.onAppend()
  }
}

/** A stream to a follower that is caught up on two partitions. */
class Harness {
  readonly sent: OutgoingLeaderFrame[] = []
  readonly partitions = [new FakeLeader(), new FakeLeader()] as const
  readonly #timers = new Set<() => void>()
  readonly #immediates: (() => void)[] = []
  /** Acknowledges all records. */
  readonly acknowledge: () => void
  readonly returnReceipts: (receipts: number[]) => void

  constructor({ supportsReceipts = true } = {}) {
    const clock = {
      now: () => 0,
      monotonic: () => 0,
      setImmediate: (run: () => void) => void this.#immediates.push(run),
      setTimer: (_: number, run: () => void) => {
        this.#timers.add(run)
        return { cancel: () => void this.#timers.delete(run) }
      },
    }
    const leaderReplica = (_: unknown, partition: number) =>
      this.partitions[partition]?.leaderReplica
    let events!: Parameters<MessageStream['handle']>[0]
    const stream: MessageStream = {
      handle: (handlers) => {
        events = handlers
      },
      send: (message) => this.sent.push(message as OutgoingLeaderFrame) > 0,
      end() {},
      reset() {},
    }
    new ServingStream({
      stream,
      clock,
      self: () => leader,
      replicas: { leaderReplica },
      throttle: new Throttle(clock),
      links: new FollowerLinks(5_000),
      onHandshake() {},
      onClosed() {},
      onViolation(reason) {
        throw new Error(reason)
      },
    })
    const sections = { cancelled: [], acknowledgements: [], credits: [], receipts: [] }
    const log = { logEndOffset: 9n, flushedOffset: 9n, lastEpoch: 0, logStartOffset: 0n }
    const subscriptions = this.partitions.map((_, partition) => {
      return { id: 7 + partition, topicId: 't', partition, leaderEpoch: 0, ...log }
    })
    const handshake = { ...leader, nodeId: 2, expectedNodeId: 1 }
    events.message({ handshake, supportsReceipts, ...sections, subscriptions })
    for (const run of this.#immediates.splice(0)) run()
    this.sent.length = 0
    this.returnReceipts = (receipts) => events.message({ ...sections, subscriptions: [], receipts })
    this.acknowledge = () => {
      const acknowledgements = this.partitions.map(({ core: { logEndOffset } }, partition) => {
        return { ...log, id: 7 + partition, logEndOffset, flushedOffset: logEndOffset }
      })
      events.message({ ...sections, subscriptions: [], acknowledgements })
    }
  }

  get timerCount(): number {
    return this.#timers.size
  }

  /** Runs the microtasks and then the immediates. */
  async endTick(): Promise<void> {
    await Promise.resolve()
    for (const run of this.#immediates.splice(0)) run()
  }

  /** Fires all pending timers. */
  fireTimers(): void {
    const due = [...this.#timers]
    this.#timers.clear()
    for (const run of due) run()
  }
}

it('propagates coalesced high watermark updates without new records (KAFKA-14145, KAFKA-9731)', () => {
  const harness = new Harness()
  for (const highWatermark of [3n, 5n, 9n]) harness.partitions[0].commit(highWatermark)
  expect(harness.sent).toEqual([])
  harness.fireTimers()
  expect(harness.sent.map(({ batches }) => batches)).toMatchObject([
    [{ id: 7, highWatermark: 9n, logStartOffset: 0n, records: [] }],
  ])
  harness.fireTimers()
  expect(harness.sent).toHaveLength(1)
})

it('piggybacks the high watermark on the next records of any partition', async () => {
  const harness = new Harness()
  const [first, second] = harness.partitions
  first.commit(9n)
  second.append()
  await harness.endTick()
  const records = { id: 8, highWatermark: 0n, logStartOffset: 0n, records: [batch] }
  const committed = { id: 7, highWatermark: 9n, logStartOffset: 0n, records: [] }
  expect(harness.sent.map(({ batches }) => batches)).toMatchObject([[records, committed]])
  // A timer that kept running would send the next update early, in a frame of its own.
  expect(harness.timerCount).toBe(0)
  harness.fireTimers()
  expect(harness.sent).toHaveLength(1)
})

it('sends before the end of the tick if the stream is idle, and one frame per tick otherwise', async () => {
  const harness = new Harness()
  const [first, second] = harness.partitions
  const sentIds = () => harness.sent.map(({ batches = [] }) => batches.map(({ id }) => id))
  for (const partition of [first, second, first]) {
    partition.append()
    await Promise.resolve()
    expect(sentIds()).toEqual([[7]])
  }
  await harness.endTick()
  expect(sentIds()).toEqual([[7], [8, 7]])
})

it('keeps a burst in one frame if recent frames had several batches', async () => {
  const harness = new Harness()
  const [first, second] = harness.partitions
  first.append()
  second.append()
  await harness.endTick()
  harness.acknowledge()
  for (const partition of [first, second]) {
    partition.append()
    await Promise.resolve()
  }
  await harness.endTick()
  expect(harness.sent.map(({ batches = [] }) => batches.length)).toEqual([2, 2])
})

it('sends nothing for a closed subscription', async () => {
  const harness = new Harness()
  const [{ feed }] = harness.partitions
  feed.onLeadershipEnd()
  harness.partitions[0].append()
  await harness.endTick()
  expect(harness.sent).toEqual([])
})

it('an older follower gets a large batch whole, after an announcement', async () => {
  const harness = new Harness({ supportsReceipts: false })
  const { partitions, sent } = harness
  partitions[0].batch = Buffer.alloc(3 << 20)
  partitions[0].append()
  await harness.endTick()
  expect(sent).toMatchObject([{ nextFrameBytes: 3 << 20, batches: [] }, { batches: [{ id: 7 }] }])
})

it('a small batch overtakes all of a large one but the send window', async () => {
  const harness = new Harness()
  const [bulk, quiet] = harness.partitions
  const sentIds = () => harness.sent.flatMap(({ batches = [] }) => batches.map(({ id }) => id))
  bulk.batch = Buffer.alloc(40 << 20)
  bulk.append()
  for (let tick = 0; tick < 10; tick++) await harness.endTick()
  quiet.append()
  harness.returnReceipts([0, 0])
  await harness.endTick()
  expect(sentIds().slice(0, 5)).toEqual([7, 7, 7, 7, 8])
})

it('an unrequested receipt violates the protocol', () => {
  expect(() => new Harness().returnReceipts([0])).toThrow('more receipts')
})

it('postpones only the copies while 16 MiB of them are unacknowledged', async () => {
  const harness = new Harness({ supportsReceipts: false })
  const [inSync, copy] = harness.partitions
  const sentIds = () => harness.sent.flatMap(({ batches = [] }) => batches.map(({ id }) => id))
  copy.core.isAwaited = () => false
  copy.batch = Buffer.alloc(8 << 20)
  for (const partition of [copy, copy, copy, inSync]) {
    partition.append()
    await harness.endTick()
  }
  expect(sentIds()).toEqual([8, 8, 7])
  harness.acknowledge()
  await harness.endTick()
  expect(sentIds()).toEqual([8, 8, 7, 8])
})
