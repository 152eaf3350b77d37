/** A minimal synchronous controller: each command's records are encoded, decoded and replayed. */
import { isError, type Result, topicConfigKey } from '@naru/model'
import type { RegisteredDirectory, Registration } from '../brokers/registration.ts'
import { type Command, type CommandType, decide, type ResponseOf } from '../commands/commands.ts'
import type { ControllerSettings } from '../controller-settings.ts'
import { emptyImage, type MetadataImage } from '../image.ts'
import type { PartitionImage } from '../partition-image.ts'
import { encodingLevel } from '../records/encoding-level.ts'
import {
  decodeMetadataRecords,
  encodeMetadataRecords,
  type MetadataRecord,
} from '../records/records.ts'
import { replay } from '../records/replay.ts'
import { supportedFeatures } from '../settings/feature-levels.ts'

/** A UUID for a number. */
export function idOf(number: number): string {
  const bytes = Buffer.alloc(16)
  bytes.writeUInt32BE(number, 12)
  return bytes.toString('base64url')
}

export const directoryOfBroker = (nodeId: number) => idOf(1_000 + nodeId)

export function settingsWith(changes: Record<string, string> = {}): ControllerSettings {
  return {
    nodeId: 1,
    defaults: { partitions: 2, replicationFactor: 1, isReplicationFactorSet: true },
    isDeletionEnabled: true,
    changesPerBatch: 100,
    configDefault: (name) => changes[name] ?? topicConfigKey(name)?.default ?? '',
  }
}

export class TestCluster {
  image: MetadataImage = emptyImage()
  settings = settingsWith()
  /** Feature levels that the controller supports. */
  features = supportedFeatures
  voterIds: readonly number[] = []
  index = 0n
  nowMs = 1_000
  /** The records of the last batch. */
  records: readonly MetadataRecord[] = []
  /** Called after each batch of a command except the last. */
  onPartialBatch: () => void = () => {}
  #incarnations = 0

  /** Registers and unfences brokers. */
  constructor(...nodeIds: number[]) {
    for (const nodeId of nodeIds) {
      this.start(nodeId)
      this.unfence(nodeId)
    }
  }

  run<T extends CommandType>(command: Command & { readonly type: T }): Result<ResponseOf<T>> {
    for (;;) {
      const { response, isPartial } = this.#decide<T>(command)
      if (isPartial !== true) return response
      this.onPartialBatch()
    }
  }

  #decide<T extends CommandType>(command: Command & { readonly type: T }) {
    const { nowMs, settings, features, voterIds } = this
    this.index++
    const context = { index: this.index, nowMs, settings, features, voterIds }
    const decision = decide<T>(this.image, command, context)
    const level = encodingLevel(this.image, decision.records)
    this.records = decodeMetadataRecords(encodeMetadataRecords(decision.records, level))
    for (const record of this.records) replay(this.image, record)
    return decision
  }

  /** Runs a command and throws if it is rejected. */
  runOrThrow<T extends CommandType>(command: Command & { readonly type: T }): ResponseOf<T> {
    const response = this.run<T>(command)
    if (isError(response)) throw new Error(`${command.type}: ${response.message}`)
    return response as ResponseOf<T>
  }

  /** Runs a command and returns its error name, or undefined on success. */
  errorOf<T extends CommandType>(command: Command & { readonly type: T }): string | undefined {
    const response = this.run<T>(command)
    return isError(response) ? response.name : undefined
  }

  /** A registration for a new incarnation on the broker's previous directory. */
  registration(nodeId: number, changes: Partial<Registration> = {}): Registration {
    const directoryId = directoryOfBroker(nodeId)
    return {
      nodeId,
      incarnationId: idOf(5_000 + ++this.#incarnations),
      metadataDirectory: directoryId,
      clusterId: this.image.clusterId === '' ? 'c' : this.image.clusterId,
      rack: null,
      hostId: null,
      shardId: 0,
      endpoints: [{ listener: 'PLAINTEXT', host: `host-${nodeId}`, port: 9092 }],
      directories: [this.directory(nodeId)],
      features: supportedFeatures,
      isPreviousUnresponsive: true,
      ...changes,
    }
  }

  directory(nodeId: number, changes: Partial<RegisteredDirectory> = {}): RegisteredDirectory {
    const brokerEpoch = this.image.brokers.get(nodeId)?.brokerEpoch ?? -1n
    const directoryId = directoryOfBroker(nodeId)
    return { directoryId, shutdownKind: 'process-crash', brokerEpoch, ...changes }
  }

  start(nodeId: number, changes: Partial<Registration> = {}): void {
    this.runOrThrow({ type: 'registerBroker', ...this.registration(nodeId, changes) })
  }

  /** Registers and unfences brokers as the shards of a host. */
  startHost(hostId: string, nodeIds: readonly number[], rack: string | null = null): void {
    for (const [shardId, nodeId] of nodeIds.entries()) this.start(nodeId, { hostId, shardId, rack })
    this.unfence(...nodeIds)
  }

  /** Restarts a broker after the given kind of shutdown. */
  startAfter(shutdownKind: RegisteredDirectory['shutdownKind'], nodeId: number): void {
    this.start(nodeId, { directories: [this.directory(nodeId, { shutdownKind })] })
  }

  key(nodeId: number) {
    return { nodeId, brokerEpoch: this.image.brokers.get(nodeId)?.brokerEpoch ?? -1n }
  }

  fence(...nodeIds: number[]): void {
    for (const nodeId of nodeIds) {
      this.runOrThrow({ type: 'fenceBroker', ...this.key(nodeId), cause: 'session timeout' })
    }
  }

  unfence(...nodeIds: number[]): void {
    for (const nodeId of nodeIds) this.runOrThrow({ type: 'unfenceBroker', ...this.key(nodeId) })
  }

  /** Creates the topic `orders` with one partition on these brokers. */
  topic(
    replicas: readonly number[],
    configs: Record<string, string> = {},
    topicId = idOf(1),
  ): void {
    this.runOrThrow({
      type: 'createTopic',
      topic: {
        name: 'orders',
        partitions: -1,
        replicationFactor: -1,
        assignments: [{ partition: 0, replicas }],
        configs: Object.entries(configs).map(([name, value]) => ({ name, value })),
      },
      topicId,
      validateOnly: false,
    })
  }

  get partition(): PartitionImage {
    const partition = this.image.topics.get('orders')?.partitions[0]
    if (partition === undefined) throw new Error('Partition orders-0 does not exist')
    return partition
  }

  /** Proposes an ISR as the leader does, with the brokers' registered epochs. */
  propose(isr: readonly number[], changes: Record<string, unknown> = {}): string {
    const { topicId, partition, leader, leaderEpoch, partitionEpoch, isRecovering } = this.partition
    const members = isr.map((nodeId) => this.key(nodeId))
    const flags = { isRecovering, hasFlushed: false, bump: false }
    const proposed = { topicId, partition, leaderEpoch, partitionEpoch, isr: members, ...flags }
    const response = this.runOrThrow({
      type: 'alterPartition',
      ...this.key(leader),
      partitions: [{ ...proposed, ...changes }],
    })
    return String(response.partitions[0]?.errorCode)
  }
}
