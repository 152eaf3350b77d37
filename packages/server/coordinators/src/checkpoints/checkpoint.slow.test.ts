// A group coordinator with a tiny cache, checked against a plain replay of its log.
import { silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, trustedTime } from '@naru/fakes'
import {
  defaultGroupSettings,
  GroupCoordinator,
  type GroupOffsets,
  type GroupRecord,
  type GroupSummary,
  GroupTopics,
  groupRecordCodec,
  type IdleGroupSummary,
  summarizeGroup,
} from '@naru/group-coordinator'
import { isError, type Result } from '@naru/model'
import { describe, expect, it, vi } from 'vitest'
import { enforceRetention, preload, type Retention } from '../hosting/idle-state.ts'
import type { RecordCodec } from '../runtime/coordinator-core.ts'
import type { CoordinatorRuntime } from '../runtime/coordinator-runtime.ts'
import { MemoryPartition } from '../testing/memory-partition.ts'
import { MemoryStateStore, memoryStorage } from '../testing/memory-state-store.ts'
import { Checkpoint } from './checkpoint.ts'
import { CheckpointFormat } from './checkpoint-format.ts'

const settings = { ...defaultGroupSettings, offsetsRetentionMs: 3_600_000 }
const topicId = 'AAAAAAAAAAAAAAAAAAAAAQ'
const format = new CheckpointFormat(new MemoryPartition(new SimulatedClock()).name)
const stateKey = format.stateKey('g0')

class Broker {
  readonly clock = new SimulatedClock()
  readonly log = new MemoryPartition(this.clock)
  readonly random: SeededRandom
  readonly store = new MemoryStateStore(new Map(), () => this.#accessStore())
  readonly storage = memoryStorage(this.clock, this.store)
  readonly failures: unknown[] = []
  readonly logger = { ...silentLogger, info: vi.fn() }
  readonly codec: RecordCodec<GroupRecord, IdleGroupSummary> = {
    ...groupRecordCodec,
    decode: (key, value) => {
      this.recordsDecoded++
      return groupRecordCodec.decode(key, value)
    },
    summarize: (records, lastWriteMs) => summarizeGroup(records, lastWriteMs, settings),
  }
  recordsDecoded = 0
  storeFailureChance = 0
  capacityBytes = 8_000
  checkpoint = this.#openCheckpoint()
  runtime!: CoordinatorRuntime<GroupCoordinator, GroupRecord, IdleGroupSummary>

  constructor(seed = 1) {
    this.random = new SeededRandom(seed)
    this.log.autoCommit = true
    this.elect()
  }

  elect(): void {
    this.runtime?.close()
    const core = new GroupCoordinator(settings, new GroupTopics(() => new Map()))
    const { codec, storage, checkpoint, capacityBytes } = this
    const onFailed = (error: unknown) => void this.failures.push(error)
    this.runtime = this.log.lead({ core, codec, storage, checkpoint, capacityBytes, onFailed })
  }

  /** Waits for the writes of the previous process, which a real one would not finish later. */
  async restart(whileDown = () => {}): Promise<void> {
    this.runtime.close()
    await this.clock.drive(this.clock.sleep(1_000))
    this.log.compactionLimit = undefined
    whileDown()
    this.checkpoint = this.#openCheckpoint()
    this.elect()
    await this.clock.drive(this.runtime.whenLoaded)
  }

  commit(groupId: string, partition: number, offset: number, producerId?: bigint) {
    const common = { topic: 't', topicId, leaderEpoch: -1, metadata: '' }
    const request = {
      groupId,
      memberId: '',
      groupInstanceId: null,
      generationId: -1,
      retentionMs: -1n,
      offsets: [{ ...common, partition, offset: BigInt(offset) }],
    }
    if (producerId === undefined)
      return this.runtime.execute(groupId, (core, ...rest) => core.commitOffsets(request, ...rest))
    const write = { producerId, producerEpoch: 0, validate: () => undefined }
    return this.runtime.executeTransactional(groupId, write, (core, ...rest) =>
      core.commitOffsets({ ...request, producerId }, ...rest),
    )
  }

  async fetch(groupId: string): Promise<Result<Map<number, bigint>>> {
    const offsets = await this.runtime.execute<GroupOffsets>(groupId, (core, respond) =>
      core.fetchOffsets(groupId, respond),
    )
    if (isError(offsets)) return offsets
    return new Map(Array.from(offsets.get('t') ?? [], ([index, { offset }]) => [index, offset]))
  }

  async list(): Promise<Result<string[]>> {
    const groups = await this.runtime.list<Pick<GroupSummary, 'groupId'>, string>(
      (core, respond) => core.listGroups(respond),
      ({ id }) => ({ groupId: id }),
      ({ groupId }) => groupId,
    )
    return isError(groups) ? groups : groups.sort()
  }

  /** Commits one offset each for new groups, and lets them leave memory. */
  async abandonGroups(count: number, prefix = 'g'): Promise<void> {
    for (let i = 0; i < count; i++) await this.clock.drive(this.commit(`${prefix}${i}`, 0, i))
    await this.clock.drive(this.checkpoint.update({ force: true }))
    await this.clock.drive(this.clock.sleep(1_000))
  }

  /** The offsets of each group, by a replay of the whole log. */
  expected(): Map<string, Map<number, bigint>> {
    const groups = new Map<string, Map<number, bigint>>()
    for (const { key, value } of this.log.decidedRecords()) {
      const record = groupRecordCodec.decode(key as Buffer, value)
      if (record?.type !== 'offset') continue
      const offsets = groups.get(record.groupId) ?? new Map<number, bigint>()
      if (record.value === null) offsets.delete(record.partition)
      else offsets.set(record.partition, record.value.offset)
      groups.set(record.groupId, offsets)
    }
    return groups
  }

  async #accessStore(): Promise<void> {
    await this.clock.sleep(this.random.below(4))
    if (!this.random.chance(this.storeFailureChance)) return
    if (this.random.chance(0.5)) this.store.entries.clear()
    throw new Error('The store has failed')
  }

  #openCheckpoint() {
    const { log, codec, storage, logger } = this
    return new Checkpoint({ log, codec, storage, minTailBytes: 500, logger })
  }
}

it.each(Array.from({ length: 30 }, (_, seed) => seed))(
  'offsets equal a replay of the log, despite evictions and faults (seed %i)',
  async (seed) => {
    const broker = new Broker(seed)
    const { clock, random, log, store } = broker
    const groupId = () => `g${random.below(12)}`
    const producerId = () => BigInt(random.below(2))
    const marker = { producerEpoch: 0, coordinatorEpoch: 0, transactionVersion: 1 }
    broker.storeFailureChance = seed % 3 === 0 ? 0.01 : 0
    const requests: (() => Promise<unknown>)[] = [
      () => broker.commit(groupId(), random.below(3), random.below(1_000)),
      () => broker.commit(groupId(), random.below(3), random.below(1_000)),
      () => broker.commit(groupId(), random.below(3), random.below(1_000), producerId()),
      () => {
        const isCommit = random.chance(0.5)
        return broker.runtime.completeTransaction({ ...marker, producerId: producerId(), isCommit })
      },
      (id = groupId()) => broker.runtime.execute(id, (core, reply) => core.deleteGroup(id, reply)),
      () => broker.checkpoint.update().catch(() => {}),
      () => clock.sleep(random.below(400)),
    ]
    const corrupt = () => {
      for (const value of store.entries.values()) if (random.chance(0.1)) value.reverse()
    }
    let older = new Map<string, Buffer>()
    // A lost block or table hides its entries, and uncovers those that they had replaced.
    const loseWrites = () => {
      const current = new Map(store.entries)
      for (const key of new Set([...current.keys(), ...older.keys()])) {
        const value = older.get(key)
        if (!random.chance(0.1)) continue
        if (value === undefined) store.entries.delete(key)
        else store.entries.set(key, value)
      }
      older = current
    }
    const faults = [
      loseWrites,
      () => broker.restart(loseWrites),
      () => log.compact(),
      () => broker.elect(),
      () => broker.restart(),
      () => broker.restart(() => log.truncate(1 + random.below(8))),
      // An older version compacts without regard for the checkpoint.
      () => broker.restart(() => log.compact({ ignoresLimit: true })),
      () => broker.restart(corrupt),
    ]
    let checks = 0
    for (let step = 0; step < 60; step++) {
      await clock.drive(Promise.all(Array.from({ length: 4 }, () => random.pick(requests)())))
      if (random.chance(0.3)) await random.pick(faults)()
      if (broker.runtime.signal.aborted) broker.elect()
      const id = groupId()
      const offsets = await clock.drive(broker.fetch(id))
      const listed = await clock.drive(broker.list())
      if (isError(offsets) || isError(listed)) continue
      const expected = broker.expected()
      const withOffsets = [...expected].flatMap(([id, { size }]) => (size > 0 ? id : []))
      expect(offsets).toEqual(expected.get(id) ?? new Map())
      expect(listed).toEqual(expect.arrayContaining(withOffsets))
      expect(new Set(listed).size).toBe(listed.length)
      checks++
    }
    expect(checks).toBeGreaterThan(30)
    for (const failure of broker.failures)
      expect(String(failure)).toMatch(
        /store has failed|corrupt|outdated|must be at offset|has changed/,
      )
  },
)

describe('idle groups', () => {
  it('leave memory, and come back on demand', async () => {
    const broker = new Broker()
    await broker.abandonGroups(100)
    expect(broker.runtime.sizeBytes).toBeLessThanOrEqual(broker.capacityBytes)
    expect(await broker.clock.drive(broker.fetch('g7'))).toEqual(new Map([[0, 7n]]))
    expect(await broker.clock.drive(broker.list())).toHaveLength(100)
  })

  it.each([0, 500])('wait for the checkpoint in a burst after %i others', async (earlier) => {
    const broker = new Broker()
    broker.capacityBytes = 1_000_000
    await broker.restart()
    await broker.abandonGroups(earlier)
    let peakBytes = 0
    const commits = Array.from({ length: 2_000 }, async (_, index) => {
      await broker.commit(`burst${index}`, 0, 0)
      peakBytes = Math.max(peakBytes, broker.runtime.sizeBytes)
    })
    await broker.clock.drive(Promise.all(commits))
    expect(peakBytes).toBeLessThan(2 * broker.capacityBytes)
  })

  it('cost a new leader nothing, however many there are', async () => {
    const costOfElection = async (groups: number) => {
      const broker = new Broker()
      await broker.abandonGroups(groups)
      broker.recordsDecoded = 0
      broker.log.batchesRead = 0
      await broker.restart()
      return broker.recordsDecoded + broker.log.batchesRead
    }
    expect([await costOfElection(20), await costOfElection(200)]).toEqual([0, 0])
  })

  it('expire on disk, without a read of those that are not due', async () => {
    const broker = new Broker()
    const { clock } = broker
    await broker.abandonGroups(10, 'old')
    await clock.drive(clock.sleep(settings.offsetsRetentionMs / 2))
    await broker.abandonGroups(100, 'new')
    await broker.restart()
    broker.recordsDecoded = 0
    const retention: Retention<GroupCoordinator> = {
      retentionMs: settings.offsetsRetentionMs,
      checkIntervalMs: 60_000,
      firstCheckMs: 0,
      apply: (core, groupId, time) => core.applyRetention(groupId, time),
    }
    void enforceRetention(broker.runtime, retention, { clock, clusterTime: trustedTime(clock) })
    await clock.drive(clock.sleep(settings.offsetsRetentionMs / 2 - 120_000))
    expect(await clock.drive(broker.list())).toHaveLength(110)
    await clock.drive(clock.sleep(240_000))
    expect(await clock.drive(broker.list())).toEqual(Array(100).fill(expect.stringMatching(/^new/)))
    expect(broker.recordsDecoded).toBeLessThan(100)
  })

  it('are preloaded from the most recent on, while there is room', async () => {
    const broker = new Broker()
    await broker.abandonGroups(100)
    await broker.restart()
    await broker.clock.drive(preload(broker.runtime, broker.clock))
    const resident: string[] = []
    await broker.runtime.forEachResident((_, id) => resident.push(id))
    expect(resident).toContain('g99')
    expect(resident).not.toContain('g50')
  })
})

describe('a checkpoint', () => {
  const appendCopy = (log: MemoryPartition) => log.append(Buffer.from(log.batches[0] as Buffer))
  const isDiscardedAfter = async (change: (log: MemoryPartition) => unknown) => {
    const broker = new Broker()
    await broker.abandonGroups(5)
    await broker.restart(() => change(broker.log))
    return broker.logger.info.mock.calls.flat().includes('coordinator-checkpoint-discarded')
  }

  it('is kept after its log has grown', async () => {
    expect(await isDiscardedAfter(appendCopy)).toBe(false)
  })

  it.each<[string, (log: MemoryPartition) => unknown]>([
    ['replaced', (log) => Object.assign(log, { logId: '02' })],
    ['deleted up to it', (log) => Object.assign(log, { logStartOffset: log.logEndOffset })],
    ['truncated', (log) => log.truncate(1)],
    [
      'truncated, and has grown again',
      (log) => {
        log.truncate(1)
        log.leaderEpoch++
        appendCopy(log)
      },
    ],
    [
      'compacted beyond it',
      (log) => {
        appendCopy(log)
        log.compact({ ignoresLimit: true })
      },
    ],
  ])('is discarded after its log was %s', async (_, change) => {
    expect(await isDiscardedAfter(change)).toBe(true)
  })

  it('holds compaction back during its first write', async () => {
    const broker = new Broker()
    const { store, log } = broker
    const write = store.write.bind(store)
    const limits: unknown[] = []
    vi.spyOn(store, 'write').mockImplementation((...args) => {
      limits.push(log.compactionLimit)
      return write(...args)
    })
    await broker.abandonGroups(1)
    expect(limits).toEqual([0n])
  })

  it('keeps compaction below its offset', async () => {
    const broker = new Broker()
    await broker.abandonGroups(5)
    expect(broker.log.compactionLimit).toBe(5n)
  })

  it('does not advance in a store that has lost its content since the last read', async () => {
    const broker = new Broker()
    const { store, log, clock, checkpoint } = broker
    await broker.abandonGroups(5)
    appendCopy(log)
    const write = store.write.bind(store)
    store.write = (...args) => {
      store.entries.clear()
      return write(...args)
    }
    await expect(clock.drive(checkpoint.update({ force: true }))).rejects.toThrow(/has changed/)
  })
})

it('fails a request instead of reporting no offsets when the store has lost its content', async () => {
  const broker = new Broker()
  await broker.abandonGroups(20)
  broker.store.entries.clear()
  expect(isError(await broker.clock.drive(broker.fetch('g0')))).toBe(true)
  broker.elect()
  await broker.clock.drive(broker.runtime.whenLoaded)
  expect(await broker.clock.drive(broker.fetch('g0'))).toEqual(new Map([[0, 0n]]))
})

it('fails a load instead of missing the ids in use when the store has lost its content', async () => {
  const broker = new Broker()
  await broker.abandonGroups(20)
  broker.store.entries.clear()
  broker.elect()
  await broker.clock.drive(broker.runtime.whenLoaded)
  expect(String(broker.failures)).toMatch(/must be at offset >= 20, got 0/)
})

describe.each<[string, (entries: Map<string, Buffer>, older: Map<string, Buffer>) => void]>([
  ['a state is missing', (entries) => entries.delete(stateKey)],
  ['a state is outdated', (entries, older) => entries.set(stateKey, older.get(stateKey) as Buffer)],
  [
    'only the position is left',
    (entries) => {
      for (const key of entries.keys()) if (key !== format.positionKey) entries.delete(key)
    },
  ],
])('if %s in the store', (_, damage) => {
  it('a request fails, and the next leader has the offsets of the log', async () => {
    const broker = new Broker()
    const { clock, store } = broker
    await broker.abandonGroups(20)
    const older = new Map(store.entries)
    await clock.drive(broker.commit('g0', 0, 7))
    await broker.abandonGroups(20, 'other')
    damage(store.entries, older)
    expect(isError(await clock.drive(broker.fetch('g0')))).toBe(true)
    broker.elect()
    await clock.drive(broker.runtime.whenLoaded)
    expect(await clock.drive(broker.fetch('g0'))).toEqual(new Map([[0, 7n]]))
  })
})

it('fails a listing instead of omitting an id that the index has lost', async () => {
  const broker = new Broker()
  await broker.abandonGroups(20)
  const { entries } = broker.store
  entries.delete(entries.keys().find((key) => /\/i.*g0$/.test(key)) as string)
  expect(isError(await broker.clock.drive(broker.list()))).toBe(true)
  expect(String(broker.failures)).toMatch(/index .* is incomplete/)
})

it('loads the whole log while the store is unusable', async () => {
  const broker = new Broker()
  await broker.abandonGroups(20)
  broker.storeFailureChance = 1
  await broker.restart()
  expect(await broker.clock.drive(broker.fetch('g3'))).toEqual(new Map([[0, 3n]]))
})

it('a checkpoint counts as failed while only its writes fail, and until it is updated', async () => {
  const broker = new Broker()
  const { clock, checkpoint, store } = broker
  await broker.abandonGroups(1)
  const write = vi.spyOn(store, 'write').mockRejectedValue(new Error('EIO'))
  await clock.drive(broker.commit('g0', 0, 1))
  await expect(clock.drive(checkpoint.update({ force: true }))).rejects.toThrow('EIO')
  expect([checkpoint.hasFailed, checkpoint.needsUpdate(), broker.runtime.isActive]).toEqual([
    true,
    true,
    true,
  ])
  write.mockRestore()
  await clock.drive(checkpoint.update())
  expect(checkpoint.hasFailed).toBe(false)
})
