import { MemoryPool, SpareBuffers } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import { assignOffset, encodeBatch } from '@naru/records'
import type { FollowingReplica } from '@naru/replication'
import { FetchMemory, type FetchRequest, fetch, type PartitionHost } from '@naru/services'
import { describe, expect, it } from 'vitest'
import { SimulatedClock } from '../machine/simulated-clock.ts'
import { assignment, type SingleReplica, startReplica } from './single-replica.ts'

const waitMs = 10_000
const { FENCED_LEADER_EPOCH, NONE, NOT_LEADER_OR_FOLLOWER } = kafkaErrors
const { OFFSET_NOT_AVAILABLE, OFFSET_OUT_OF_RANGE } = kafkaErrors

const nobodyNearer = { nearest: () => undefined }

class World {
  readonly clock = new SimulatedClock()
  readonly memory = new MemoryPool(256 << 20, this.clock)
  /** Whether the controller confirms that this broker knows who leads. */
  isCurrent = true
  #replica!: SingleReplica

  static async start(changes: Partial<typeof assignment> = {}): Promise<World> {
    const world = new World()
    const started = startReplica(world.clock, { ...assignment, ...changes })
    world.#replica = await world.clock.drive(started)
    return world
  }

  get host(): PartitionHost {
    return this.#replica.host
  }

  get following(): FollowingReplica {
    return this.#replica.following
  }

  /** The leader takes the log for a part of its own. */
  accept(): void {
    this.following.subscribe(1)
    this.following.accepted({ id: 1, logStartOffset: 0n, highWatermark: 0n })
  }

  /** The leader sends so many records, one in a batch, and how far it has committed. */
  send(count: number, highWatermark: bigint): void {
    const { logEndOffset } = this.host.log
    const batches = Array.from({ length: count }, (_, index) => {
      const bytes = encodeBatch([{ key: null, value: null, headers: [], timestamp: 0n }])
      const place = { baseOffset: logEndOffset + BigInt(index), leaderEpoch: 4 }
      assignOffset(bytes, 0, place)
      return bytes
    })
    const records = Buffer.concat(batches)
    this.following.received({ id: 1, logStartOffset: 0n, highWatermark, records })
  }

  /** Everything that was sent is on the disk. */
  async written(): Promise<void> {
    const { log } = this.host
    for (let steps = 0; steps < 1_000 && log.confirmedOffset < log.logEndOffset; steps++) {
      await this.clock.step()
    }
    expect(log.confirmedOffset).toBe(log.logEndOffset)
  }

  read(fetchOffset: bigint, changes: Partial<FetchRequest> = {}, currentLeaderEpoch = -1) {
    const position = { fetchOffset, currentLeaderEpoch, lastFetchedEpoch: -1 }
    const metadata = { isCurrent: async () => this.isCurrent }
    return fetch(
      { clock: this.clock, metadata },
      {
        partitions: [{ host: this.host, maxBytes: 1 << 20, ...position }],
        ...{ maxWaitMs: waitMs, minBytes: 1, maxBytes: 1 << 20, isReadCommitted: false },
        followers: nobodyNearer,
        onClose: () => {},
        memory: new FetchMemory(this.memory, new SpareBuffers(0)),
        ...changes,
      },
    )
  }

  /** The answer, and whether it came before its time was over. */
  async answer(reading: ReturnType<World['read']>) {
    const startMs = this.clock.monotonic()
    const [result] = await this.clock.drive(reading)
    const { error, highWatermark, records, preferredReplica } = result as NonNullable<typeof result>
    const isEarly = this.clock.monotonic() - startMs < waitMs / 2
    return { error, highWatermark, hasRecords: records.length > 0, preferredReplica, isEarly }
  }
}

describe('fetch memory', () => {
  async function withRecords(): Promise<World> {
    const world = await World.start()
    world.accept()
    world.send(2, 2n)
    await world.written()
    return world
  }

  it('is released while a fetch waits for more records', async () => {
    const world = await withRecords()
    const reading = world.read(0n, { minBytes: 10_000 })
    await world.clock.drive(world.clock.pause(waitMs / 2))
    expect(world.memory.usedBytes).toBe(0)
    expect(await world.answer(reading)).toMatchObject({ hasRecords: true })
  })

  it('is reserved before reading', async () => {
    const world = await withRecords()
    const held = world.memory.charge('response', world.memory.available('response'))
    const reading = world.read(0n)
    expect(await world.clock.drive(Promise.race([reading, world.clock.pause(100)]))).toBeUndefined()
    held.release()
    expect(await world.answer(reading)).toMatchObject({ hasRecords: true })
  })
})

describe('a follower', () => {
  it('gives what is committed as soon as it hears of that', async () => {
    const world = await World.start()
    world.accept()
    world.send(2, 0n)
    await world.written()
    const reading = world.read(0n)
    await world.clock.settle()
    world.send(0, 2n)
    const answer = await world.answer(reading)
    expect(answer).toMatchObject({ highWatermark: 2n, hasRecords: true, isEarly: true })
  })

  it('shows what it has written, though more is committed', async () => {
    const world = await World.start()
    world.accept()
    world.send(1, 1n)
    expect(world.host.readable({ ofFollowers: true })).toMatchObject({ highWatermark: 0n })
    const answer = await world.answer(world.read(0n))
    expect(answer).toMatchObject({ highWatermark: 1n, hasRecords: true, isEarly: true })
  })

  it('has a reader wait that is ahead of it, and then says so', async () => {
    const world = await World.start()
    world.accept()
    world.send(2, 0n)
    await world.written()
    const late = { error: OFFSET_NOT_AVAILABLE, hasRecords: false, isEarly: false }
    expect(await world.answer(world.read(1n))).toMatchObject(late)
    const reading = world.read(1n)
    await world.clock.settle()
    world.send(0, 2n)
    const answer = await world.answer(reading)
    expect(answer).toMatchObject({ error: NONE, hasRecords: true, isEarly: true })
  })

  it('shows nothing after an unclean election before its leader has the same log', async () => {
    const world = await World.start()
    world.accept()
    world.send(2, 2n)
    await world.written()
    world.host.assume({ ...assignment, leaderEpoch: 5, isRecovering: true })
    await world.clock.settle()
    const reading = world.read(0n)
    await world.clock.settle()
    expect(world.host.readable({ ofFollowers: true })).toMatchObject({ highWatermark: 0n })
    world.accept()
    const answer = await world.answer(reading)
    expect(answer).toMatchObject({ highWatermark: 2n, hasRecords: true, isEarly: true })
  })

  // kafkajs takes it for the leader, and would read the partition from the beginning.
  it('calls nothing out of range that it may lack', async () => {
    const world = await World.start()
    world.accept()
    world.send(2, 9n)
    await world.written()
    expect(await world.answer(world.read(5n))).toMatchObject({ error: OFFSET_NOT_AVAILABLE })
    world.send(7, 9n)
    await world.written()
    expect(await world.answer(world.read(10n))).toMatchObject({ error: OFFSET_NOT_AVAILABLE })
  })

  it('shows nothing while its log is begun anew: what it holds may have been committed by nobody', async () => {
    const world = await World.start()
    world.accept()
    world.send(2, 0n)
    await world.written()
    const { code: errorCode } = kafkaErrors.OFFSET_OUT_OF_RANGE
    world.following.refused({ id: 1, errorCode, logStartOffset: 100n })
    const readable = () => world.host.readable({ ofFollowers: true })
    expect(readable()).toMatchObject({ highWatermark: 0n, isSettled: false })
    await world.clock.drive(world.following.changing ?? Promise.resolve())
    expect(readable()).toMatchObject({ logStartOffset: 100n, highWatermark: 100n })
  })

  it.each([
    ['nobody leads', { leader: -1 }, NOT_LEADER_OR_FOLLOWER],
    ['another leads', { leader: 3 }, FENCED_LEADER_EPOCH],
    ['it leads itself', { leader: 1 }, FENCED_LEADER_EPOCH],
  ])('lets no reader wait when %s', async (_, changes, error) => {
    const world = await World.start()
    world.accept()
    const reading = world.read(0n, {}, 4)
    await world.clock.settle()
    world.host.assume({ ...assignment, ...changes, leaderEpoch: 5 })
    expect(await world.answer(reading)).toMatchObject({ error, isEarly: true })
  })

  it('gives nothing to clients that read from leaders only', async () => {
    const world = await World.start()
    world.accept()
    const answer = await world.answer(world.read(0n, { followers: undefined }))
    expect(answer).toMatchObject({ error: NOT_LEADER_OR_FOLLOWER, isEarly: true })
  })
})

it('a leader sends a reader away at once, and without records', async () => {
  const world = await World.start({ leader: 1 })
  const away = { followers: { nearest: () => 2 } }
  const sent = { error: NONE, preferredReplica: 2, hasRecords: false, isEarly: true }
  expect(await world.answer(world.read(0n, away))).toMatchObject(sent)
  const fenced = await world.answer(world.read(0n, away, 3))
  expect(fenced).toMatchObject({ error: FENCED_LEADER_EPOCH, preferredReplica: undefined })
})

// What it lacks its successor may have, and kafkajs would read the partition from the beginning.
it('a leader calls nothing out of range before it knows that nobody has taken its place', async () => {
  const world = await World.start({ leader: 1 })
  const answer = () => world.answer(world.read(9n))
  expect(await answer()).toMatchObject({ error: OFFSET_OUT_OF_RANGE, isEarly: true })
  world.isCurrent = false
  expect(await answer()).toMatchObject({ error: OFFSET_NOT_AVAILABLE, isEarly: true })
})
