import { BufferPool, MemoryPool } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { assignOffset, encodeBatch } from '@naru/records'
import type { FollowerReplica } from '@naru/replication'
import { describe, expect, it } from 'vitest'
import type { LocalReplica } from '../partitions/local-replica.ts'
import { assignment, type SingleReplica, startReplica } from '../testing/single-replica.ts'
import { type FetchRequest, FetchSlicers, fetch } from './fetch.ts'
import { FetchMemory } from './fetch-memory.ts'

const waitMs = 10_000
const { FENCED_LEADER_EPOCH, NONE, NOT_LEADER_OR_FOLLOWER } = kafkaErrors
const { OFFSET_NOT_AVAILABLE, OFFSET_OUT_OF_RANGE } = kafkaErrors

const noPreferredReplica = { selectReadReplica: () => undefined }

class TestEnvironment {
  readonly clock = new SimulatedClock()
  readonly memory = new MemoryPool(256 << 20, this.clock)
  /** Whether the controller confirms that this broker's leadership metadata is current. */
  isCurrent = true
  #fixture!: SingleReplica

  static async start(overrides: Partial<typeof assignment> = {}): Promise<TestEnvironment> {
    const env = new TestEnvironment()
    const started = startReplica(env.clock, { ...assignment, ...overrides })
    env.#fixture = await env.clock.drive(started)
    return env
  }

  get replica(): LocalReplica {
    return this.#fixture.replica
  }

  get follower(): FollowerReplica {
    return this.#fixture.follower
  }

  /** Simulates the leader accepting the follower's log as a prefix of its own. */
  accept(): void {
    this.follower.subscribe(1)
    this.follower.handleAccepted({ id: 1, logStartOffset: 0n, highWatermark: 0n })
  }

  /** Simulates the leader sending `count` single-record batches and its high watermark. */
  send(count: number, highWatermark: bigint): void {
    const { logEndOffset } = this.replica.log
    const batches = Array.from({ length: count }, (_, index) => {
      const bytes = encodeBatch([{ key: null, value: null, headers: [], timestamp: 0n }])
      const offsets = { baseOffset: logEndOffset + BigInt(index), leaderEpoch: 4 }
      assignOffset(bytes, 0, offsets)
      return bytes
    })
    const records = Buffer.concat(batches)
    this.follower.handleBatches({ id: 1, logStartOffset: 0n, highWatermark, records })
  }

  /** Waits until all received batches are written. */
  async waitForWrites(): Promise<void> {
    const { log } = this.replica
    for (let steps = 0; steps < 1_000 && log.confirmedOffset < log.logEndOffset; steps++) {
      await this.clock.step()
    }
    expect(log.confirmedOffset).toBe(log.logEndOffset)
  }

  read(fetchOffset: bigint, overrides: Partial<FetchRequest> = {}, currentLeaderEpoch = -1) {
    const position = { fetchOffset, currentLeaderEpoch, lastFetchedEpoch: -1 }
    const metadata = { isCurrent: async () => this.isCurrent }
    return fetch(
      { clock: this.clock, fetchSlicers: new FetchSlicers(this.clock), metadata },
      {
        partitions: [{ replica: this.replica, maxBytes: 1 << 20, ...position }],
        maxWaitMs: waitMs,
        minBytes: 1,
        maxBytes: 1 << 20,
        isReadCommitted: false,
        followers: noPreferredReplica,
        onClose: () => {},
        memory: new FetchMemory(this.memory, new BufferPool(0)),
        ...overrides,
      },
    )
  }

  /** Awaits the fetch response and reports whether it arrived well before `maxWaitMs`. */
  async awaitResponse(pendingFetch: ReturnType<TestEnvironment['read']>) {
    const startMs = this.clock.monotonic()
    const [result] = await this.clock.drive(pendingFetch)
    const { error, highWatermark, records, preferredReplica } = result as NonNullable<typeof result>
    const isEarly = this.clock.monotonic() - startMs < waitMs / 2
    return { error, highWatermark, hasRecords: records.length > 0, preferredReplica, isEarly }
  }
}

describe('fetch memory', () => {
  async function withRecords(): Promise<TestEnvironment> {
    const env = await TestEnvironment.start()
    env.accept()
    env.send(2, 2n)
    await env.waitForWrites()
    return env
  }

  it('is released while a fetch waits for more records', async () => {
    const env = await withRecords()
    const pendingFetch = env.read(0n, { minBytes: 10_000 })
    await env.clock.drive(env.clock.sleep(waitMs / 2))
    expect(env.memory.usedBytes).toBe(0)
    expect(await env.awaitResponse(pendingFetch)).toMatchObject({ hasRecords: true })
  })

  it('is reserved before reading', async () => {
    const env = await withRecords()
    const reservation = env.memory.charge('response', env.memory.available('response'))
    const pendingFetch = env.read(0n)
    expect(
      await env.clock.drive(Promise.race([pendingFetch, env.clock.sleep(100)])),
    ).toBeUndefined()
    reservation.release()
    expect(await env.awaitResponse(pendingFetch)).toMatchObject({ hasRecords: true })
  })
})

describe('a follower', () => {
  it('completes a delayed fetch when the high watermark advances', async () => {
    const env = await TestEnvironment.start()
    env.accept()
    env.send(2, 0n)
    await env.waitForWrites()
    const pendingFetch = env.read(0n)
    await env.clock.settle()
    env.send(0, 2n)
    const response = await env.awaitResponse(pendingFetch)
    expect(response).toMatchObject({ highWatermark: 2n, hasRecords: true, isEarly: true })
  })

  it('caps its high watermark at the locally written offset', async () => {
    const env = await TestEnvironment.start()
    env.accept()
    env.send(1, 1n)
    expect(env.replica.readable({ allowFollower: true })).toMatchObject({ highWatermark: 0n })
    const response = await env.awaitResponse(env.read(0n))
    expect(response).toMatchObject({ highWatermark: 1n, hasRecords: true, isEarly: true })
  })

  it('delays a fetch above the high watermark, then returns OFFSET_NOT_AVAILABLE', async () => {
    const env = await TestEnvironment.start()
    env.accept()
    env.send(2, 0n)
    await env.waitForWrites()
    const expired = { error: OFFSET_NOT_AVAILABLE, hasRecords: false, isEarly: false }
    expect(await env.awaitResponse(env.read(1n))).toMatchObject(expired)
    const pendingFetch = env.read(1n)
    await env.clock.settle()
    env.send(0, 2n)
    const response = await env.awaitResponse(pendingFetch)
    expect(response).toMatchObject({ error: NONE, hasRecords: true, isEarly: true })
  })

  it('serves no records after an unclean election until the leader validates its log', async () => {
    const env = await TestEnvironment.start()
    env.accept()
    env.send(2, 2n)
    await env.waitForWrites()
    env.replica.applyAssignment({ ...assignment, leaderEpoch: 5, isRecovering: true })
    await env.clock.settle()
    const pendingFetch = env.read(0n)
    await env.clock.settle()
    expect(env.replica.readable({ allowFollower: true })).toMatchObject({ highWatermark: 0n })
    env.accept()
    const response = await env.awaitResponse(pendingFetch)
    expect(response).toMatchObject({ highWatermark: 2n, hasRecords: true, isEarly: true })
  })

  // kafkajs treats the error as authoritative and would reset to the earliest offset.
  it('never returns OFFSET_OUT_OF_RANGE for offsets it may not have replicated', async () => {
    const env = await TestEnvironment.start()
    env.accept()
    env.send(2, 9n)
    await env.waitForWrites()
    expect(await env.awaitResponse(env.read(5n))).toMatchObject({ error: OFFSET_NOT_AVAILABLE })
    env.send(7, 9n)
    await env.waitForWrites()
    expect(await env.awaitResponse(env.read(10n))).toMatchObject({ error: OFFSET_NOT_AVAILABLE })
  })

  it('serves no records during a log reset, because they may be uncommitted', async () => {
    const env = await TestEnvironment.start()
    env.accept()
    env.send(2, 0n)
    await env.waitForWrites()
    const { code: errorCode } = kafkaErrors.OFFSET_OUT_OF_RANGE
    env.follower.handleRejected({ id: 1, errorCode, logStartOffset: 100n })
    const readable = () => env.replica.readable({ allowFollower: true })
    expect(readable()).toMatchObject({ highWatermark: 0n, isReconciled: false })
    await env.clock.drive(env.follower.pendingChange ?? Promise.resolve())
    expect(readable()).toMatchObject({ logStartOffset: 100n, highWatermark: 100n })
  })

  it.each([
    ['the partition becomes leaderless', { leader: -1 }, NOT_LEADER_OR_FOLLOWER],
    ['another broker becomes leader', { leader: 3 }, FENCED_LEADER_EPOCH],
    ['it becomes leader', { leader: 1 }, FENCED_LEADER_EPOCH],
  ])('fails a delayed fetch when %s', async (_, overrides, error) => {
    const env = await TestEnvironment.start()
    env.accept()
    const pendingFetch = env.read(0n, {}, 4)
    await env.clock.settle()
    env.replica.applyAssignment({ ...assignment, ...overrides, leaderEpoch: 5 })
    expect(await env.awaitResponse(pendingFetch)).toMatchObject({ error, isEarly: true })
  })

  it('rejects clients that do not support fetching from followers', async () => {
    const env = await TestEnvironment.start()
    env.accept()
    const response = await env.awaitResponse(env.read(0n, { followers: undefined }))
    expect(response).toMatchObject({ error: NOT_LEADER_OR_FOLLOWER, isEarly: true })
  })
})

it('a leader returns the preferred read replica immediately, without records', async () => {
  const env = await TestEnvironment.start({ leader: 1 })
  const redirect = { followers: { selectReadReplica: () => 2 } }
  const expected = { error: NONE, preferredReplica: 2, hasRecords: false, isEarly: true }
  expect(await env.awaitResponse(env.read(0n, redirect))).toMatchObject(expected)
  const fenced = await env.awaitResponse(env.read(0n, redirect, 3))
  expect(fenced).toMatchObject({ error: FENCED_LEADER_EPOCH, preferredReplica: undefined })
})

// A newer leader may have the offset, and kafkajs would reset to the earliest offset.
it('a leader returns OFFSET_OUT_OF_RANGE only after confirming its leadership', async () => {
  const env = await TestEnvironment.start({ leader: 1 })
  const fetchPastEnd = () => env.awaitResponse(env.read(9n))
  expect(await fetchPastEnd()).toMatchObject({ error: OFFSET_OUT_OF_RANGE, isEarly: true })
  env.isCurrent = false
  expect(await fetchPastEnd()).toMatchObject({ error: OFFSET_NOT_AVAILABLE, isEarly: true })
})
