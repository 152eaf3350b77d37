// Three brokers with real coordinators and channels, on a fake log and a faulty network.
import { SharedLimit, silentLogger } from '@naru/base'
import { memoryStorage } from '@naru/coordinators/testing'
import { SeededRandom, SimulatedClock } from '@naru/fakes'
import { TestCluster } from '@naru/metadata/testing'
import { isError, kafkaErrors, type Result, shareGroupStateTopic } from '@naru/model'
import { BrokerOperations } from '@naru/rpc/operations'
import { expect, it } from 'vitest'
import { LeaderChannel } from '../leader-channel.ts'
import type { LoadedShareState } from '../ports.ts'
import { ReplicatedShareState } from './replicated-share-state.ts'
import { ShareCoordinators } from './share-coordinators.ts'
import { registerStateOperations } from './state-operations.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAAAQ'
const key = { groupId: 'g', topicId, partition: 0 }
const request = { ...key, leaderEpoch: 0, partitionCount: 1, principal: 'User:a' }
const at = (endOffset: bigint) => ({ endOffset, ranges: [], lineage: [] })
const noPages = new Map()
const isEmpty = async () => undefined
const resetTo = (startOffset: bigint) => ({
  groupId: 'g',
  principal: 'User:a',
  offsets: [{ topicId, partition: 0, startOffset, lineage: [] }],
})

class Cluster {
  readonly clock = new SimulatedClock()
  readonly random: SeededRandom
  readonly reserve = { isExhausted: false }
  readonly image = new TestCluster(1, 2, 3).image
  readonly brokers = [1, 2, 3].map((nodeId) => this.#createBroker(nodeId))
  isShareGroup: () => Promise<Result<boolean>> = async () => true
  isNewTopic = false
  isImageCurrent = true
  lossRate = 0
  /** Holds back the next message of this operation, which seems lost, until `deliverLate`. */
  delayedOperation = ''
  deliverLate: () => Promise<unknown> = async () => {}
  readonly resumed: unknown[] = []
  messages = 0
  leaderId = 0
  #replica: { leader: object | undefined } | undefined
  #onDeposed = () => {}
  /** A batch for each offset. */
  readonly #batches: Buffer[] = []
  #committed = 0

  constructor(seed = 1) {
    this.random = new SeededRandom(seed)
    this.image.topics.set(shareGroupStateTopic, {} as never)
    this.image.topicsById.set(topicId, { partitions: [{}, {}] } as never)
    this.elect(1)
  }

  /** On a broker that is not the coordinator, unless there are elections. */
  get store(): ReplicatedShareState {
    return this.brokers[2]!.store
  }

  async load(changes = {}): Promise<LoadedShareState> {
    return (await this.clock.drive(this.store.load({ ...request, ...changes }))) as LoadedShareState
  }

  describe() {
    return this.clock.drive(this.store.describe('g'))
  }

  /** The new leader may lack the batches that were not committed. */
  elect(nodeId: number): void {
    if (this.#replica !== undefined) this.#replica.leader = undefined
    this.#onDeposed()
    if (this.random.chance(0.5)) this.#batches.length = this.#committed
    this.leaderId = nodeId
    this.#replica = this.#createReplica()
    this.brokers[nodeId - 1]!.coordinators.onElection(this.#replica as never)
    for (const { channel } of this.brokers) channel.onMetadataChanged()
  }

  #createReplica() {
    const batches = this.#batches
    const log = {
      logStartOffset: 0n,
      get logEndOffset() {
        return BigInt(batches.length)
      },
      read: async ({ offset }: { offset: bigint }) => batches[Number(offset)],
      append: (batch: Buffer, { recordCount }: { recordCount: number }) =>
        batches.push(...Array<Buffer>(recordCount).fill(batch)),
    }
    const core = Object.assign(Object.create(log), { leaderEpoch: 0 })
    const replica = {
      topic: shareGroupStateTopic,
      partition: 0,
      leader: core as object | undefined,
      leaderReplica: { core, onAppend() {} },
      log,
      isOnline: true,
      config: {},
      state: { replay() {} },
      deps: { clock: this.clock },
      directory: { admit() {}, reserve: this.reserve },
      watch: (onChange: () => void) => {
        this.#onDeposed = onChange
        return () => {}
      },
      whenAcknowledged: (offset: bigint, { acks }: { acks: number }, done: () => void) =>
        this.clock.setTimer(acks === 1 ? 0 : this.random.below(10), () => {
          if (replica.leader === undefined) return
          if (acks === -1) this.#committed = Math.max(this.#committed, Number(offset))
          done()
        }),
    }
    return replica
  }

  #createBroker(nodeId: number) {
    const { clock, image } = this
    const metadata = { image, isCurrent: async () => this.isImageCurrent }
    const operations: BrokerOperations = new BrokerOperations({
      nodeId,
      clock,
      peers: { callPeer: (peer, message) => this.#call(peer, message) },
    })
    const channel = new LeaderChannel({ nodeId, metadata, operations, clock })
    const memory = new SharedLimit({ subject: 'bytes', capacity: 1 << 20 })
    const findLeader = async () => this.leaderId
    const getTrustedLeader = () =>
      this.leaderId === nodeId ? this.#replica : kafkaErrors.NOT_LEADER_OR_FOLLOWER
    const coordinators = new ShareCoordinators({
      metadata,
      partitions: { getTrustedLeader } as never,
      topic: { name: shareGroupStateTopic, partitionFor: () => 0 } as never,
      memory,
      storage: memoryStorage(clock),
      commitTimeoutMs: 5_000,
      isShareGroup: () => this.isShareGroup(),
      isNewTopic: async () => {
        const isShareGroup = await this.isShareGroup()
        if (isError(isShareGroup)) return isShareGroup
        if (isShareGroup) return this.isNewTopic
        return kafkaErrors.GROUP_ID_NOT_FOUND.withMessage('Share group g does not exist')
      },
      recordTopics: async () => {},
      resumeDeadLetters: async (request) => this.resumed.push(request),
      clock,
      logger: silentLogger,
    })
    const stateOperations = registerStateOperations(channel, { findLeader }, coordinators)
    const store = new ReplicatedShareState(metadata, { ...stateOperations, locate: async () => [] })
    return { operations, channel, coordinators, memory, store }
  }

  /** A request that seems lost may still arrive, after later ones. */
  async #call(peer: number, { operation, payload }: { operation: string; payload: Buffer }) {
    const { clock, random } = this
    this.messages++
    const deliver = async (maxDelayMs: number) => {
      await clock.sleep(random.below(maxDelayMs))
      return this.brokers[peer - 1]!.operations.dispatch(operation, payload)
    }
    if (operation === this.delayedOperation) {
      this.delayedOperation = ''
      this.deliverLate = () => clock.drive(deliver(5))
      return undefined
    }
    if (!random.chance(this.lossRate)) return deliver(5)
    void deliver(100)
    return undefined
  }
}

it.each(Array.from({ length: 20 }, (_, seed) => seed))(
  'confirmed writes survive, and fenced ones fail, despite elections and delays (seed %i)',
  async (seed) => {
    const cluster = new Cluster(seed)
    const { clock, random } = cluster
    cluster.lossRate = 0.2
    const loads: LoadedShareState[] = []
    let [leaderEpoch, latestEpoch, written, confirmed] = [0, 0, 0n, 0n]
    const epochs = new Map<LoadedShareState, number>()
    const load = async () => {
      const [epoch, minimum] = [++leaderEpoch, confirmed]
      const state = await random.pick(cluster.brokers).store.load({ ...request, leaderEpoch })
      if (isError(state)) return
      expect(state.snapshot?.endOffset ?? 0n).toBeGreaterThanOrEqual(minimum)
      latestEpoch = Math.max(latestEpoch, epoch)
      epochs.set(state, epoch)
      loads.push(state)
    }
    const write = async () => {
      const state = loads.at(random.chance(0.8) ? -1 : -2)
      if (state === undefined) return
      const [offset, isFenced] = [++written, epochs.get(state)! < latestEpoch]
      const error = await state.write(at(offset), noPages)
      if (isFenced) expect(error?.name).toBe('FENCED_STATE_EPOCH')
      if (error === undefined && offset > confirmed) confirmed = offset
    }
    const calls: Promise<void>[] = []
    for (let step = 0; step < 150; step++) {
      if (random.chance(0.05)) cluster.elect(1 + random.below(3))
      calls.push(step === 0 || random.chance(0.1) ? load() : write())
      await clock.drive(clock.sleep(random.below(8)))
    }
    await clock.drive(Promise.all(calls).then(load))
    expect(confirmed).toBeGreaterThan(0n)
    const idle = cluster.brokers.filter((_, index) => index + 1 !== cluster.leaderId)
    expect(idle.map(({ memory }) => memory.used)).toEqual([0, 0])
  },
)

it('all partitions of a new topic count as added, once one has state', async () => {
  const cluster = new Cluster()
  cluster.isNewTopic = true
  expect((await cluster.load({ partitionCount: 2 })).isAddedPartition).toBe(true)
  cluster.isNewTopic = false
  expect((await cluster.load({ partitionCount: 2, partition: 1 })).isAddedPartition).toBe(true)
})

it('the writes of one tick share a message', async () => {
  const cluster = new Cluster()
  const states = [await cluster.load(), await cluster.load({ partition: 1 })]
  expect(states.map(({ isAddedPartition }) => isAddedPartition)).toEqual([false, true])
  cluster.messages = 0
  const writes = Promise.all(states.map((state) => state.write(at(4n), noPages)))
  expect(await cluster.clock.drive(writes)).toEqual([undefined, undefined])
  expect(cluster.messages).toBe(1)
})

it('a waiting write is retried as soon as there is a new coordinator', async () => {
  const cluster = new Cluster()
  const { clock } = cluster
  const state = await cluster.load()
  cluster.leaderId = 2
  const write = state.write(at(4n), noPages)
  await clock.drive(clock.sleep(1_000))
  cluster.elect(2)
  expect(
    await clock.drive(Promise.race([write, clock.sleep(30).then(() => 'late')])),
  ).toBeUndefined()
})

it('a coordinator that does not respond is reported as unavailable', async () => {
  const cluster = new Cluster()
  cluster.lossRate = 1
  expect(await cluster.describe()).toMatchObject({ name: 'COORDINATOR_NOT_AVAILABLE' })
})

it('state is created only for a share group, also if that is deleted during the load', async () => {
  const cluster = new Cluster()
  cluster.isShareGroup = async () => {
    cluster.isShareGroup = async () => false
    await cluster.store.delete({ groupId: 'g' }, isEmpty)
    return true
  }
  expect(await cluster.load()).toMatchObject({ message: 'Share group g does not exist' })
  expect(cluster.brokers[0]?.memory.used).toBe(0)
})

it('the state of a missing group is removed, unless its coordinator is unavailable', async () => {
  const cluster = new Cluster()
  const { clock } = cluster
  await clock.drive(cluster.store.reset(resetTo(3n), isEmpty))
  cluster.isShareGroup = async () => kafkaErrors.COORDINATOR_NOT_AVAILABLE
  await clock.drive(clock.sleep(61_000))
  expect(await cluster.describe()).toMatchObject([{ startOffset: 3n, leaderEpoch: -1 }])
  cluster.isShareGroup = async () => false
  await clock.drive(clock.sleep(61_000))
  expect(await cluster.describe()).toEqual([])
})

it('the state of a deleted topic is removed once the metadata is known to be current', async () => {
  const cluster = new Cluster()
  const { coordinators, memory } = cluster.brokers[0]!
  await cluster.load()
  cluster.image.topicsById.delete(topicId)
  for (const isCurrent of [false, true]) {
    cluster.isImageCurrent = isCurrent
    coordinators.onEvents([{ type: 'topicDeleted' }] as never)
    await cluster.describe()
    expect(memory.used === 0).toBe(isCurrent)
  }
})

it.each(['resetShareStateV1', 'deleteShareStateV1'])(
  'a message of %s that arrives after members have rejoined changes nothing',
  async (operation) => {
    const cluster = new Cluster()
    const { clock, store } = cluster
    await cluster.load()
    cluster.delayedOperation = operation
    expect(await clock.drive(store.reset(resetTo(9n), isEmpty))).toBeUndefined()
    expect(await clock.drive(store.delete({ groupId: 'g' }, isEmpty))).toBeUndefined()
    await clock.drive((await cluster.load()).write(at(4n), noPages))
    await cluster.deliverLate()
    expect(await cluster.describe()).toMatchObject([{ endOffset: 4n }])
  },
)

it('a reset is repeated after a concurrent write, but only while the group is empty', async () => {
  const cluster = new Cluster()
  const { clock, store } = cluster
  const state = await cluster.load()
  const checks = [() => state.write(at(4n), noPages), async () => kafkaErrors.NOT_COORDINATOR]
  const reset = () => clock.drive(store.reset(resetTo(9n), () => (checks.shift() ?? isEmpty)()))
  expect(await reset()).toBe(kafkaErrors.NOT_COORDINATOR)
  expect(await cluster.describe()).toMatchObject([{ endOffset: 4n }])
  checks.push(() => state.write(at(5n), noPages))
  expect(await reset()).toBeUndefined()
  expect(await cluster.describe()).toMatchObject([{ endOffset: 9n }])
})

it('the leaders of partitions with pending dead letters are asked to resume them', async () => {
  const cluster = new Cluster()
  const { clock } = cluster
  const range = { firstOffset: 0n, lastOffset: 0n, deliveryCount: 1, notBeforeMs: 0 }
  for (const [partition, deadLetterCause] of ([undefined, 'rejected'] as const).entries()) {
    const state = await cluster.load({ partition })
    await clock.drive(state.write({ ...at(1n), ranges: [{ ...range, deadLetterCause }] }, noPages))
  }
  await clock.drive(clock.sleep(61_000))
  expect(cluster.resumed).toEqual([{ ...key, partition: 1, principal: 'User:a' }])
})

it('a leader learns that its state is over the limit', async () => {
  const cluster = new Cluster()
  const state = await cluster.load()
  cluster.brokers[0]?.memory.charge('User:a', 1 << 20)
  expect(await cluster.clock.drive(state.write(at(1n), noPages))).toBeUndefined()
  expect(state.isOverLimit).toBe(true)
})

it('an exhausted disk rejects writes, but allows reads and deletions', async () => {
  const cluster = new Cluster()
  const { clock, store } = cluster
  const state = await cluster.load()
  await clock.drive(state.write(at(1n), noPages))
  cluster.reserve.isExhausted = true
  expect(await clock.drive(state.write(at(2n), noPages))).toMatchObject({
    name: 'KAFKA_STORAGE_ERROR',
  })
  expect(await cluster.describe()).toMatchObject([{ endOffset: 1n }])
  expect(await clock.drive(store.delete({ groupId: 'g' }, isEmpty))).toBeUndefined()
  expect(await cluster.describe()).toEqual([])
})

it('pages outlast elections, are loaded in several messages, and end with a reset', async () => {
  const cluster = new Cluster()
  const pages = Array.from({ length: 3_000 }, (_, at) => ({
    offset: BigInt(at),
    encoded: `\xff${at}`.repeat(80),
  }))
  const totals = { startOffset: 0n, unfinishedCount: 3_000, archivingCount: 0 }
  const write = (state: LoadedShareState, changes: [bigint, string | undefined][]) =>
    cluster.clock.drive(state.write({ ...at(3_000n), totals }, new Map(changes)))
  const state = await cluster.load()
  await write(
    state,
    pages.toReversed().map(({ offset, encoded }) => [offset, encoded]),
  )
  await write(state, [[0n, undefined]])
  cluster.elect(2)
  const loaded = await cluster.load()
  expect(loaded.pages).toEqual(pages.slice(1))
  await cluster.clock.drive(cluster.store.reset(resetTo(0n), isEmpty))
  cluster.elect(1)
  await write(await cluster.load(), [])
  expect((await cluster.load()).pages).toEqual([])
  await cluster.clock.drive(cluster.store.delete({ groupId: 'g' }, isEmpty))
  expect(cluster.brokers.map(({ memory }) => memory.used)).toEqual([0, 0, 0])
})
