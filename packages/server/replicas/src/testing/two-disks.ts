/** Fixture: a controller, and broker 1 with the simulated log directories `/a` and `/b`. */
import { MemoryPool, silentLogger, sleep, TimeSlicer } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedDisk, trustedTime } from '@naru/fakes'
import { DiskQueue, DiskReserve, LogDirectory, OpenFiles, retryingFileSystem } from '@naru/log'
import { type Command, cloneImage, type MetadataImage, replay } from '@naru/metadata'
import { idOf, TestCluster } from '@naru/metadata/testing'
import { isError, kafkaErrors } from '@naru/model'
import { batchesOf, encodeBatch } from '@naru/records'
import { AppendAdmission, BatchCacheBudget, Throttle } from '@naru/replication'
import { ReplicaMoves, type ReplicaMovesOptions } from '../log-dirs/replica-moves.ts'
import { BatchStreamer } from '../partitions/batch-streamer.ts'
import type { Deletion } from '../partitions/deletion-confirmations.ts'
import type { LocalReplica } from '../partitions/local-replica.ts'
import { Partitions } from '../partitions/partitions.ts'
import { Rejections } from '../partitions/rejections.ts'
import { isAssignedLog } from '../partitions/replica-logs.ts'
import { appendInOrder, clientOrigin } from '../records/append.ts'
import { TopicConfigs } from '../topic-configs.ts'

const journal = { fileCount: 3, fileBytes: 16 << 10, maxFileBytes: 16 << 10, maxFileCount: 3 }
const paths = new Map([
  [idOf(101), '/a'],
  [idOf(102), '/b'],
])

export class TwoDisks {
  readonly clock = new SimulatedClock()
  readonly random: SeededRandom
  readonly disk: SimulatedDisk
  readonly controller = new TestCluster()
  /** Every batch of metadata records since the topic was created. */
  readonly #pastRecords: TestCluster['records'][] = []
  readonly #initialImage: MetadataImage
  /** The values that were acknowledged, in order. */
  readonly acknowledged: string[] = []
  /** The disk space of `/b`, of which 1 MiB is reserved. Unmonitored if undefined. */
  usableBytes: number | undefined
  /** Whether stalls are noticed, as in a broker. */
  hasDiskQueues = false
  /** The deletions that the broker has confirmed. */
  readonly deletions: Deletion[] = []
  readonly cordoned = new Set<string>()
  /** While set, the controller receives no commands. They are kept in `delayed`. */
  isControllerDown = false
  readonly delayed: Command[] = []
  #image!: MetadataImage
  #serial = 0
  directories!: Map<string, LogDirectory>
  partitions!: Partitions
  moves!: ReplicaMoves
  throttle!: Throttle

  /** The only replica of `orders-0` is assigned to `/a`. */
  constructor(seed: number) {
    this.random = new SeededRandom(seed)
    this.disk = new SimulatedDisk(this.clock, this.random.split())
    for (const path of paths.values()) this.disk.install(`${path}/meta.properties`, '')
    this.controller.start(1, this.#registration([idOf(101)]))
    this.controller.unfence(1)
    this.controller.topic([1])
    this.#initialImage = cloneImage(this.controller.image)
  }

  get replica(): LocalReplica {
    return this.partitions.get('orders', 0) as LocalReplica
  }

  get isMoving(): boolean {
    return [...this.directories.values()].some((directory) =>
      this.moves.describe(directory).some(({ isFuture }) => isFuture),
    )
  }

  /** Starts as a broker does. With `isStale`, it opens its logs before it replays the metadata. */
  start({ isStale = false } = {}): Promise<void> {
    return this.clock.drive(this.#start(isStale))
  }

  /** Has the controller decide a command, and applies the result to the broker. */
  async submit(command: Command): Promise<object> {
    const response = this.controller.run(command)
    await this.#publish()
    return response
  }

  /** Has the controller decide a command that the broker sees only at its next startup. */
  submitWhileDown(command: Command): void {
    this.controller.run(command)
    this.#pastRecords.push(this.controller.records)
  }

  async move(path: string): Promise<string | undefined> {
    const [error] = await this.moves.alter([{ topic: 'orders', partition: 0, path }])
    return error?.name
  }

  /** Resolves with whether the record was acknowledged. */
  async write(): Promise<boolean> {
    const replica = this.partitions.getLeader('orders', 0)
    if (isError(replica)) return false
    const value = `<${++this.#serial}>`.padEnd(300)
    const bytes = encodeBatch([
      { key: null, value: Buffer.from(value), headers: [], timestamp: 1n },
    ])
    const request = {
      bytes,
      acks: -1,
      timeoutMs: 30_000,
      origin: clientOrigin,
      produceVersion: 12,
    } as const
    const { error } = await new Promise<{ error: unknown }>((done) =>
      appendInOrder(replica, request, done),
    )
    if (error === kafkaErrors.NONE) this.acknowledged.push(value.trim())
    return error === kafkaErrors.NONE
  }

  /** The values in the log, from its start offset. */
  async read(): Promise<string[]> {
    const { log } = this.replica
    await this.replica.open()
    const values: string[] = []
    for (let offset = log.logStartOffset; offset < log.confirmedOffset;) {
      const request = { offset, upTo: log.confirmedOffset, maxBytes: 1 << 20, minOneBatch: true }
      for (const batch of batchesOf(await log.read(request))) {
        values.push(/<\d+>(?= {9})/.exec(batch.toString('latin1'))?.[0] ?? '')
        offset++
      }
    }
    return values
  }

  until(condition: () => boolean): Promise<void> {
    const wait = async () => {
      const deadlineMs = this.clock.monotonic() + 120_000
      while (!condition()) {
        if (this.clock.monotonic() > deadlineMs) throw new Error(`Timed out until ${condition}`)
        await sleep(this.clock, 5)
      }
    }
    return this.clock.drive(wait())
  }

  /** The partition directories that hold segments, without the unique part of their names. */
  get logsOnDisk(): string[] {
    const segments = this.disk.paths().filter((path) => path.endsWith('.log'))
    const names = segments.map((path) => path.replace(/\/\d+\.log$/, '').replace(/\.\w{32}/, ''))
    return [...new Set(names)].sort()
  }

  async #start(isStale: boolean): Promise<void> {
    const { clock, controller } = this
    const image = cloneImage(isStale ? this.#initialImage : controller.image)
    this.#image = image
    const configs = new TopicConfigs(image, { nodeId: 1, topicDefaults: new Map() })
    const configOf = () => ({ ...configs.of('orders'), segmentBytes: 1_500, fileDeleteDelayMs: 1 })
    const directories = await this.#openDirectories(configOf)
    let isRegistered = false
    const partitions = new Partitions({
      nodeId: 1,
      image,
      directories,
      logger: silentLogger,
      deps: this.#replicaDependencies(),
      configOf,
      isRegistered: () => isRegistered,
      onDeleted: (deletions) => this.deletions.push(...deletions),
    })
    const throttle = new Throttle(clock)
    const moves = new ReplicaMoves({
      nodeId: 1,
      partitions,
      directories,
      throttle,
      clock,
      logger: silentLogger,
      metadata: this.#metadata(),
      cordons: { isCordoned: (path) => this.cordoned.has(path) },
      failedPaths: [],
      onFatal: (error) => {
        throw error
      },
    })
    Object.assign(this, { directories, partitions, moves, throttle })
    await partitions.initialize()
    for (const records of isStale ? this.#pastRecords : []) await this.#apply(records)
    controller.start(1, this.#registration([...paths.keys()]))
    isRegistered = true
    await this.#publish()
    await partitions.settleDirectories()
    await partitions.createMissingReplicas()
    await this.submit({ type: 'unfenceBroker', ...controller.key(1) })
    await moves.start(partitions.uncommittedMoves)
  }

  async #openDirectories(configOf: () => ReturnType<TopicConfigs['of']>) {
    const { clock, random, disk } = this
    const queues = [...paths.values()].map((path) => ({ path, disk: new DiskQueue(clock) }))
    const limits = { clock, logger: silentLogger, maxTransientFiles: 8, directories: queues }
    const fileSystem = this.hasDiskQueues ? retryingFileSystem(disk, limits) : disk
    const directories = new Map<string, LogDirectory>()
    const openFiles = new OpenFiles(fileSystem, 100)
    for (const [id, path] of paths) {
      const otherDirectories = [...paths.keys()].filter((other) => other !== id)
      const directory: LogDirectory = await LogDirectory.open({
        clock,
        random,
        fileSystem,
        openFiles,
        path,
        journal,
        configOf,
        logger: silentLogger,
        disk: queues.find((queue) => queue.path === path)?.disk,
        reserve: path === '/b' ? await this.#startReserve(path) : undefined,
        isAssigned: (name, topicId) =>
          isAssignedLog(this.#image, { nodeId: 1, name, topicId, otherDirectories }),
        onOffline: () => {
          this.partitions.onDirectoryFailure(directory)
          const key = this.controller.key(1)
          void this.submit({ type: 'reportOfflineDirectories', ...key, directories: [id] })
        },
      })
      directories.set(id, directory)
    }
    return directories
  }

  async #startReserve(path: string): Promise<DiskReserve | undefined> {
    if (this.usableBytes === undefined) return undefined
    const { clock, random, disk: fileSystem } = this
    fileSystem.diskSpace = async () => ({ totalBytes: 1 << 30, usableBytes: this.usableBytes ?? 0 })
    const reserve = new DiskReserve({
      path,
      fileSystem,
      clock,
      random,
      logger: silentLogger,
      reservedBytes: 1 << 20,
      isPrivileged: () => false,
    })
    await reserve.start()
    return reserve
  }

  #metadata(): ReplicaMovesOptions['metadata'] {
    const { controller } = this
    const submit = async (command: Command) => {
      await sleep(this.clock, 2)
      if (!this.isControllerDown) return this.submit(command)
      this.delayed.push(command)
      return kafkaErrors.REQUEST_TIMED_OUT
    }
    return {
      image: this.#image,
      isRegistered: true,
      submit: submit as ReplicaMovesOptions['metadata']['submit'],
      membership: {
        hasValidLease: true,
        get brokerEpoch() {
          return controller.key(1).brokerEpoch
        },
      },
    }
  }

  #replicaDependencies() {
    const { clock } = this
    const ignore = () => {}
    const slicer = new TimeSlicer(clock)
    return {
      nodeId: 1,
      clock,
      logger: silentLogger,
      maxLagMs: 5_000,
      brokers: {
        epochOf: () => 1n,
        isActive: () => true,
        isReachable: () => true,
        shareHost: () => false,
        impairmentOf: () => 0 as const,
      },
      recentBytes: new BatchCacheBudget(),
      admission: new AppendAdmission(clock, 5_000),
      slicer,
      streamer: new BatchStreamer(slicer, new MemoryPool(1 << 20, clock, 64 << 20)),
      clusterTime: trustedTime(clock),
      rejections: new Rejections(clock),
      isTrusted: () => true,
      isReassignmentThrottled: () => false,
      follow: ignore,
      unfollow: ignore,
      onLeadership: ignore,
      onProposalDue: ignore,
      onDiverged: ignore,
      onBrokerSettings: ignore,
    }
  }

  #registration(ids: readonly string[]) {
    return { directories: ids.map((directoryId) => this.controller.directory(1, { directoryId })) }
  }

  #publish(): Promise<void> {
    this.#pastRecords.push(this.controller.records)
    return this.#apply(this.controller.records)
  }

  #apply(records: TestCluster['records']): Promise<void> {
    for (const record of records) replay(this.#image, record)
    return this.partitions.applyRecords(records)
  }
}
