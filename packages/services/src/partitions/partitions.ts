/** The partitions of this broker. Keeps them in line with the metadata. */
import type { Logger } from '@naru/base'
import { type Log, type LogDirectory, LogDirectoryError } from '@naru/log'
import {
  directoryOf,
  type MetadataImage,
  type MetadataRecord,
  type PartitionImage,
  type TopicImage,
} from '@naru/metadata'
import {
  type KafkaError,
  kafkaErrors,
  type NodeId,
  resourceTypes,
  type TopicConfig,
  type TopicId,
  topicPartitionKey,
} from '@naru/model'
import type { LeadingReplica } from '@naru/replication'
import type { Deletion } from './deletion-confirmations.ts'
import { PartitionHost, type ReplicaSurroundings } from './partition-host.ts'
import { ReplicaLoader } from './replica-loader.ts'
import { logOf, removeUnclaimedLogs, unlessOffline } from './replica-logs.ts'

export interface PartitionsOptions {
  readonly nodeId: NodeId
  readonly image: MetadataImage
  /** By directory id. */
  readonly directories: ReadonlyMap<string, LogDirectory>
  readonly logger: Logger
  readonly around: ReplicaSurroundings
  readonly configOf: (topic: string) => TopicConfig
  /** Whether this process is registered. Before that the metadata mean the previous process, which may have had more replicas. */
  readonly isRegistered: () => boolean
  /** Deletions that this broker has carried out. */
  readonly onDeleted: (deletions: readonly Deletion[]) => void
}

/** `unknown`: the previous process did not have the log either. */
export interface AbsentReplica {
  readonly topicId: TopicId
  readonly partition: number
  readonly lost: 'everything' | 'unknown'
}

const parallelCreations = 16
/** The event loop gets a turn after this many topics: the end of a broker may change thousands. */
const topicsPerTurn = 500

export class Partitions {
  readonly #options: PartitionsOptions
  readonly #hosts = new Map<string, PartitionHost[]>()
  /** Of the topics that have hosts, by name. */
  readonly #topicIds = new Map<string, TopicId>()
  readonly #loader: ReplicaLoader
  #topicsInTurn = 0
  #turn: Promise<void> = Promise.resolve()
  /** The controller knows the replicas that were missing at the start. */
  #isReported = false

  constructor(options: PartitionsOptions) {
    this.#options = options
    this.#loader = new ReplicaLoader(options.around.clock, options.logger)
  }

  get(topic: string, partition: number): PartitionHost | undefined {
    return this.#hosts.get(topic)?.[partition]
  }

  /** The partition if this broker leads it, else the error for clients. */
  leading(topic: string, partition: number): PartitionHost | KafkaError {
    const { image, nodeId } = this.#options
    const known = image.topics.get(topic)?.partitions[partition]
    if (known === undefined) return kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION
    if (known.leader !== nodeId) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
    const host = this.get(topic, partition)
    // The image is ahead: the replica is not open yet, or belongs to a deleted topic of that name.
    if (host?.topicId !== known.topicId) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
    return host.isLeading ? host : kafkaErrors.NOT_LEADER_OR_FOLLOWER
  }

  /** A replica in any role, else the error for clients. */
  replica(topic: string, partition: number): PartitionHost | KafkaError {
    const { image, nodeId } = this.#options
    const known = image.topics.get(topic)?.partitions[partition]
    if (known === undefined || known.leader === nodeId) return this.leading(topic, partition)
    const host = this.get(topic, partition)
    return host?.topicId === known.topicId ? host : kafkaErrors.NOT_LEADER_OR_FOLLOWER
  }

  /** Like `leading`, for answers that need no other replica. Refuses when this leader may have been replaced. */
  leadingAlone(topic: string, partition: number): PartitionHost | KafkaError {
    if (!this.#options.around.isTrusted()) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
    return this.leading(topic, partition)
  }

  /** For followers. Undefined when the partition does not lead here. */
  leadingReplica(topicId: TopicId, partition: number): LeadingReplica | undefined {
    const name = this.topicNamed(topicId)
    const host = name === undefined ? undefined : this.get(name, partition)
    return host?.topicId === topicId ? host.leading : undefined
  }

  /** Replicas that lead here and have followers elsewhere. */
  *replicated(): Generator<LeadingReplica> {
    for (const { leading } of this.all()) if (leading?.core.isReplicated) yield leading
  }

  topicNamed(topicId: TopicId): string | undefined {
    return this.#options.image.topicsById.get(topicId)?.name
  }

  *all(): Generator<PartitionHost> {
    for (const hosts of this.#hosts.values()) yield* hosts.filter((host) => host !== undefined)
  }

  /** At the start: takes over the logs on the disks, creates missing ones, and sets unknown ones aside. */
  async adopt(): Promise<void> {
    const { image, around } = this.#options
    around.onBrokerSettings()
    const claimed = new Set<Log>()
    for (const topic of [...image.topics.values()]) {
      await this.#yieldTurn()
      await this.#ensure(topic, claimed)
    }
    await removeUnclaimedLogs(this.#options, claimed)
    this.#confirmDeletions(image.deletedTopics.keys())
    for (const topic of image.topics.values()) this.#confirmRemovals(topic)
  }

  /**
   * After a change of the metadata. Resolves when the partitions can be used. The records tell which topics have changed; their state comes
   * from the image, which may be newer.
   */
  follow(records: readonly MetadataRecord[]): Promise<void> {
    return this.#inTurn(() => this.#follow(records))
  }

  /** The metadata were replaced by a snapshot. */
  followAll(): Promise<void> {
    return this.#inTurn(() => this.#followAll())
  }

  async #follow(records: readonly MetadataRecord[]): Promise<void> {
    const { image } = this.#options
    const changed = new Set<string>()
    const removed: TopicId[] = []
    let hasOtherBrokers = false
    if (records.some(isBrokerConfig)) await this.#configureAll()
    for (const record of records) {
      if (record.type === 'removeTopic') removed.push(record.topicId)
      else if (record.type === 'partition' || record.type === 'partitionStates') {
        changed.add(this.#nameOf(record.topicId))
      } else if (record.type === 'config' && record.resourceType === resourceTypes.topic) {
        await this.#configure(record.resourceName)
      } else if (record.type === 'broker' || record.type === 'brokerState') hasOtherBrokers = true
    }
    for (const topicId of removed) changed.add(this.#nameOf(topicId))
    for (const name of changed) {
      await this.#yieldTurn()
      await this.#reconcile(name, image.topics.get(name))
    }
    if (hasOtherBrokers) for (const leading of this.replicated()) leading.brokersChanged()
    this.#confirmDeletions(removed)
  }

  async #followAll(): Promise<void> {
    const { image, around } = this.#options
    around.onBrokerSettings()
    for (const name of new Set([...this.#hosts.keys(), ...image.topics.keys()])) {
      await this.#yieldTurn()
      await this.#reconcile(name, image.topics.get(name))
      await this.#configure(name)
    }
    // The snapshot does not tell which brokers have changed.
    for (const leading of this.replicated()) leading.brokersChanged()
    this.#confirmDeletions(image.deletedTopics.keys())
  }

  /** A log directory went offline: fails the requests of its partitions. */
  directoryFailed(directory: LogDirectory): void {
    for (const host of this.all()) {
      if (host.directory === directory) host.fail(kafkaErrors.KAFKA_STORAGE_ERROR)
    }
  }

  /** Replicas that should be here and are missing, until they are reported: they were lost, or never created. */
  *absent(): Generator<AbsentReplica> {
    const { image, nodeId, directories } = this.#options
    if (this.#isReported) return
    for (const { name, partitions } of image.topics.values()) {
      for (const partition of partitions) {
        const isHere = this.get(name, partition.partition)?.topicId === partition.topicId
        if (isHere || !partition.replicas.includes(nodeId)) continue
        const directory = directories.get(directoryOf(partition, nodeId) ?? '')
        // The registration has accounted for directories that are offline or replaced.
        if (directory === undefined) continue
        const lost = directory.lacksLogs ? 'everything' : 'unknown'
        yield { topicId: partition.topicId, partition: partition.partition, lost }
      }
    }
  }

  /**
   * Creates absent replicas, empty, once nobody relies on them. Returns the log directories that lacked logs, and do not any more. The caller
   * makes that durable.
   */
  makeAbsent(): Promise<LogDirectory[]> {
    return this.#inTurn(async () => {
      const { image, directories } = this.#options
      const topicIds = new Set([...this.absent()].map(({ topicId }) => topicId))
      this.#isReported = true
      for (const topicId of topicIds) {
        const topic = image.topicsById.get(topicId)
        if (topic !== undefined) await this.#ensure(topic, new Set())
      }
      const lacking = [...directories.values()].filter(({ lacksLogs }) => lacksLogs)
      for (const directory of lacking) directory.lacksLogs = false
      return lacking
    })
  }

  /** Puts the log of a damaged replica aside, and creates an empty one for its leader to fill. */
  renew(host: PartitionHost): Promise<void> {
    return this.#inTurn(async () => {
      const { topic, partition, directory, log } = host
      const hosts = this.#hosts.get(topic) ?? []
      if (hosts[partition] !== host) return
      host.remove(kafkaErrors.KAFKA_STORAGE_ERROR)
      delete hosts[partition]
      await unlessOffline(() => directory.deleteLog(log, { suffix: 'damaged' }))
      const known = this.#options.image.topicsById.get(host.topicId)
      if (known !== undefined) await this.#ensure(known, new Set())
    })
  }

  /** One change of what is here after the other. */
  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#turn.then(work)
    this.#turn = done.then(
      () => {},
      () => {},
    )
    return done
  }

  /** Gives the event loop a turn now and then. */
  async #yieldTurn(): Promise<void> {
    if (++this.#topicsInTurn < topicsPerTurn) return
    this.#topicsInTurn = 0
    await new Promise<void>((resolve) => this.#options.around.clock.afterTurn(resolve))
  }

  /** Brings the partitions of a topic in line with its image. Undefined: the topic is gone. */
  async #reconcile(name: string, topic: TopicImage | undefined): Promise<void> {
    const topicId = this.#topicIds.get(name)
    if (topicId !== undefined && topicId !== topic?.topicId) await this.#remove(name, topicId)
    if (topic === undefined) return
    await this.#ensure(topic, new Set())
    this.#confirmRemovals(topic)
  }

  async #ensure(topic: TopicImage, claimed: Set<Log>): Promise<void> {
    const { nodeId } = this.#options
    const hosts = this.#hosts.get(topic.name) ?? []
    this.#hosts.set(topic.name, hosts)
    this.#topicIds.set(topic.name, topic.topicId)
    const mine = topic.partitions.filter((partition) => partition.replicas.includes(nodeId))
    let next = 0
    const runner = async () => {
      while (next < mine.length) {
        const partition = mine[next++] as PartitionImage
        const { partition: number } = partition
        if (this.#isElsewhere(hosts[number], partition)) await this.#moveAway(hosts, number)
        const host = hosts[number] ?? (await this.#create(topic, partition))
        if (host === undefined) continue
        host.assume(this.#assignmentOf(partition))
        hosts[number] = host
        claimed.add(host.log)
        if (partition.replicas.length > 1) this.#loader.add(host)
      }
    }
    await Promise.all(Array.from({ length: Math.min(parallelCreations, mine.length) }, runner))
    for (const { partition, removedReplicas } of topic.partitions) {
      if (removedReplicas.includes(nodeId)) await this.#moveAway(hosts, partition)
    }
  }

  /** Leads nothing before this process is registered: until then the metadata mean the one before. */
  #assignmentOf(partition: PartitionImage): PartitionImage {
    const { nodeId, isRegistered } = this.#options
    const isMeant = partition.leader !== nodeId || isRegistered()
    return isMeant ? partition : { ...partition, leader: -1 }
  }

  /**
   * The replica was moved away and back before this broker took notice, and has got another log directory. It would be looked for there after
   * the next start, where nothing is.
   */
  #isElsewhere(host: PartitionHost | undefined, partition: PartitionImage): boolean {
    const directory = this.#directoryOf(partition)
    return host !== undefined && directory !== undefined && host.directory !== directory
  }

  /** Undefined when this broker has no such directory. */
  #directoryOf({ directories, replicas }: PartitionImage): LogDirectory | undefined {
    const { nodeId } = this.#options
    return this.#options.directories.get(directories[replicas.indexOf(nodeId)] ?? '')
  }

  /** Removes a replica that was moved away (KIP-455). */
  async #moveAway(hosts: PartitionHost[], partition: number): Promise<void> {
    const host = hosts[partition]
    if (host === undefined) return
    delete hosts[partition]
    host.remove(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    await unlessOffline(() => host.directory.deleteLog(host.log))
  }

  #confirmRemovals({ topicId, name, partitions }: TopicImage): void {
    const { nodeId, onDeleted } = this.#options
    const gone = partitions.filter(
      ({ partition, removedReplicas }) =>
        removedReplicas.includes(nodeId) && this.get(name, partition) === undefined,
    )
    if (gone.length > 0) onDeleted(gone.map(({ partition }) => ({ topicId, partition })))
  }

  async #create(topic: TopicImage, partition: PartitionImage): Promise<PartitionHost | undefined> {
    const { around, configOf, logger } = this.#options
    const offline = { topic: topic.name, partition: partition.partition }
    const directory = this.#directoryOf(partition)
    if (directory === undefined || directory.offline !== undefined) {
      logger.error('partition-offline', { ...offline, reason: 'its log directory is offline' })
      return undefined
    }
    const config = configOf(topic.name)
    const name = topicPartitionKey(topic.name, partition.partition)
    // The previous process may have had the log. No empty one replaces it while the replica counts as complete.
    if (!this.#isReported && directory.logs.get(name) === undefined) return undefined
    try {
      const log = await logOf(directory, { name, topicId: topic.topicId, config })
      return new PartitionHost({
        topic: topic.name,
        topicId: topic.topicId,
        partition: partition.partition,
        log,
        directory,
        config,
        around,
      })
    } catch (error) {
      if (!(error instanceof LogDirectoryError)) throw error
      logger.error('partition-offline', { ...offline, reason: error.message })
      return undefined
    }
  }

  /** Deletes data only for a topic that the metadata call deleted. Other data is set aside. */
  async #remove(name: string, topicId: TopicId): Promise<void> {
    const hosts = this.#hosts.get(name) ?? []
    this.#hosts.delete(name)
    this.#topicIds.delete(name)
    const suffix = this.#options.image.deletedTopics.has(topicId) ? 'delete' : 'stray'
    for (const host of hosts) {
      if (host === undefined) continue
      host.remove(kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION)
      await unlessOffline(() => host.directory.deleteLog(host.log, { suffix }))
    }
  }

  /** Name of a present or deleted topic; empty when this broker never had it. */
  #nameOf(topicId: TopicId): string {
    const { topicsById, deletedTopics } = this.#options.image
    const known = topicsById.get(topicId) ?? deletedTopics.get(topicId)
    if (known !== undefined) return known.name
    for (const [name, id] of this.#topicIds) if (id === topicId) return name
    return ''
  }

  /** Confirms deleted topics to the controller, which may then forget them. */
  #confirmDeletions(topicIds: Iterable<TopicId>): void {
    const { image, nodeId, onDeleted } = this.#options
    const kept = new Set(this.#topicIds.values())
    const gone = [...topicIds].filter((topicId) => {
      const isHolder = image.deletedTopics.get(topicId)?.holders.includes(nodeId) ?? false
      return isHolder && !kept.has(topicId)
    })
    if (gone.length > 0) onDeleted(gone.map((topicId) => ({ topicId, partition: -1 })))
  }

  /** Broker configs are the defaults of every topic. */
  async #configureAll(): Promise<void> {
    this.#options.around.onBrokerSettings()
    for (const topic of [...this.#hosts.keys()]) {
      await this.#yieldTurn()
      await this.#configure(topic)
    }
  }

  async #configure(topic: string): Promise<void> {
    const config = this.#options.configOf(topic)
    for (const host of this.#hosts.get(topic) ?? []) {
      if (host === undefined) continue
      host.config = config
      host.log.config = config
      await unlessOffline(() => host.directory.setFlushMode(host.log, config.flush))
      host.configured()
    }
  }
}

function isBrokerConfig(record: MetadataRecord): boolean {
  return record.type === 'config' && record.resourceType === resourceTypes.broker
}
