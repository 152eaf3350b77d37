import { SimulatedClock } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import {
  assignOffset,
  encodeBatch,
  fillerBatch,
  readBatchHeader,
  retainRecords,
} from '@naru/records'
import type { FollowerReplica } from '@naru/replication'
import { expect, it } from 'vitest'
import { assignment, type SingleReplica, startReplica } from '../testing/single-replica.ts'
import type { LocalReplica } from './local-replica.ts'

class TestEnvironment {
  readonly clock = new SimulatedClock()
  #fixture!: SingleReplica
  #lastId = 0

  static async start(): Promise<TestEnvironment> {
    const env = new TestEnvironment()
    const started = startReplica(env.clock, { ...assignment, isr: [2] }, () => env.subscribe())
    env.#fixture = await env.clock.drive(started)
    env.subscribe()
    return env
  }

  get replica(): LocalReplica {
    return this.#fixture.replica
  }

  get follower(): FollowerReplica {
    return this.#fixture.follower
  }

  subscribe(): void {
    this.follower.subscribe(++this.#lastId)
  }

  accept(logStartOffset: bigint, highWatermark: bigint): void {
    this.follower.handleAccepted({ id: this.#lastId, logStartOffset, highWatermark })
  }

  reject(logStartOffset: bigint): void {
    const { code: errorCode } = kafkaErrors.OFFSET_OUT_OF_RANGE
    this.follower.handleRejected({ id: this.#lastId, errorCode, logStartOffset })
  }

  send(records: Buffer, logStartOffset: bigint, highWatermark: bigint): void {
    this.follower.handleBatches({ id: this.#lastId, logStartOffset, highWatermark, records })
  }

  async until(condition: () => boolean): Promise<void> {
    for (let steps = 0; steps < 1_000 && !condition(); steps++) await this.clock.step()
    expect(condition()).toBe(true)
  }
}

function batch(baseOffset: bigint, count: number): Buffer {
  const record = { key: null, value: null, headers: [], timestamp: 0n }
  const bytes = encodeBatch(Array.from({ length: count }, () => record))
  assignOffset(bytes, 0, { baseOffset, leaderEpoch: 4 })
  return bytes
}

it("follower resets to the batch that contains the leader's log start offset (KAFKA-6975)", async () => {
  const env = await TestEnvironment.start()
  const { log } = env.replica
  env.reject(11n)
  await env.until(() => env.follower.pendingChange === undefined && log.logEndOffset === 11n)
  env.accept(11n, 13n)
  env.send(batch(10n, 3), 11n, 13n)
  await env.until(() => log.confirmedOffset === 13n)
  env.accept(11n, 13n)
  await env.until(() => log.logStartOffset === 11n)
  expect(log.segments[0]?.baseOffset).toBe(10n)
})

it("follower avoids a reset when its log end offset equals the leader's log start offset", async () => {
  const env = await TestEnvironment.start()
  const { log, directory } = env.replica
  env.accept(0n, 0n)
  env.send(batch(0n, 4), 0n, 0n)
  await env.until(() => log.confirmedOffset === 4n)
  const restarts: bigint[] = []
  directory.truncateFullyAndStartAt = async (_, startOffset) => void restarts.push(startOffset)
  env.subscribe()
  env.reject(4n)
  await env.until(() => log.logStartOffset === 4n && env.follower.pendingChange === undefined)
  expect(restarts).toEqual([])
  // No records remain whose epoch the leader could validate.
  expect(env.follower.subscribe(9)).toMatchObject({ logEndOffset: 4n, lastEpoch: -1 })
})

it("follower truncates to the leader's log start offset without exposing deleted records", async () => {
  const env = await TestEnvironment.start()
  const { replica } = env
  env.accept(0n, 0n)
  env.send(Buffer.concat([batch(0n, 4), batch(4n, 2)]), 0n, 0n)
  await env.until(() => replica.log.confirmedOffset === 6n)
  env.subscribe()
  env.reject(4n)
  const readableEnd = () => env.follower.readableEnd
  await env.until(() => {
    expect(readableEnd()).toBeUndefined()
    return env.follower.pendingChange === undefined
  })
  env.accept(4n, 4n)
  expect(readableEnd()).toBe(4n)
  expect(replica.log).toMatchObject({ logStartOffset: 4n, logEndOffset: 4n })
})

it('follower applies a new log start offset while persisting the previous one', async () => {
  const env = await TestEnvironment.start()
  const { log } = env.replica
  env.accept(0n, 0n)
  env.send(Buffer.concat([batch(0n, 2), batch(2n, 2)]), 0n, 4n)
  await env.until(() => log.confirmedOffset === 4n)
  env.send(Buffer.alloc(0), 2n, 4n)
  env.send(Buffer.alloc(0), 3n, 4n)
  await env.until(() => log.logStartOffset === 3n)
})

it.each(['leader', 'follower'])(
  'new leader adopts the log start offset of a deletion that it began as a %s',
  async (role) => {
    const env = await TestEnvironment.start()
    const { replica, clock } = env
    const { log, directory } = replica
    const lead = (leaderEpoch: number) =>
      replica.applyAssignment({ ...assignment, leader: 1, leaderEpoch, isr: [1] })
    env.accept(0n, 0n)
    env.send(Buffer.concat([batch(0n, 2), batch(2n, 2)]), 0n, 4n)
    await env.until(() => log.confirmedOffset === 4n)
    if (role === 'leader') lead(5)
    const slowMutation = Promise.withResolvers<void>()
    void directory.whileIdle(log, () => slowMutation.promise)
    const deletion = role === 'leader' ? replica.deleteRecords(3n) : undefined
    if (role === 'follower') env.send(Buffer.alloc(0), 3n, 4n)
    await clock.settle()
    lead(6)
    expect(replica.leader).toMatchObject({ leaderEpoch: 6, logStartOffset: 0n })
    slowMutation.resolve()
    await clock.drive(directory.whileIdle(log, async () => {}))
    expect(log.logStartOffset).toBe(3n)
    expect(replica.readable({ allowFollower: false })).toMatchObject({ logStartOffset: 3n })
    if (deletion !== undefined) expect(await clock.drive(deletion)).toBe(3n)
  },
)

it('follower ignores the log start offset of a stale subscription', async () => {
  const env = await TestEnvironment.start()
  const { log } = env.replica
  env.accept(0n, 0n)
  env.send(batch(0n, 4), 0n, 4n)
  await env.until(() => log.confirmedOffset === 4n)
  const sendStale = () => env.send(Buffer.alloc(0), 3n, 4n)
  env.follower.onDisconnect()
  sendStale()
  await env.clock.drive(env.replica.directory.checkpoint())
  expect(log.logStartOffset).toBe(0n)
})

it('follower preserves the offsets and gaps of a compacted leader log (D17)', async () => {
  const env = await TestEnvironment.start()
  const { log } = env.replica
  const original = batch(0n, 4)
  const retention = {
    shouldRetain: ({ offsetDelta }: { offsetDelta: number }) => offsetDelta === 2,
    deleteHorizonMs: 0n,
  }
  const filtered = retainRecords(original, readBatchHeader(original), retention) as Buffer
  const gap = fillerBatch({ baseOffset: 4n, lastOffsetDelta: 5, leaderEpoch: 4 })
  const compacted = Buffer.concat([filtered, gap, batch(10n, 1)])
  env.accept(0n, 11n)
  env.send(compacted, 0n, 11n)
  await env.until(() => log.confirmedOffset === 11n)
  const request = { offset: 0n, maxBytes: 1 << 20, upTo: 11n, minOneBatch: true }
  expect(await env.clock.drive(log.read(request))).toEqual(compacted)
})
