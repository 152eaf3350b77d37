/**
 * The operations of `@naru/admin`, as one gRPC call performs them. The request pipeline has already
 * authorized the call with the actions of `method-actions.ts`.
 */
import {
  type BrokerConfigs,
  type ClusterAdmin,
  type CreatedTopic,
  type DescribedLogDir,
  describeTopicConfigs,
  type PartitionAdmin,
  type PartitionOutcome,
  type PartitionRepairRequest,
  type ResourceConfig,
  type StorageAdmin,
  type Topics,
} from '@naru/admin'
import { Backoff } from '@naru/async'
import type { Clock, Random } from '@naru/base'
import type { ConfigChange, ElectionType, NewTopic } from '@naru/metadata'
import {
  isError,
  type KafkaError,
  kafkaErrors,
  maxStringBytes,
  type NodeId,
  type Result,
  type TopicPartition,
  zeroTopicId,
} from '@naru/model'
import { type Action, onTopic, onTopicConfigKeys, type RequestContext } from '@naru/pipeline'
import type { TopicConfigs } from '@naru/replicas'
import type {
  ClusterRestorer,
  Repair,
  RestoreRequest,
  RestoreStatus,
  StoreReplacement,
} from '@naru/tiering'
import type { LocalMetadata } from '../calls/local-metadata.ts'
import type { ConfigChanges, ConfigResource } from './config-changes.ts'

export interface LocalAdminPorts {
  readonly clock: Clock
  readonly random: Random
  readonly localMetadata: Pick<LocalMetadata, 'image' | 'access'>
  /** Opens once the broker has joined the cluster. `wait` also ends when its signal aborts. */
  readonly gate: { readonly isOpen: boolean; wait(signal: AbortSignal): Promise<void> }
  readonly cluster: Pick<ClusterAdmin, 'setDemoted' | 'unregisterBroker'>
  readonly topics: Pick<Topics, 'create' | 'delete' | 'createPartitions' | 'alterConfig'>
  readonly partitionAdmin: Pick<PartitionAdmin, 'elect' | 'reassign'>
  readonly topicConfigs: Pick<TopicConfigs, 'describe'>
  readonly brokerConfigs: Pick<BrokerConfigs, 'describe' | 'describeClusterDefaults' | 'alter'>
  readonly restorer: Pick<ClusterRestorer, 'restore'>
  readonly storageAdmin: Pick<StorageAdmin, 'repair' | 'erase'>
  readonly replaceStore: (request: StoreReplacement) => Promise<KafkaError | undefined>
  readonly describeLogDirs: () => Promise<DescribedLogDir[]>
}

interface AdminCall {
  readonly caller: { readonly context: RequestContext }
  readonly signal: AbortSignal
}

export type AdminFor = (call: AdminCall) => LocalAdmin

interface Operation<T> {
  /** Completes "Cannot ..." in error messages. */
  readonly description: string
  /** The names and values that the caller has supplied. */
  readonly strings?: readonly string[]
  /** Permissions that depend on more than the request, so that the pipeline cannot check them. */
  readonly actions?: readonly Action[]
  /** How to audit the operation, under the name of its Kafka API. */
  readonly audit?: { readonly api: string; readonly change: string }
  readonly validateOnly?: boolean
  run(): Result<T> | Promise<Result<T>>
  /** The errors of single items in a result. */
  itemErrors?(result: T): KafkaError[]
}

/** How long to wait for the controller, including its election. */
const controllerTimeoutMs = 9_000
/** How long a topic's creation waits for enough brokers to register. */
const creationTimeoutMs = 30_000

export class LocalAdmin {
  readonly #ports: LocalAdminPorts
  readonly #context: RequestContext
  readonly #signal: AbortSignal

  constructor(ports: LocalAdminPorts, { caller, signal }: AdminCall) {
    this.#ports = ports
    this.#context = caller.context
    this.#signal = signal
  }

  /** As in Kafka, the sizes are -1 for a caller who may not describe the topic's configs. */
  async createTopic(topic: NewTopic, validateOnly: boolean): Promise<Result<CreatedTopic>> {
    const { clock, random, topics, localMetadata } = this.#ports
    const { name, configs } = topic
    const attempt = () =>
      this.#perform<CreatedTopic>({
        description: `create topic ${name}`,
        strings: [name, ...stringsOf(configs)],
        audit: { api: 'CreateTopics', change: name },
        validateOnly,
        run: () => topics.create(topic, validateOnly, controllerTimeoutMs),
      })
    const deadlineMs = clock.monotonic() + creationTimeoutMs
    const backoff = new Backoff(clock, { initialMs: 20, maxMs: 1_000, random })
    let created = await attempt()
    while (isError(created, kafkaErrors.REPLICA_NOT_AVAILABLE) && clock.monotonic() < deadlineMs) {
      await backoff.wait(this.#signal)
      created = await attempt()
    }
    if (isError(created)) return created
    const isVisible = localMetadata.access?.allows(this.#context, onTopic('DESCRIBE_CONFIGS', name))
    return isVisible === false ? { ...created, partitions: -1, replicationFactor: -1 } : created
  }

  deleteTopic(name: string): Promise<Result<unknown>> {
    return this.#perform({
      description: `delete topic ${name}`,
      strings: [name],
      audit: { api: 'DeleteTopics', change: name },
      run: () => this.#ports.topics.delete({ name, topicId: zeroTopicId }, controllerTimeoutMs),
    })
  }

  /** `count` is the new total. */
  createPartitions(name: string, count: number, validateOnly: boolean): Promise<Result<undefined>> {
    const request = { name, count, assignments: null }
    return this.#perform<undefined>({
      description: `add partitions to topic ${name}`,
      strings: [name],
      audit: { api: 'CreatePartitions', change: name },
      validateOnly,
      run: () => this.#ports.topics.createPartitions(request, validateOnly, controllerTimeoutMs),
    })
  }

  /** A broker resource must be this broker or the defaults. Empty `keys` select all configs. */
  describeConfigs(
    resource: ConfigResource,
    keys: readonly string[],
  ): Promise<Result<ResourceConfig[]>> {
    const selected = new Set(keys)
    return this.#perform<ResourceConfig[]>({
      description: `describe ${formatResource(resource)}`,
      strings: keys,
      run: () => {
        const configs = this.#configsOf(resource)
        if (isError(configs)) return configs
        return configs.filter(({ name }) => selected.size === 0 || selected.has(name))
      },
    })
  }

  /** Describes a topic's configs for a call that was only authorized to change them. */
  currentTopicConfigs(name: string): Promise<Result<readonly ResourceConfig[]>> {
    return this.#perform<readonly ResourceConfig[]>({
      description: `describe topic ${name}`,
      strings: [name],
      actions: [onTopic('DESCRIBE_CONFIGS', name)],
      run: () => this.#configsOf({ kind: 'topic', name }),
    })
  }

  /** A broker resource must be this broker or the defaults. */
  alterConfigs(
    resource: ConfigResource,
    values: ConfigChanges,
    validateOnly: boolean,
  ): Promise<Result<undefined>> {
    const { topics, brokerConfigs } = this.#ports
    const { kind, name } = resource
    const changes = Object.entries(values).map(
      ([key, value]): ConfigChange =>
        value === undefined
          ? { name: key, operation: 'delete', value: null }
          : { name: key, operation: 'set', value },
    )
    const change = `${name}: ${Object.keys(values).join(', ')}`
    return this.#perform<undefined>({
      description: `configure ${formatResource(resource)}`,
      strings: [name, ...stringsOf(changes)],
      actions: kind === 'topic' ? onTopicConfigKeys(changes) : [],
      audit: { api: 'IncrementalAlterConfigs', change },
      validateOnly,
      run: () =>
        kind === 'topic'
          ? topics.alterConfig(name, changes, validateOnly)
          : brokerConfigs.alter(name, changes, validateOnly),
    })
  }

  /** Elects leaders for partitions of one topic, or for all that need one if null. */
  electLeaders(
    kind: ElectionType,
    selected: readonly TopicPartition[] | null,
  ): Promise<Result<PartitionOutcome[]>> {
    return this.#perform<PartitionOutcome[]>({
      description: 'elect leaders',
      audit: { api: 'ElectLeaders', change: selected?.[0]?.topic ?? '*' },
      run: () => this.#ports.partitionAdmin.elect(kind, selected, this.#startTimeout()),
      itemErrors: (outcomes) => outcomes.flatMap(({ rejection }) => rejection ?? []),
    })
  }

  /** Null `replicas` cancel the partition's reassignment. */
  reassign(
    { topic, partition }: TopicPartition,
    replicas: readonly NodeId[] | null,
  ): Promise<Result<undefined>> {
    const verb = replicas === null ? 'cancel the reassignment of' : 'reassign'
    return this.#perform<undefined>({
      description: `${verb} ${topic}:${partition}`,
      strings: [topic],
      audit: { api: 'AlterPartitionReassignments', change: topic },
      run: async () => {
        const outcomes = await this.#ports.partitionAdmin.reassign(
          [{ topic, partition, replicas }],
          {
            allowReplicationFactorChange: true,
            remainingMs: this.#startTimeout(),
          },
        )
        return isError(outcomes) ? outcomes : outcomes[0]?.rejection
      },
    })
  }

  setDemoted(nodeId: NodeId, isDemoted: boolean): Promise<Result<undefined>> {
    return this.#perform<undefined>({
      description: `${isDemoted ? 'demote' : 'reinstate'} broker ${nodeId}`,
      audit: { api: isDemoted ? 'DemoteBroker' : 'ReinstateBroker', change: `broker ${nodeId}` },
      run: () => this.#ports.cluster.setDemoted(nodeId, isDemoted),
    })
  }

  unregisterBroker(nodeId: NodeId): Promise<Result<undefined>> {
    return this.#perform<undefined>({
      description: `unregister broker ${nodeId}`,
      audit: { api: 'UnregisterBroker', change: `broker ${nodeId}` },
      run: () => this.#ports.cluster.unregisterBroker(nodeId),
    })
  }

  restoreCluster(request: RestoreRequest): Promise<Result<RestoreStatus>> {
    return this.#perform<RestoreStatus>({
      description: 'restore the cluster',
      audit: { api: 'RestoreCluster', change: request.source ?? '*' },
      validateOnly: request.isDryRun,
      run: () => this.#ports.restorer.restore(request),
    })
  }

  replaceStore({ url, validateOnly }: StoreReplacement): Promise<Result<undefined>> {
    return this.#perform<undefined>({
      description: 'replace the object store',
      strings: [url],
      audit: { api: 'ReplaceStore', change: '*' },
      validateOnly,
      run: () => this.#ports.replaceStore({ url, validateOnly }),
    })
  }

  eraseDeletedTopic(topic: string, topicId: string): Promise<Result<undefined>> {
    return this.#perform<undefined>({
      description: `erase topic ${topic}`,
      strings: [topic, topicId],
      audit: { api: 'EraseDeletedTopic', change: topic },
      run: () => this.#ports.storageAdmin.erase({ topic, topicId }),
    })
  }

  repairStorage(request: PartitionRepairRequest): Promise<Result<Repair>> {
    const { topic, partition, validateOnly } = request
    return this.#perform<Repair>({
      description: `repair partition ${topic}:${partition}`,
      strings: [topic],
      audit: { api: 'RepairStorage', change: `${topic}:${partition}` },
      validateOnly,
      run: () => this.#ports.storageAdmin.repair(request),
    })
  }

  describeLogDirs(): Promise<Result<DescribedLogDir[]>> {
    return this.#perform<DescribedLogDir[]>({
      description: 'describe the log directories',
      run: () => this.#ports.describeLogDirs(),
    })
  }

  #configsOf({ kind, name }: ConfigResource): Result<readonly ResourceConfig[]> {
    const { localMetadata, topicConfigs, brokerConfigs } = this.#ports
    if (kind === 'topic') return describeTopicConfigs(localMetadata.image, topicConfigs, name)
    return name === '' ? brokerConfigs.describeClusterDefaults() : brokerConfigs.describe()
  }

  /** Returns a function that gives the time left for the controller, in milliseconds. */
  #startTimeout(): () => number {
    const { clock } = this.#ports
    const deadlineMs = clock.monotonic() + controllerTimeoutMs
    return () => deadlineMs - clock.monotonic()
  }

  async #perform<T>(operation: Operation<T>): Promise<Result<T>> {
    const result = this.#validate(operation) ?? (await this.#runAudited(operation))
    if (!isError(result)) return result
    const { message, name, code } = result
    return result.withMessage(`Cannot ${operation.description}: ${message} (${name}, ${code})`)
  }

  #validate({ strings = [], actions = [] }: Operation<unknown>): KafkaError | undefined {
    // Kafka clients could not read a longer name or value back.
    const length = strings.map((text) => Buffer.byteLength(text)).find((n) => n > maxStringBytes)
    if (length !== undefined) {
      const message = `A name or value must be at most ${maxStringBytes} bytes, got ${length}`
      return kafkaErrors.INVALID_REQUEST.withMessage(message)
    }
    for (const action of actions) {
      const denial = this.#ports.localMetadata.access?.check(this.#context, action)
      if (denial !== undefined) return denial
    }
    return undefined
  }

  async #runAudited<T>(operation: Operation<T>): Promise<Result<T>> {
    const { gate, localMetadata } = this.#ports
    // Only the work before a handler's first `await` is charged to the caller's request quota.
    if (!gate.isOpen) await gate.wait(this.#signal)
    if (this.#signal.aborted) return kafkaErrors.REQUEST_TIMED_OUT
    const result = await operation.run()
    const { audit, validateOnly } = operation
    if (audit !== undefined && !validateOnly) {
      const errors = isError(result) ? [result] : (operation.itemErrors?.(result) ?? [])
      const audited = { api: audit.api, errors, hasFailed: isError(result) }
      localMetadata.access?.auditChange(this.#context, audited, audit.change)
    }
    return result
  }
}

function stringsOf(configs: NewTopic['configs']): string[] {
  return configs.flatMap(({ name, value }) => [name, value ?? ''])
}

function formatResource({ kind, name }: ConfigResource): string {
  return kind === 'broker' && name === '' ? 'all brokers' : `${kind} ${name}`
}
