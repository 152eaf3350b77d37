/** Fixture: `SharePartitions` on real logs, with a fake store and dead letters. */
import { BufferPool, MemoryPool, silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { emptyImage } from '@naru/metadata'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { type BatchOptions, encodeBatch, type Record } from '@naru/records'
import { appendFromCoordinator, FetchMemory, type LocalReplica } from '@naru/replicas'
import { assignment, startReplica } from '@naru/replicas/testing'
import {
  type AcknowledgementBatch,
  decodeSnapshot,
  type EncodedPage,
  encodeSnapshot,
  type LogLineage,
  RateLimiter,
  type ShareSnapshot,
} from '@naru/share-partition'
import type { FetchLimits } from '../leader/share-fetch.ts'
import {
  type ShareFetchRequest,
  SharePartitions,
  type ShareResponse,
} from '../leader/share-partitions.ts'
import type { LoadedShareState, LoadRequest, ShareGroupSettings } from '../ports.ts'

export const topicId = 'AAAAAAAAAAAAAAAAAAAAAA'
export const writeMs = 10

const defaultSettings: ShareGroupSettings = {
  lockDurationMs: 30_000,
  deliveryCountLimit: 5,
  maxRecordLocks: 2_000,
  maxWaitingRecords: 10_000,
  windowType: 'records',
  retryBackoffMs: 0,
  retryBackoffMaxMs: 60_000,
  isOrderedByKey: false,
  hasDeadLetterQueue: false,
  offsetReset: 'earliest',
  isReadCommitted: false,
  isRenewEnabled: true,
  maxDelayMs: 0,
  isPaused: false,
  maxRecordsPerSecond: Number.POSITIVE_INFINITY,
  deadLetters: undefined,
}

interface StoredState {
  snapshot: ShareSnapshot | undefined
  lineage: LogLineage
  pages?: Map<bigint, EncodedPage>
}

class FakeStore {
  readonly states = new Map<number, StoredState>()
  loads = 0
  writes = 0
  loadError: KafkaError | undefined
  writeError: KafkaError | undefined
  isAddedPartition = false
  isOverLimit = false
  isPaged = false
  readonly #rates = new RateLimiter()
  readonly #clock: SimulatedClock

  constructor(clock: SimulatedClock) {
    this.#clock = clock
  }

  async load({ groupId, partition }: LoadRequest): Promise<Result<LoadedShareState>> {
    this.loads++
    await this.#clock.sleep(writeMs)
    if (this.loadError !== undefined) return this.loadError
    const state = { snapshot: undefined, lineage: [], ...this.states.get(partition) }
    this.states.set(partition, state)
    const pages = [...(state.pages ?? [])].map(([offset, encoded]) => ({ offset, encoded }))
    const store = this
    return {
      snapshot: state.snapshot && { ...state.snapshot, lineage: state.lineage },
      pages: pages.sort((a, b) => Number(a.offset - b.offset)),
      isAddedPartition: this.isAddedPartition,
      isOverLimit: this.isOverLimit,
      get isPaged() {
        return store.isPaged
      },
      write: async (written, changes) => {
        this.writes++
        await this.#clock.sleep(writeMs)
        if (this.states.get(partition) !== state) return kafkaErrors.FENCED_STATE_EPOCH
        if (this.writeError !== undefined) return this.writeError
        const { lineage, ...snapshot } = decodeSnapshot(encodeSnapshot(written))
        const all = [...new Map([...(state.pages ?? []), ...changes])]
        Object.assign(state, { snapshot, lineage, pages: new Map(all.filter(([, page]) => page)) })
        return undefined
      },
      reserve: async (request) =>
        this.#rates.reserve({ ...request, groupId }, this.#clock.monotonic()),
    }
  }
}

export class TestLeader {
  readonly clock = new SimulatedClock()
  readonly memory = new MemoryPool(64 << 20, this.clock)
  readonly store = new FakeStore(this.clock)
  readonly replicas: LocalReplica[] = []
  readonly warnings: string[] = []
  /** The offsets whose dead letters were written. */
  readonly deadLetters: number[] = []
  deadLetterError: KafkaError | undefined
  denial: KafkaError | undefined
  settings = defaultSettings
  readonly shares = new SharePartitions({
    batchCacheBytes: 32 << 20,
    clock: this.clock,
    logger: { ...silentLogger, warn: (event) => this.warnings.push(event) },
    metadata: { image: emptyImage(), isCurrent: async () => true },
    partitions: {
      topicName: (id) => (id === topicId ? 'orders' : undefined),
      getLeader: (_topic, partition) => {
        const replica = this.replicas[partition]
        if (replica === undefined) return kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION
        return replica.isLeading ? replica : kafkaErrors.NOT_LEADER_OR_FOLLOWER
      },
    },
    store: this.store,
    deadLetters: {
      // Writes one offset at a time, and slowly.
      write: async ({ ranges }) => {
        await this.clock.sleep(10 * writeMs)
        const offset = ranges[0]?.firstOffset as bigint
        if (this.deadLetterError === undefined) this.deadLetters.push(Number(offset))
        return this.deadLetterError ?? offset
      },
    },
    settingsOf: () => this.settings,
    maxSessions: 20,
    sharePercent: 50,
  })
  #assignment = { ...assignment, leader: 1, replicas: [1], isr: [1] }

  static async start(settings: Partial<ShareGroupSettings> = {}, partitionCount = 1) {
    const leader = new TestLeader()
    leader.settings = { ...defaultSettings, ...settings }
    for (let partition = 0; partition < partitionCount; partition++) {
      const { replica } = await leader.clock.drive(startReplica(leader.clock, leader.#assignment))
      leader.replicas.push(Object.assign(replica, { partition }))
    }
    return leader
  }

  get replica(): LocalReplica {
    return this.replicas[0] as LocalReplica
  }

  member(memberId: string, principal = 'User:alice'): TestMember {
    return new TestMember(this, memberId, principal)
  }

  /** Appends one batch, and waits until it is committed. */
  append(
    records: number | readonly Partial<Record>[],
    { partition = 0, ...options }: BatchOptions & { partition?: number } = {},
  ): Promise<void> {
    const timestamp = BigInt(this.clock.now())
    const defaults = { key: null, value: Buffer.alloc(100), headers: [], timestamp }
    const fields =
      typeof records === 'number' ? Array.from({ length: records }, () => ({})) : records
    const batch = encodeBatch(
      fields.map((record) => ({ ...defaults, ...record })),
      options,
    )
    return this.appendBatch(batch, partition)
  }

  async appendBatch(batch: Buffer, partition = 0): Promise<void> {
    const replica = this.replicas[partition] as LocalReplica
    appendFromCoordinator(replica, batch)
    while (replica.leader?.highWatermark !== replica.log.logEndOffset) await this.clock.step()
  }

  /** Starts a new leader epoch for partition 0. This broker is node 1. */
  elect(leader: number): void {
    const leaderEpoch = this.#assignment.leaderEpoch + 1
    this.#assignment = { ...this.#assignment, leader, leaderEpoch }
    this.replica.applyAssignment(this.#assignment)
  }

  /** Elects this broker again, after its log has lost the records from `endOffset` on. */
  async electUncleanly(endOffset: bigint): Promise<void> {
    this.elect(-1)
    await this.clock.drive(this.replica.directory.truncate(this.replica.log, endOffset))
    this.elect(1)
  }

  /** Moves the start offset of partition 0. */
  async reset(endOffset: bigint): Promise<KafkaError | undefined> {
    const lineage = await this.shares.locate({ topicId, partition: 0, startOffset: endOffset })
    if (isError(lineage)) return lineage
    this.store.states.set(0, { snapshot: { endOffset, ranges: [] }, lineage })
    return undefined
  }

  advance(ms: number): Promise<void> {
    return this.clock.drive(this.clock.sleep(ms))
  }
}

const typeCodes = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 }

export function ack(type: keyof typeof typeCodes, first: number, last = first) {
  const acknowledgeTypes = [typeCodes[type]]
  return { firstOffset: BigInt(first), lastOffset: BigInt(last), acknowledgeTypes }
}

export interface FetchOptions extends Partial<Omit<FetchLimits, 'memory'>> {
  /** The acknowledgements for partition 0. */
  readonly acks?: readonly AcknowledgementBatch[]
  readonly overrides?: Partial<ShareFetchRequest>
}

/** A response, with its ranges as `partition:first-last#deliveryCount`. */
export interface Fetched {
  readonly acquired: string[]
  /** The names of the request's error, or else of its partitions' errors. */
  readonly errors: string[]
  readonly inherited?: string[]
  readonly hasRecords?: boolean | undefined
  readonly records: Buffer
  readonly allocatedBytes: number
}

export class TestMember {
  epoch = 0
  readonly #leader: TestLeader
  readonly #memberId: string
  readonly #principal: string
  readonly #listeners = new Set<() => void>()

  constructor(leader: TestLeader, memberId: string, principal: string) {
    this.#leader = leader
    this.#memberId = memberId
    this.#principal = principal
  }

  fetch(options: FetchOptions = {}): Promise<Fetched> {
    return this.#leader.clock.drive(this.startFetch(options))
  }

  /** Does not advance the clock. */
  async startFetch({ acks = [], overrides, ...options }: FetchOptions = {}): Promise<Fetched> {
    const memory = new FetchMemory(this.#leader.memory, new BufferPool(0))
    const defaults = { maxWaitMs: 500, minBytes: 1, maxBytes: 8 << 20, maxRecords: 500 }
    const response = await this.#leader.shares.fetch({
      ...this.#request(acks),
      forgotten: [],
      limits: { ...defaults, isRecordLimit: true, memory, ...options },
      onClose: (callback) => this.#listeners.add(callback),
      onDisconnect: (callback) => {
        this.#listeners.add(callback)
        return () => this.#listeners.delete(callback)
      },
      ...overrides,
    })
    const allocatedBytes = memory.finish()?.bytes ?? 0
    memory.release()
    return { ...summarize(response), allocatedBytes }
  }

  /** Resolves with the names of the errors. */
  async acknowledge(...acks: AcknowledgementBatch[]): Promise<string[]> {
    const { clock, shares } = this.#leader
    return summarize(await clock.drive(shares.acknowledge(this.#request(acks)))).errors
  }

  close(...acks: AcknowledgementBatch[]): Promise<string[]> {
    this.epoch = -1
    return this.acknowledge(...acks)
  }

  disconnect(): void {
    for (const listener of this.#listeners) listener()
  }

  #request(acks: readonly AcknowledgementBatch[]) {
    return {
      groupId: 'workers',
      memberId: this.#memberId,
      principal: this.#principal,
      sessionEpoch: this.epoch++,
      isRenewAck: acks.some(({ acknowledgeTypes }) => acknowledgeTypes.includes(typeCodes.renew)),
      partitions: this.#leader.replicas.map(({ partition }) => ({
        topicId,
        partition,
        acknowledgements: partition === 0 ? acks : [],
      })),
      authorize: () => this.#leader.denial,
    }
  }
}

function summarize(response: Result<ShareResponse>): Omit<Fetched, 'allocatedBytes'> {
  if (isError(response)) return { acquired: [], errors: [response.name], records: Buffer.alloc(0) }
  const { partitions, hasRecords } = response
  return {
    hasRecords,
    acquired: partitions.flatMap(({ partition, acquired = [] }) =>
      acquired.map((r) => `${partition}:${r.firstOffset}-${r.lastOffset}#${r.deliveryCount}`),
    ),
    inherited: partitions.flatMap(({ inherited = [] }) =>
      inherited.map((r) => `${r.firstOffset}-${r.lastOffset}`),
    ),
    errors: partitions.flatMap(({ fetchError, acknowledgeError }) =>
      [acknowledgeError, fetchError].flatMap((error) => error?.name ?? []),
    ),
    records: Buffer.concat(partitions.flatMap(({ records }) => records ?? [])),
  }
}
