import type { MessageStream } from '@naru/base'
import type { OutgoingLeaderFrame } from '@naru/rpc/replication'
import { expect, it } from 'vitest'
import type { Feed, LeadingReplica } from './leading-replica.ts'
import { ServingStream } from './serving-stream.ts'
import { Throttle } from './throttle.ts'

const batch = Buffer.alloc(100)
const leader = { clusterId: 'c', nodeId: 1, brokerEpoch: 1n, incarnationId: 'i' }

/** A partition with nine records. */
class Led {
  feed!: Feed
  batch = batch
  readonly core = {
    ...{ highWatermark: 0n, logStartOffset: 0n, logEndOffset: 9n },
    isAwaited: () => true,
  }
  readonly leading = {
    core: this.core,
    recent: { from: () => ({ batches: [this.batch], nextOffset: this.core.logEndOffset }) },
    subscribe: () => ({ kind: 'accepted', progress: {} }),
    feed: (feed: Feed) => {
      this.feed = feed
    },
    unfeed() {},
    sent() {},
  } as unknown as LeadingReplica

  commit(highWatermark: bigint): void {
    this.core.highWatermark = highWatermark
    this.feed.offsetsMoved()
  }

  append(): void {
    this.core.logEndOffset++
    this.feed.appended()
  }
}

/** A follower that has all records of two partitions, and hears what the test says of them. */
class World {
  readonly sent: OutgoingLeaderFrame[] = []
  readonly partitions = [new Led(), new Led()] as const
  readonly #timers: (() => void)[] = []

  constructor() {
    const clock = {
      now: () => 0,
      monotonic: () => 0,
      afterTurn: (run: () => void) => run(),
      setTimer: (_: number, run: () => void) => {
        this.#timers.push(run)
        return { cancel() {} }
      },
    }
    const leading = (_: unknown, partition: number) => this.partitions[partition]?.leading
    let events!: Parameters<MessageStream['handle']>[0]
    const stream: MessageStream = {
      handle: (given) => {
        events = given
      },
      send: (message) => this.sent.push(message as OutgoingLeaderFrame) > 0,
      end() {},
      reset() {},
    }
    new ServingStream({
      ...{ stream, clock, self: () => leader, replicas: { leading } },
      throttle: new Throttle(clock),
      onGreeted() {},
      onClosed() {},
      onViolation(reason) {
        throw new Error(reason)
      },
    })
    const said = { cancelled: [], acknowledgements: [], credits: [] }
    const log = { logEndOffset: 9n, flushedOffset: 9n, lastEpoch: 0, logStartOffset: 0n }
    const subscriptions = this.partitions.map((_, partition) => {
      return { id: 7 + partition, topicId: 't', partition, leaderEpoch: 0, ...log }
    })
    const hello = { ...leader, nodeId: 2, expectedNodeId: 1 }
    events.message({ hello, ...said, subscriptions })
    this.sent.length = 0
  }

  /** All timers end. */
  later(): void {
    for (const run of this.#timers.splice(0)) run()
  }
}

it('tells a follower what is committed though nothing is written, and not each step (KAFKA-14145, KAFKA-9731)', () => {
  const world = new World()
  for (const highWatermark of [3n, 5n, 9n]) world.partitions[0].commit(highWatermark)
  expect(world.sent).toEqual([])
  world.later()
  expect(world.sent.map(({ batches }) => batches)).toEqual([
    [{ id: 7, highWatermark: 9n, logStartOffset: 0n, records: [] }],
  ])
  world.later()
  expect(world.sent).toHaveLength(1)
})

it('tells what is committed together with the next records, also of another partition', () => {
  const world = new World()
  const [first, second] = world.partitions
  first.commit(9n)
  second.append()
  const records = { id: 8, highWatermark: 0n, logStartOffset: 0n, records: [batch] }
  const committed = { id: 7, highWatermark: 9n, logStartOffset: 0n, records: [] }
  expect(world.sent.map(({ batches }) => batches)).toEqual([[records, committed]])
  world.later()
  expect(world.sent).toHaveLength(1)
})

it('sends nothing more in a subscription that is over, when what was being read for it is there', () => {
  const world = new World()
  const [{ feed }] = world.partitions
  feed.ended()
  world.partitions[0].append()
  expect(world.sent).toEqual([])
})

it('a large frame is announced before it is sent', () => {
  const { partitions, sent } = new World()
  partitions[0].batch = Buffer.alloc(3 << 20)
  partitions[0].append()
  expect(sent).toMatchObject([{ nextFrameBytes: 3 << 20, batches: [] }, { batches: [{ id: 7 }] }])
})
