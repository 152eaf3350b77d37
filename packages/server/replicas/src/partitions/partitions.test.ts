// Tests how a broker manages its local replicas, on a simulated disk.
import { MemoryPool, silentLogger, TimeSlicer } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedDisk, trustedTime } from '@naru/fakes'
import { LogDirectory, OpenFiles } from '@naru/log'
import {
  type BrokerImage,
  configKey,
  emptyImage,
  type MetadataImage,
  type PartitionImage,
  replay,
  type TopicImage,
} from '@naru/metadata'
import { kafkaErrors, resourceTypes } from '@naru/model'
import { encodeBatch } from '@naru/records'
import { AppendAdmission, BatchCacheBudget, type FollowerReplica } from '@naru/replication'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { appendInOrder, clientOrigin } from '../records/append.ts'
import { TopicConfigs } from '../topic-configs.ts'
import { BatchStreamer } from './batch-streamer.ts'
import { LocalReplica } from './local-replica.ts'
import { Partitions } from './partitions.ts'
import { Rejections } from './rejections.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAAAA'
const directoryId = 'BBBBBBBBBBBBBBBBBBBBBA'
const journal = { fileCount: 3, fileBytes: 16 << 10, maxFileBytes: 16 << 10, maxFileCount: 3 }

function imageOfOneTopic(): MetadataImage {
  const image = emptyImage()
  replay(image, { type: 'topic', topicId, name: 'orders' })
  replay(image, {
    type: 'partition',
    topicId,
    partition: 0,
    replicas: [1],
    directories: [directoryId],
    isr: [1],
    leader: 1,
    leaderEpoch: 0,
    partitionEpoch: 0,
    elr: [],
    lastKnownElr: [],
    minIsr: 1,
    isFlushed: true,
    isRecovering: false,
    electionCause: 'clean',
    addingReplicas: [],
    removingReplicas: [],
    removedReplicas: [],
  })
  return image
}

class TestEnvironment {
  readonly clock = new SimulatedClock()
  readonly random = new SeededRandom(5)
  readonly disk = new SimulatedDisk(this.clock, this.random.split())
  readonly image = imageOfOneTopic()
  isRegistered = true
  isTrusted = true
  isHeld = false
  isReported = true
  /** Counts the notifications that retry follower subscriptions which arrived too early. */
  leaderNotifications = 0
  readonly corruptReplicas: LocalReplica[] = []
  followerCount = 0
  /** Whether the other brokers are eligible for the ISR. */
  isActive = true
  proposals = 0
  directory!: LogDirectory
  readonly directories = new Map<string, LogDirectory>()

  /** Starts the broker's replica management. */
  async start(topicDefaults = new Map<string, string>()): Promise<Partitions> {
    const configs = new TopicConfigs(this.image, { nodeId: 1, topicDefaults })
    const partitions = this.#start(configs)
    return this.clock.drive(partitions)
  }

  /** Begins a startup that the test will interrupt. */
  beginStartup(): void {
    void this.#start(new TopicConfigs(this.image, { nodeId: 1, topicDefaults: new Map() }))
  }

  async #start(configs: TopicConfigs): Promise<Partitions> {
    const { clock, image } = this
    this.directory = await this.open('/data', configs)
    this.directories.set(directoryId, this.directory)
    const slicer = new TimeSlicer(clock)
    const partitions = new Partitions({
      nodeId: 1,
      image,
      directories: this.directories,
      logger: silentLogger,
      deps: {
        nodeId: 1,
        clock,
        logger: silentLogger,
        brokers: {
          epochOf: () => 1n,
          isActive: () => this.isActive,
          isReachable: () => true,
          shareHost: () => false,
          impairmentOf: () => 0,
        },
        maxLagMs: 5_000,
        recentBytes: new BatchCacheBudget(),
        admission: new AppendAdmission(clock, 5_000),
        slicer,
        streamer: new BatchStreamer(slicer, new MemoryPool(1 << 20, clock)),
        clusterTime: trustedTime(clock),
        rejections: new Rejections(clock),
        isTrusted: () => this.isTrusted,
        isHeld: () => this.isHeld,
        follow: () => {
          this.followerCount++
        },
        unfollow: () => {
          this.followerCount--
        },
        onLeadership: () => {
          this.leaderNotifications++
        },
        onProposalDue: () => {
          this.proposals++
        },
        onDiverged() {},
        onDamage: (replica) => this.corruptReplicas.push(replica),
        onBrokerSettings() {},
        isReassignmentThrottled: () => false,
      },
      configOf: (topic) => configs.of(topic),
      isRegistered: () => this.isRegistered,
      onDeleted() {},
    })
    await partitions.initialize()
    if (this.isReported) await partitions.createMissingReplicas()
    return partitions
  }

  async open(path: string, configs: TopicConfigs): Promise<LogDirectory> {
    const { clock, random, disk } = this
    await disk.makeDirectory(path)
    await disk.syncDirectory('/')
    return LogDirectory.open({
      clock,
      random,
      logger: silentLogger,
      fileSystem: disk,
      path,
      journal,
      openFiles: new OpenFiles(disk, 100),
      configOf: () => configs.of('orders'),
      onOffline: (error) => {
        throw error
      },
    })
  }
}

describe('the flush mode of a recovered log', () => {
  it('follows the topic config even if the broker crashed before applying it', async () => {
    const env = new TestEnvironment()
    const before = await env.start(new Map([['naru.flush', 'never']]))
    expect(before.get('orders', 0)?.log.flushMode).toBe('never')
    env.disk.crash()
    const key = configKey(resourceTypes.topic, 'orders')
    env.image.configs.set(key, new Map([['naru.flush', 'ack']]))
    const after = await env.start(new Map([['naru.flush', 'never']]))
    expect(after.get('orders', 0)?.log.flushMode).toBe('ack')
  })

  it('follows the broker config after a clean restart and is persisted', async () => {
    const env = new TestEnvironment()
    await env.start(new Map([['naru.flush', 'never']]))
    await env.clock.drive(env.directory.close())
    await env.start()
    expect(env.directory.logs.get('orders-0')?.flushMode).toBe('ack')
    env.disk.losePower()
    await env.start()
    expect(env.directory.logs.get('orders-0')?.flushMode).toBe('ack')
  })
})

it('a log without a valid identity takes its partition offline and is not replaced', async () => {
  const env = new TestEnvironment()
  await env.start()
  await env.clock.drive(env.directory.close())
  env.disk.file('/data/orders-0/partition.metadata')?.flipBit(50)
  const segment = '/data/orders-0/00000000000000000000.log'
  const file = await env.clock.drive(env.disk.open(segment, 'write'))
  await env.clock.drive(file.close())
  const partitions = await env.start()
  expect(partitions.get('orders', 0)).toBeUndefined()
  expect(env.disk.file(segment)).toBeDefined()
})

it('a clusterRestore record has every replica observe the start or the end of a hold', async () => {
  const env = new TestEnvironment()
  const partitions = await env.start()
  const replica = partitions.get('orders', 0) as LocalReplica
  await env.clock.drive(replica.open())
  const record = {
    type: 'clusterRestore',
    phase: 'loading',
    choice: 'store',
    ownerEpoch: 1,
    leaderEpoch: 1,
  } as const
  env.isHeld = true
  await env.clock.drive(partitions.applyRecords([record]))
  expect(replica.phase).toBe('waiting')
  env.isHeld = false
  // The assignment dates from the hold, and the record that ends it may also replace that.
  replica.onRepairAttempted()
  expect(replica.phase).toBe('waiting')
  await env.clock.drive(partitions.applyRecords([record]))
  expect(replica.phase).toBe('leader')
})

describe('partition lookup', () => {
  it('returns a partition led by this broker; unreplicated operations also require a live session', async () => {
    const env = new TestEnvironment()
    const partitions = await env.start()
    const replica = partitions.get('orders', 0)
    expect(partitions.getLeader('orders', 0)).toBe(replica)
    expect(partitions.getTrustedLeader('orders', 0)).toBe(replica)
    env.isTrusted = false
    expect(partitions.getLeader('orders', 0)).toBe(replica)
    expect(partitions.getTrustedLeader('orders', 0)).toBe(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    expect(partitions.getLeader('orders', 1)).toBe(kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION)
  })

  it('returns NOT_LEADER_OR_FOLLOWER for a partition that is in the metadata but not open', async () => {
    const env = new TestEnvironment()
    env.isReported = false
    const partitions = await env.start()
    for (const lookup of ['getLeader', 'getTrustedLeader', 'getReplica'] as const) {
      expect(partitions[lookup]('orders', 0)).toBe(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    }
  })

  it('does not return a deleted topic while one with the same name is being created', async () => {
    const env = new TestEnvironment()
    const partitions = await env.start()
    await env.clock.drive(Promise.resolve(partitions.get('orders', 0)?.open()))
    expect(partitions.leaderReplica(topicId, 0)).toBeDefined()
    const topic = env.image.topics.get('orders')
    const [first] = topic?.partitions ?? []
    if (topic === undefined || first === undefined) throw new Error('Expected orders-0 to exist')
    const other = { ...topic, topicId: 'CCCCCCCCCCCCCCCCCCCCCA' }
    const { topicId: otherId } = other
    env.image.topics.set('orders', { ...other, partitions: [{ ...first, topicId: otherId }] })
    env.image.topicsById.set(otherId, other)
    expect(partitions.getLeader('orders', 0)).toBe(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    expect(partitions.leaderReplica(otherId, 0)).toBeUndefined()
  })

  it('returns NOT_LEADER_OR_FOLLOWER until this incarnation is registered', async () => {
    const env = new TestEnvironment()
    env.isRegistered = false
    const partitions = await env.start()
    expect(partitions.getLeader('orders', 0)).toBe(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    await env.clock.drive(Promise.resolve(partitions.get('orders', 0)?.open()))
    expect(partitions.leaderReplica(topicId, 0)).toBeUndefined()
  })

  it('returns NOT_LEADER_OR_FOLLOWER if the partition has another leader or none', async () => {
    const env = new TestEnvironment()
    const partitions = await env.start()
    const topic = env.image.topics.get('orders')
    const state = topic?.partitions[0]
    if (topic === undefined || state === undefined) throw new Error('Expected orders-0 to exist')
    for (const leader of [-1, 2]) {
      topic.partitions[0] = { ...state, leader, leaderEpoch: state.leaderEpoch + 1 }
      expect(partitions.getLeader('orders', 0)).toBe(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    }
  })
})

describe('a log that failed to load with EMFILE', () => {
  it('is loaded on the next request', async () => {
    const env = new TestEnvironment()
    const replica = (await env.start()).get('orders', 0) as LocalReplica
    env.disk.fault = () => 'EMFILE'
    await expect(env.clock.drive(replica.open())).rejects.toThrow('EMFILE')
    env.disk.fault = () => undefined
    expect(await env.clock.drive(replica.open())).toBeDefined()
  })

  it('is retried after a backoff if it has followers', async () => {
    const env = new TestEnvironment()
    const partitions = await env.start()
    const [state] = (env.image.topics.get('orders') as TopicImage).partitions
    const replicated = {
      ...(state as PartitionImage),
      type: 'partition',
      replicas: [1, 2],
    } as const
    replay(env.image, replicated)
    env.disk.fault = () => 'EMFILE'
    await env.clock.drive(partitions.applyRecords([replicated]))
    await env.clock.drive(env.clock.sleep(500))
    expect(partitions.get('orders', 0)?.leader).toBeUndefined()
    env.disk.fault = () => undefined
    await env.clock.drive(env.clock.sleep(1_500))
    expect(partitions.get('orders', 0)?.leader).toBeDefined()
  })
})

it('a replica reassigned away and immediately back uses its new directory', async () => {
  const env = new TestEnvironment()
  const partitions = await env.start()
  const other = 'BBBBBBBBBBBBBBBBBBBBBB'
  const configs = new TopicConfigs(env.image, { nodeId: 1, topicDefaults: new Map() })
  const directory = await env.clock.drive(env.open('/other', configs))
  env.directories.set(other, directory)
  const topic = env.image.topics.get('orders') as TopicImage
  const [before] = topic.partitions as [PartitionImage]
  const after = { ...before, directories: before.directories.map(() => other) }
  replay(env.image, { type: 'partition', ...after })
  await env.clock.drive(partitions.applyRecords([{ type: 'partition', ...after }]))
  expect(partitions.get('orders', 0)?.directory).toBe(directory)
  expect(env.directory.logs.size).toBe(0)
})

it.each([
  { addingReplicas: [1], suffix: 'delete' },
  { addingReplicas: [], suffix: 'stray' },
])('a misplaced log gets the suffix $suffix if $addingReplicas are added', async (row) => {
  const env = new TestEnvironment()
  await env.start()
  const other = 'BBBBBBBBBBBBBBBBBBBBBB'
  const configs = new TopicConfigs(env.image, { nodeId: 1, topicDefaults: new Map() })
  env.disk.crash()
  env.directories.set(other, await env.clock.drive(env.open('/other', configs)))
  const [before] = (env.image.topics.get('orders') as TopicImage).partitions as [PartitionImage]
  const { addingReplicas, suffix } = row
  const placement = { replicas: [1, 2], directories: [other, other], addingReplicas }
  replay(env.image, { type: 'partition', ...before, ...placement, isr: [2], leader: 2 })
  const deleteLog = vi.spyOn(LogDirectory.prototype, 'deleteLog')
  onTestFinished(() => deleteLog.mockRestore())
  env.isReported = false
  await env.clock.drive((await env.start()).settleDirectories())
  expect(deleteLog.mock.calls.map(([, options]) => options)).toEqual([{ suffix }])
})

it('a replica is set aside if an outdated confirmation has hidden its removal', async () => {
  const env = new TestEnvironment()
  const partitions = await env.start()
  const [before] = (env.image.topics.get('orders') as TopicImage).partitions as [PartitionImage]
  const moved = { ...before, replicas: [2], isr: [2], leader: 2, removedReplicas: [1] }
  const records = [
    { type: 'partition', ...moved },
    { type: 'deletionConfirmed', topicId: before.topicId, partition: 0, nodeId: 1 },
  ] as const
  for (const record of records) replay(env.image, record)
  await env.clock.drive(partitions.applyRecords(records))
  expect(partitions.get('orders', 0)).toBeUndefined()
  expect(env.disk.paths().filter((path) => path.includes('orders-0'))).toContainEqual(
    expect.stringContaining('stray'),
  )
})

it.each([
  ['is in sync', { replicas: [1, 2], isr: [1, 2] }, false],
  ['is out of sync', { replicas: [1, 2] }, true],
  ['was removed, and may still have its log', { removedReplicas: [2] }, true],
  ['was removed from an unregistered broker', { removedReplicas: [3] }, false],
])('tells whether a replica lags if it %s', async (_, change, isLagging) => {
  const env = new TestEnvironment()
  const partitions = await env.start()
  const [before] = (env.image.topics.get('orders') as TopicImage).partitions as [PartitionImage]
  env.image.brokers.set(2, { nodeId: 2 } as BrokerImage)
  replay(env.image, { type: 'partition', ...before, ...change })
  expect(partitions.hasLaggingReplica(partitions.get('orders', 0) as LocalReplica)).toBe(isLagging)
})

describe('a change of leaders and ISRs', () => {
  /** Broker 2 leads all partitions. `elect` makes this broker the leader of some, in the image. */
  async function setUp(count: number) {
    const env = new TestEnvironment()
    const { partitions: states } = env.image.topics.get('orders') as TopicImage
    const shared = { replicas: [1, 2], isr: [1, 2], directories: [directoryId, directoryId] }
    const first = { ...(states[0] as PartitionImage), ...shared, leader: 2 }
    for (let partition = 0; partition < count; partition++)
      replay(env.image, { ...first, type: 'partition', partition })
    const partitions = await env.start()
    await env.clock.drive(Promise.all([...partitions.all()].map((replica) => replica.open())))
    const elected = { ...first, leader: 1, isr: [1], leaderEpoch: 1, partitionEpoch: 1 }
    const elect = (numbers: readonly number[]) => {
      const changes = numbers.map((partition) => ({ ...elected, partition }))
      const record = { type: 'partitionStates', topicId, partitions: changes } as const
      replay(env.image, record)
      return record
    }
    const commit = (partition: number) => {
      const replica = partitions.get('orders', partition) as LocalReplica
      const follower = replica.followerReplica as FollowerReplica
      const offsets = { id: 1, logStartOffset: 0n, highWatermark: 1n }
      const records = encodeBatch([{ key: null, value: null, headers: [], timestamp: 1n }])
      records.writeInt32BE(0, 12)
      follower.subscribe(1)
      follower.handleAccepted({ ...offsets, highWatermark: 0n })
      follower.handleBatches({ ...offsets, records })
      return env.clock.drive(env.clock.sleep(1_000))
    }
    return { env, partitions, elect, commit, states }
  }

  function ledLogs(partitions: Partitions): string[] {
    const led = [...partitions.all()].filter((replica) => replica.leaderReplica?.core.isReplicated)
    return led.map(({ log }) => log.name)
  }

  it('visits only the changed replicas, and loads no log again', async () => {
    const { env, partitions, elect } = await setUp(10)
    using assigned = vi.spyOn(LocalReplica.prototype, 'applyAssignment')
    using opened = vi.spyOn(LocalReplica.prototype, 'open')
    await env.clock.drive(partitions.applyRecords([elect([3, 7])]))
    expect(assigned.mock.contexts).toMatchObject([{ partition: 3 }, { partition: 7 }])
    expect(opened).not.toHaveBeenCalled()
    expect(ledLogs(partitions)).toEqual(['orders-3', 'orders-7'])
  })

  it('yields to the event loop after 250 partitions', async () => {
    const { env, partitions, elect } = await setUp(1)
    const record = elect(Array(300).fill(0))
    using assigned = vi.spyOn(LocalReplica.prototype, 'applyAssignment')
    const applied = partitions.applyRecords([record, record])
    const nextTick = new Promise<void>((resolve) => env.clock.setImmediate(resolve))
    expect(await env.clock.drive(nextTick.then(() => assigned.mock.calls.length))).toBe(250)
    await env.clock.drive(applied)
    expect(assigned).toHaveBeenCalledTimes(600)
  })

  it('starts with the replicas that are being written to, even if their record is later', async () => {
    const { env, partitions, elect, commit } = await setUp(4)
    await commit(1)
    await env.clock.drive(env.clock.sleep(10_000))
    await commit(2)
    await commit(3)
    const leading = () => ledLogs(partitions)
    const applied = partitions.applyRecords([elect([...Array(1_000).fill(0), 1, 2])])
    const nextTick = () => new Promise<void>((resolve) => env.clock.setImmediate(resolve))
    const ticks = async () => {
      await nextTick()
      expect(leading()).toEqual(['orders-0', 'orders-2'])
      elect([3])
      await nextTick()
      expect(leading()).toEqual(['orders-0', 'orders-2', 'orders-3'])
    }
    await env.clock.drive(Promise.all([ticks(), applied]))
    expect(leading()).toHaveLength(4)
  })

  it('reads the truncations of a topic once for all its replicas that are being written to', async () => {
    const { env, partitions, elect, commit } = await setUp(3)
    for (const partition of [0, 1, 2]) await commit(partition)
    const record = elect([0, 1, 2, ...Array(300).fill(0)])
    using configReads = vi.spyOn(env.image.configs, 'get')
    await env.clock.drive(partitions.applyRecords([record]))
    // Once for the active replicas, and once for each of the record's two slices.
    expect(configReads).toHaveBeenCalledTimes(3)
    expect(ledLogs(partitions)).toHaveLength(3)
  })

  it('removes a replica that a later record has already reassigned in the image', async () => {
    const { env, partitions, elect, states } = await setUp(2)
    const record = elect([0, 1])
    const moved = { replicas: [2], isr: [2], leader: 2, leaderEpoch: 2, removedReplicas: [1] }
    replay(env.image, { ...(states[0] as PartitionImage), ...moved, type: 'partition' })
    await env.clock.drive(partitions.applyRecords([record]))
    expect(partitions.get('orders', 0)).toBeUndefined()
    expect(partitions.get('orders', 1)?.isLeading).toBe(true)
  })
})

it('a leader retries follower subscriptions when the replica set changes', async () => {
  const env = new TestEnvironment()
  const partitions = await env.start()
  const replica = partitions.get('orders', 0)
  const state = env.image.topics.get('orders')?.partitions[0]
  if (replica === undefined || state === undefined) throw new Error('Expected orders-0 to exist')
  await env.clock.drive(replica.open())
  const before = env.leaderNotifications
  replica.applyAssignment({ ...state, replicas: [1, 2], partitionEpoch: state.partitionEpoch + 1 })
  expect(env.leaderNotifications).toBe(before + 1)
})

describe('a replica that is removed while its log is loading', () => {
  it('does not become leader', async () => {
    const env = new TestEnvironment()
    const partitions = await env.start()
    const replica = partitions.get('orders', 0) as LocalReplica
    const opened = replica.open()
    const record = { type: 'removeTopic', topicId, pendingBrokers: [1] } as const
    replay(env.image, record)
    await env.clock.drive(partitions.applyRecords([record]))
    await env.clock.drive(opened.catch(() => {}))
    expect(partitions.get('orders', 0)).toBeUndefined()
    expect(replica.leaderReplica).toBeUndefined()
  })

  it('does not become a follower', async () => {
    const env = new TestEnvironment()
    const partitions = await env.start()
    const replica = partitions.get('orders', 0) as LocalReplica
    const [state] = env.image.topics.get('orders')?.partitions ?? []
    if (state === undefined) throw new Error('Expected orders-0 to exist')
    const record = { ...state, type: 'partition', leader: 2, leaderEpoch: 1 } as const
    replica.applyAssignment({ ...state, replicas: [2, 1], leader: 2, leaderEpoch: 1 })
    const opened = replica.open()
    const reassigned = { ...record, replicas: [2], isr: [2], removedReplicas: [1] }
    replay(env.image, reassigned)
    await env.clock.drive(partitions.applyRecords([reassigned]))
    await env.clock.drive(opened.catch(() => {}))
    expect(partitions.get('orders', 0)).toBeUndefined()
    expect(env.followerCount).toBe(0)
  })
})

it('DeleteRecords reports only a durable log start offset, even across leader epochs', async () => {
  const env = new TestEnvironment()
  const partitions = await env.start()
  const replica = partitions.get('orders', 0) as LocalReplica
  const [state] = env.image.topics.get('orders')?.partitions ?? []
  if (state === undefined) throw new Error('Expected orders-0 to exist')
  await env.clock.drive(replica.open())
  const bytes = encodeBatch([{ key: null, value: Buffer.alloc(9), headers: [], timestamp: 0n }])
  appendInOrder(
    replica,
    { bytes, origin: clientOrigin, produceVersion: 9, acks: 1, timeoutMs: 30_000 },
    () => {},
  )
  while (replica.leaderReplica?.core.highWatermark !== 1n) await env.clock.step()
  env.disk.delay = (operation, path) =>
    operation === 'rename' && path.endsWith('naru-checkpoint.tmp') ? 500 : 0
  void replica.deleteRecords(1n)
  while (replica.log.logStartOffset === 0n) await env.clock.step()
  replica.applyAssignment({ ...state, leaderEpoch: 1, partitionEpoch: 1 })
  expect(await env.clock.drive(replica.deleteRecords(0n))).toBe(1n)
  env.disk.crash()
  expect((await env.start()).get('orders', 0)?.log.logStartOffset).toBe(1n)
})

it('recovery ignores a producer snapshot below the first segment', async () => {
  const env = new TestEnvironment()
  const small = new Map([['segment.bytes', '200']])
  const replica = (await env.start(small)).get('orders', 0) as LocalReplica
  await env.clock.drive(replica.open())
  for (let sequence = 0; sequence < 6; sequence++) {
    const records = [{ key: null, value: Buffer.alloc(90), headers: [], timestamp: 0n }]
    const producer = { producerId: 7n, producerEpoch: 0, baseSequence: sequence }
    appendInOrder(
      replica,
      {
        bytes: encodeBatch(records, producer),
        origin: clientOrigin,
        produceVersion: 9,
        acks: -1,
        timeoutMs: 30_000,
      },
      () => {},
    )
    while (replica.leaderReplica?.core.highWatermark !== BigInt(sequence + 1))
      await env.clock.step()
  }
  const pause = () => new Promise<void>((resolve) => env.clock.setTimer(2_500, resolve))
  await env.clock.drive(pause())
  const snapshots = () => env.disk.paths().filter((path) => path.endsWith('.snapshot'))
  const [oldest] = snapshots().sort()
  if (oldest === undefined) throw new Error('Expected a producer snapshot at each segment start')
  const old = await env.clock.drive(env.disk.readFile(oldest))
  await env.clock.drive(replica.deleteRecords(6n))
  await env.clock.drive(pause())
  env.disk.crash()
  // Simulate a power loss: a deleted snapshot reappears, and the newer ones were not durable.
  for (const path of snapshots()) await env.clock.drive(env.disk.remove(path))
  const file = await env.clock.drive(env.disk.open(oldest, 'write'))
  await env.clock.drive(file.write([old], 0))
  const next = (await env.start(small)).get('orders', 0) as LocalReplica
  expect(Number(next.log.segments[0]?.baseOffset)).toBeGreaterThan(Number(oldest.slice(-29, -9)))
  const producers = await env.clock.drive(next.producers())
  const state = [...producers.entries()].flatMap(({ batches }) => batches)
  expect(state.map(({ lastSequence }) => lastSequence)).not.toContain(0)
})

describe('a missing log', () => {
  it('is not recreated until the loss is reported', async () => {
    const env = new TestEnvironment()
    env.isReported = false
    const partitions = await env.start()
    expect([...partitions.missingReplicas()]).toEqual([{ topicId, partition: 0, lost: 'unknown' }])
    await env.clock.drive(partitions.applySnapshot())
    expect(partitions.get('orders', 0)).toBeUndefined()
    await env.clock.drive(partitions.createMissingReplicas())
    expect(partitions.get('orders', 0)?.log.logEndOffset).toBe(0n)
    expect([...partitions.missingReplicas()]).toEqual([])
  })

  it('is reported as lost if it existed before the restart', async () => {
    const env = new TestEnvironment()
    await env.start()
    await env.clock.drive(env.directory.close())
    env.disk.lose('/data/orders-0')
    env.isReported = false
    const partitions = await env.start()
    expect([...partitions.missingReplicas()]).toEqual([
      { topicId, partition: 0, lost: 'everything' },
    ])
    // The loss is remembered across restarts until it is reported.
    env.disk.crash()
    const later = await env.start()
    expect([...later.missingReplicas()]).toEqual([{ topicId, partition: 0, lost: 'everything' }])
    await env.clock.drive(later.createMissingReplicas())
    await env.clock.drive(env.directory.checkpoint())
    env.disk.crash()
    await env.start()
    expect(env.directory.hasMissingLogs).toBe(false)
  })

  it.each([
    ['delete', 0],
    ['delete', 70_000],
    ['stray', 0],
  ] as const)('is not reported if it was renamed (%s, after %i ms)', async (suffix, ms) => {
    const env = new TestEnvironment()
    await env.start()
    const config = new TopicConfigs(env.image, { nodeId: 1, topicDefaults: new Map() }).of('orders')
    const request = { name: 'b-0', topicId, firstOffset: 0n, flushMode: 'ack', config } as const
    const log = await env.clock.drive(env.directory.createLog(request))
    await env.clock.drive(env.directory.checkpoint())
    await env.clock.drive(env.directory.deleteLog(log, { suffix }))
    await env.clock.drive(new Promise<void>((resolve) => env.clock.setTimer(ms, resolve)))
    await env.clock.settle()
    env.disk.crash()
    await env.start()
    expect(env.directory.hasMissingLogs).toBe(false)
  })

  it('is not reported if the startup that deletes it is interrupted at any step', async () => {
    for (let steps = 1; steps <= 60; steps++) {
      const env = new TestEnvironment()
      await env.start()
      await env.clock.drive(env.directory.checkpoint())
      const log = env.directory.logs.get('orders-0')
      if (log === undefined) throw new Error('Expected orders-0 to exist')
      await env.clock.drive(env.directory.deleteLog(log))
      env.disk.crash()
      env.beginStartup()
      await env.clock.settle()
      for (let step = 0; step < steps; step++) await env.clock.step()
      env.disk.crash()
      await env.start()
      expect(env.directory.hasMissingLogs, `after ${steps} steps`).toBe(false)
    }
  })

  it('is not reported if a reset is interrupted at any step', async () => {
    for (let steps = 1; steps <= 60; steps++) {
      const env = new TestEnvironment()
      const partitions = await env.start()
      const replica = partitions.get('orders', 0) as LocalReplica
      await env.clock.drive(replica.open())
      void env.directory.truncateFullyAndStartAt(replica.log, 37n)
      await env.clock.settle()
      for (let step = 0; step < steps; step++) await env.clock.step()
      env.disk.crash()
      await env.start()
      expect(env.directory.hasMissingLogs, `after ${steps} steps`).toBe(false)
    }
  })

  it('is not reported if recovery finds all logs', async () => {
    const env = new TestEnvironment()
    await env.start()
    env.disk.crash()
    env.isReported = false
    expect([...(await env.start()).missingReplicas()]).toEqual([])
  })
})

describe('a corrupt replica', () => {
  /** Corrupts a batch and triggers detection with a read. */
  async function setupCorruptReplica() {
    const env = new TestEnvironment()
    const partitions = await env.start()
    const replica = partitions.get('orders', 0) as LocalReplica
    await env.clock.drive(replica.open())
    const bytes = encodeBatch([{ key: null, value: Buffer.alloc(9), headers: [], timestamp: 0n }])
    appendInOrder(
      replica,
      { bytes, origin: clientOrigin, produceVersion: 9, acks: 1, timeoutMs: 30_000 },
      () => {},
    )
    while (replica.log.confirmedOffset === 0n) await env.clock.step()
    env.disk.file('/data/orders-0/00000000000000000000.log')?.flipBit(70)
    const read = () => replica.log.read({ offset: 0n, maxBytes: 1, upTo: 9n, minOneBatch: true })
    const error: unknown = await env.clock.drive(read()).catch((cause: unknown) => cause)
    return { env, replica, error }
  }

  it('is reported, and goes on leading', async () => {
    const { env, replica } = await setupCorruptReplica()
    expect(env.corruptReplicas).toEqual([replica])
    const [state] = env.image.topics.get('orders')?.partitions ?? []
    const next = { ...(state as NonNullable<typeof state>), leaderEpoch: 1, partitionEpoch: 1 }
    replica.applyAssignment(next)
    expect(replica.leaderReplica?.core.leaderEpoch).toBe(1)
  })

  it('has clients retry until the damage proves unrepairable', async () => {
    const { replica, error } = await setupCorruptReplica()
    expect(replica.toClientError(error).name).toBe('KAFKA_STORAGE_ERROR')
    replica.log.damage.isUnrepairable = true
    expect(replica.toClientError(error).name).toBe('CORRUPT_MESSAGE')
  })
})

it('quarantines a log under a name of at most 255 bytes', async () => {
  const env = new TestEnvironment()
  await env.start()
  const name = `${'long'.repeat(62)}x-0`
  const config = new TopicConfigs(env.image, { nodeId: 1, topicDefaults: new Map() }).of('orders')
  const request = { name, topicId, firstOffset: 0n, flushMode: 'ack', config } as const
  const log = await env.clock.drive(env.directory.createLog(request))
  await env.clock.drive(env.directory.deleteLog(log, { suffix: 'stray' }))
  const entries = await env.clock.drive(env.disk.list('/data'))
  expect(entries.find((entry) => entry.endsWith('-stray'))?.length).toBeLessThanOrEqual(255)
})

it('expands the ISR when a metadata snapshot unfences a follower', async () => {
  const env = new TestEnvironment()
  const partitions = await env.start()
  const replica = partitions.get('orders', 0)
  const state = env.image.topics.get('orders')?.partitions[0]
  if (replica === undefined || state === undefined) throw new Error('Expected orders-0 to exist')
  Object.assign(state, { replicas: [1, 2], directories: [directoryId, directoryId] })
  replica.applyAssignment(state)
  await env.clock.drive(replica.open())
  env.isActive = false
  const subscription = {
    id: 1,
    topicId,
    partition: 0,
    leaderEpoch: 0,
    nodeId: 2,
    brokerEpoch: 1n,
    logEndOffset: 0n,
    flushedOffset: 0n,
    lastEpoch: -1,
    logStartOffset: 0n,
  }
  expect(replica.leaderReplica?.subscribe(subscription)).toMatchObject({ kind: 'accepted' })
  expect(env.proposals).toBe(0)
  env.isActive = true
  await env.clock.drive(partitions.applySnapshot())
  expect(env.proposals).toBeGreaterThan(0)
})

it.each([
  ['deleteLog', { type: 'removeTopic', topicId, pendingBrokers: null }],
  [
    'setFlushMode',
    {
      type: 'config',
      resourceType: resourceTypes.topic,
      resourceName: 'orders',
      name: 'naru.flush',
      value: 'never',
    },
  ],
] as const)('runs %s on a bounded number of logs at a time', async (method, record) => {
  const env = new TestEnvironment()
  const first = env.image.topics.get('orders')!.partitions[0]!
  for (let partition = 1; partition < 20; partition++)
    replay(env.image, { ...first, type: 'partition', partition })
  const partitions = await env.start()
  const disk = Promise.withResolvers<void>()
  const operation = vi.spyOn(env.directory, method).mockReturnValue(disk.promise)
  replay(env.image, record)
  const applied = partitions.applyRecords([record])
  await env.clock.drive(env.clock.sleep(10))
  expect(operation).toHaveBeenCalledTimes(16)
  disk.resolve()
  await env.clock.drive(applied)
  expect(operation).toHaveBeenCalledTimes(20)
})
