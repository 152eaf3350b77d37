import { BufferPool, MemoryPool } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { LogCompactor } from '@naru/log'
import { isError, kafkaErrors } from '@naru/model'
import type { FollowerProgress } from '@naru/partition'
import { type BatchOptions, encodeBatch, endOffsetOf } from '@naru/records'
import type { LeaderReplica } from '@naru/replication'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { appendFromCoordinator, appendMarker } from '../partitions/leader-append.ts'
import { assignment, type SingleReplica, startReplica } from '../testing/single-replica.ts'
import { type FetchedPartition, FetchSlicers, fetch } from './fetch.ts'
import { FetchMemory } from './fetch-memory.ts'
import { readRecords, readStableRecords } from './readable-records.ts'

interface FetchOptions {
  readonly maxBytes?: number
  readonly maxWaitMs?: number
  readonly isReadCommitted?: boolean
}

/** A leader on a simulated disk. The test acts as its producers, consumers and follower. */
class TestLeader {
  readonly clock = new SimulatedClock()
  readonly memory = new MemoryPool(256 << 20, this.clock)
  fileReads = 0
  #fixture!: SingleReplica
  #assignment = { ...assignment, leader: 1 }
  #follower: FollowerProgress | undefined
  #serial = 0

  static async start(replicas = [1, 2]): Promise<TestLeader> {
    const leader = new TestLeader()
    leader.#assignment = { ...leader.#assignment, replicas, isr: replicas }
    leader.#fixture = await leader.clock.drive(startReplica(leader.clock, leader.#assignment))
    leader.#fixture.disk.fault = (operation) => {
      if (operation === 'read') leader.fileReads++
      return undefined
    }
    return leader
  }

  get replica() {
    return this.#fixture.replica
  }

  /** Appends a batch whose values are unique, and whose keys are not. */
  append(count: number, options: BatchOptions = {}): void {
    const records = Array.from({ length: count }, (_, index) => ({
      key: Buffer.from(`${index}`),
      value: Buffer.from(`${this.#serial++}`),
      headers: [],
      timestamp: BigInt(this.clock.now()),
    }))
    appendFromCoordinator(this.replica, encodeBatch(records, options))
  }

  /** Waits for the leader's log, and has the follower acknowledge all but `lag` offsets. */
  async commit(lag = 0): Promise<void> {
    const { log } = this.replica
    while (log.confirmedOffset < log.logEndOffset) await this.clock.step()
    const leaderReplica = this.replica.leaderReplica as LeaderReplica
    if (!leaderReplica.core.isReplicated) return
    this.#follower ??= this.#subscribe(leaderReplica)
    const logEndOffset = log.logEndOffset - BigInt(lag)
    if (logEndOffset <= leaderReplica.core.highWatermark) return
    leaderReplica.onAcknowledgement(this.#follower, { logEndOffset, flushedOffset: logEndOffset })
  }

  async compact(): Promise<void> {
    await this.commit()
    const { log, directory, lastStableOffset } = this.replica
    if (lastStableOffset < log.logEndOffset || log.logStartOffset === log.logEndOffset) return
    log.roll()
    const job = {
      limits: {
        maxKeyBytes: 1 << 16,
        loadFactor: 0.9,
        bufferBytes: 4_000,
        maxHeldBytes: 1 << 20,
        maxBytesPerSecond: 1e9,
      },
      seed: Buffer.alloc(8),
      producerBatchOffsets: [],
      markerEpochs: new BigInt64Array(),
      hasLaggingReplica: false,
      nowMs: this.clock.now(),
      deleteRetentionMs: 0,
      endOffset: log.logEndOffset,
    }
    const compactor = new LogCompactor(this.#fixture.disk, this.clock)
    await this.clock.drive(directory.compact(log, job, compactor))
  }

  /** Loses leadership and the last `lostOffsets`, then leads again. */
  async reelect(lostOffsets: number): Promise<void> {
    await this.commit(lostOffsets)
    const { log, directory } = this.replica
    this.#assign(-1)
    const endOffset = log.logEndOffset - BigInt(lostOffsets)
    if (endOffset >= 0n) await this.clock.drive(directory.truncate(log, endOffset))
    this.#assign(1)
  }

  async fetch(fetchOffset: bigint, options: FetchOptions = {}): Promise<FetchedPartition> {
    const { maxBytes = 1 << 20, maxWaitMs = 0, isReadCommitted = false } = options
    const position = { fetchOffset, currentLeaderEpoch: -1, lastFetchedEpoch: -1 }
    const memory = new FetchMemory(this.memory, new BufferPool(0))
    const [result] = await fetch(
      {
        clock: this.clock,
        fetchSlicers: new FetchSlicers(this.clock),
        metadata: { isCurrent: async () => true },
      },
      {
        partitions: [{ replica: this.replica, maxBytes, ...position }],
        maxWaitMs,
        minBytes: 1,
        maxBytes,
        isReadCommitted,
        onClose: () => {},
        memory,
      },
    )
    memory.release()
    return result as FetchedPartition
  }

  #assign(leader: number): void {
    const leaderEpoch = this.#assignment.leaderEpoch + 1
    this.#assignment = { ...this.#assignment, leader, leaderEpoch }
    this.#follower = undefined
    this.replica.applyAssignment(this.#assignment)
  }

  #subscribe(leaderReplica: LeaderReplica): FollowerProgress {
    const { logStartOffset, logEndOffset } = this.replica.log
    const result = leaderReplica.subscribe({
      nodeId: 2,
      brokerEpoch: 1n,
      leaderEpoch: this.#assignment.leaderEpoch,
      lastEpoch: this.replica.epochOf(logEndOffset - 1n),
      logEndOffset,
      flushedOffset: logStartOffset,
    })
    if (isError(result) || result.kind !== 'accepted') throw new Error('Subscription was rejected')
    return result.progress
  }
}

it.each([
  { replicas: [1], isReadCommitted: false },
  { replicas: [1, 2], isReadCommitted: false },
  { replicas: [1, 2], isReadCommitted: true },
])(
  'consumers at the tail cause no file read (replicas: $replicas, read_committed: $isReadCommitted)',
  async ({ replicas, isReadCommitted }) => {
    const leader = await TestLeader.start(replicas)
    leader.append(3)
    await leader.commit()
    const read = (offset: bigint) => leader.fetch(offset, { isReadCommitted, maxWaitMs: 60_000 })
    // Two consumers catch up from the file. One then waits for each batch; the other lags by five.
    for (const _ of [1, 2]) await leader.clock.drive(read(0n))
    expect(leader.fileReads).toBe(2)
    for (let offset = 3n; offset < 23n; offset++) {
      const response = read(offset)
      leader.append(1)
      await leader.commit()
      expect(endOffsetOf((await leader.clock.drive(response)).records)).toBe(offset + 1n)
      if (offset % 5n !== 2n) continue
      expect(endOffsetOf((await leader.clock.drive(read(offset - 4n))).records)).toBe(offset + 1n)
    }
    expect(leader.fileReads).toBe(2)
  },
)

it('records are not served from memory while their deletion is being made durable', async () => {
  const leader = await TestLeader.start()
  await leader.fetch(0n)
  leader.append(1)
  await leader.commit()
  const deletion = leader.replica.deleteRecords(1n)
  await leader.clock.settle()
  const { logStartOffset, records } = await leader.clock.drive(leader.fetch(0n))
  expect([logStartOffset, records.length]).toEqual([0n, 0])
  await leader.clock.drive(deletion)
})

it.each([false, true])(
  'a fetch without a wait must retry while its offset is being deleted (read_committed: %s)',
  async (isReadCommitted) => {
    const leader = await TestLeader.start()
    leader.append(3)
    await leader.commit()
    leader.replica.log.advanceStartOffset(2n)
    const errorAt = async (offset: bigint, maxWaitMs = 0) =>
      (await leader.clock.drive(leader.fetch(offset, { isReadCommitted, maxWaitMs }))).error.name
    expect(await errorAt(0n)).toBe('OFFSET_NOT_AVAILABLE')
    expect([await errorAt(0n, 500), await errorAt(2n)]).toEqual(['NONE', 'NONE'])
    leader.replica.log.onRecordsDeleted?.()
    expect(await errorAt(0n)).toBe('OFFSET_OUT_OF_RANGE')
  },
)

type Step = (leader: TestLeader) => unknown

/** Names a step, so that a counterexample is readable. */
function step<T>(
  name: string,
  input: fc.Arbitrary<T>,
  run: (leader: TestLeader, input: T) => unknown,
): fc.Arbitrary<Step> {
  return input.map((value) =>
    Object.assign((leader: TestLeader) => run(leader, value), {
      toString: () => `${name}(${JSON.stringify(value)})`,
    }),
  )
}

const producer = { producerId: 7n, producerEpoch: 0 }
const append = step('append', fc.integer({ min: 1, max: 4 }), (leader, n) => leader.append(n))
const steps = fc.array(
  fc.oneof(
    { arbitrary: append, weight: 4 },
    { arbitrary: step('commit', fc.nat(3), (leader, lag) => leader.commit(lag)), weight: 3 },
    step('appendTransactional', fc.nat(2), (leader, count) =>
      leader.append(count + 1, { ...producer, baseSequence: 0, isTransactional: true }),
    ),
    step('endTransaction', fc.boolean(), ({ replica }, isCommit) =>
      appendMarker(replica, { ...producer, isCommit, coordinatorEpoch: 0, transactionVersion: 1 }),
    ),
    step('deleteRecords', fc.nat(12), ({ clock, replica }, offset) =>
      clock.drive(replica.deleteRecords(BigInt(offset))),
    ),
    step('compact', fc.constant(null), (leader) => leader.compact()),
    step('reelect', fc.nat(5), (leader, lostOffsets) => leader.reelect(lostOffsets)),
  ),
  { minLength: 10, maxLength: 25 },
)

/** Compares the fetches at the last offsets with the file. Returns how many came from memory. */
async function compareWithFile(leader: TestLeader, options: Required<FetchOptions>) {
  const { clock, replica } = leader
  const { log, state } = replica
  const { maxBytes, isReadCommitted } = options
  let cacheHits = 0
  for (let offset = log.logEndOffset; offset >= 0n && offset > log.logEndOffset - 12n; offset--) {
    const { fileReads } = leader
    const result = await clock.drive(leader.fetch(offset, options))
    if (result.records.length > 0 && leader.fileReads === fileReads) cacheHits++
    if (offset < log.logStartOffset) {
      expect(result.error).toBe(kafkaErrors.OFFSET_OUT_OF_RANGE)
      continue
    }
    const upTo = isReadCommitted ? result.lastStableOffset : result.highWatermark
    const request = { offset, maxBytes, upTo, minOneBatch: true }
    const fromFile = async () => {
      if (offset >= upTo) return { records: Buffer.alloc(0) }
      if (isReadCommitted) return readStableRecords(log, state.aborted, request)
      return { records: await readRecords(log, request) }
    }
    expect(result).toEqual({ ...result, ...(await clock.drive(fromFile())) })
  }
  return cacheHits
}

it('a fetch from memory returns the same bytes as the file, whatever happened to the log', async () => {
  const options = fc.record({
    maxBytes: fc.integer({ min: 1, max: 600 }),
    maxWaitMs: fc.constant(0),
    isReadCommitted: fc.boolean(),
  })
  let cacheHits = 0
  const property = fc.property(steps, options, async (generated, fetchOptions) => {
    const leader = await TestLeader.start()
    for (const run of generated) {
      // A consumer that never returns keeps every batch in memory.
      leader.replica.leaderReplica?.recent.onConsumerWaiting(-1n)
      await run(leader)
      cacheHits += await compareWithFile(leader, fetchOptions)
    }
  })
  await fc.assert(property, { numRuns: 40, seed: 1 })
  expect(cacheHits).toBeGreaterThan(100)
}, 60_000)
