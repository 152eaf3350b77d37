/**
 * Leader elections and partition reassignments. The controller handles each partition
 * independently.
 */
import { capitalize } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import {
  type ElectionType,
  type LogEnds,
  type PartitionImage,
  type PartitionResult,
  uncleanElectionKey,
} from '@naru/metadata'
import {
  isError,
  type KafkaError,
  kafkaErrorByCode,
  kafkaErrors,
  type NodeId,
  type Result,
  type TopicPartition,
  topicPartitionKey,
} from '@naru/model'
import type { Partitions, TopicConfigs } from '@naru/replicas'
import type { PartitionChangeTracker } from './partition-change-tracker.ts'
import { explainPartition, type PartitionExplanation } from './partition-explanation.ts'
import { type PartitionProgress, progressOf } from './partition-progress.ts'

export interface ReassignmentTarget extends TopicPartition {
  /** Null cancels a reassignment. */
  readonly replicas: readonly NodeId[] | null
}

export interface PartitionOutcome extends TopicPartition {
  readonly rejection: KafkaError | undefined
}

export interface Reassignment extends TopicPartition {
  /** The full replica set, including adding and removing replicas. */
  readonly replicas: readonly NodeId[]
  readonly adding: readonly NodeId[]
  readonly removing: readonly NodeId[]
}

export interface PartitionAdminOptions {
  readonly metadata: Pick<MetadataRuntime, 'image' | 'submit' | 'dryRun'>
  readonly logEnds: LogEnds
  /** Describes the damage that the replicas of a partition have found in their logs. */
  readonly damageOf: (partition: PartitionImage) => Promise<readonly string[]>
  readonly changeTracker: Pick<PartitionChangeTracker, 'of'>
  readonly topicConfigs: Pick<TopicConfigs, 'setting'>
  readonly partitions: Pick<Partitions, 'all'>
}

/** Bounds the size of a command, whose records form one metadata log entry. */
const maxPartitionsPerCommand = 1_000

type ResolvedPartition = TopicPartition & { readonly image: PartitionImage }

export class PartitionAdmin {
  readonly #options: PartitionAdminOptions

  constructor(options: PartitionAdminOptions) {
    this.#options = options
  }

  /** Variants that report outcomes without committing changes. */
  get dryRun(): Pick<PartitionAdmin, 'elect' | 'reassign'> {
    const { metadata } = this.#options
    const dryRun = metadata.dryRun.bind(metadata)
    const dryRunMetadata = { image: metadata.image, submit: dryRun, dryRun }
    return new PartitionAdmin({ ...this.#options, metadata: dryRunMetadata })
  }

  /**
   * Runs a preferred or unclean leader election. Null selects all partitions that need one.
   * Resolves with an outcome per partition, or a top-level error if the controller is unavailable.
   */
  async elect(
    kind: ElectionType,
    requested: readonly TopicPartition[] | null,
    remainingMs: () => number,
  ): Promise<Result<PartitionOutcome[]>> {
    const selected = requested ?? this.#needingElection(kind)
    const outcomes = await this.#submitInBatches(selected, async (resolved) => {
      const images = resolved.map(({ image }) => image)
      const ends = kind === 'unclean' ? await this.#options.logEnds(images) : []
      const partitions = images.map(({ topicId, partition }, index) => {
        return { topicId, partition, candidates: ends[index] ?? [] }
      })
      const command = { type: 'electLeaders', kind, isManual: true, partitions } as const
      return this.#options.metadata.submit(command, remainingMs())
    })
    if (isError(outcomes) || requested !== null) return outcomes
    // Omit partitions that a concurrent election has already handled.
    return outcomes.filter(({ rejection }) => !isError(rejection, kafkaErrors.ELECTION_NOT_NEEDED))
  }

  /** Starts or cancels reassignments. The last entry for a partition wins. */
  reassign(
    reassignments: readonly ReassignmentTarget[],
    {
      allowReplicationFactorChange,
      remainingMs,
    }: { allowReplicationFactorChange: boolean; remainingMs: () => number },
  ): Promise<Result<PartitionOutcome[]>> {
    const targets = new Map(reassignments.map((target) => [keyOf(target), target.replicas]))
    return this.#submitInBatches(reassignments, (resolved) => {
      const partitions = resolved.map(({ image, ...topicPartition }) => ({
        topicId: image.topicId,
        partition: image.partition,
        replicas: targets.get(keyOf(topicPartition)) ?? null,
      }))
      const command = {
        type: 'reassignPartitions',
        allowReplicationFactorChange,
        partitions,
      } as const
      return this.#options.metadata.submit(command, remainingMs())
    })
  }

  /** Ongoing reassignments of the given partitions, or of all partitions if null. */
  reassignments(requested: readonly TopicPartition[] | null): Reassignment[] {
    const candidates =
      requested === null
        ? this.#all()
        : requested.map((topicPartition) => this.#find(topicPartition))
    return [...candidates]
      .filter((resolved) => resolved !== undefined)
      .map(({ topic, partition, image }) => ({
        topic,
        partition,
        replicas: image.replicas,
        adding: image.addingReplicas,
        removing: image.removingReplicas,
      }))
      .filter(({ adding, removing }) => adding.length + removing.length > 0)
  }

  /** Explains the current state of a partition. */
  async explain(topicPartition: TopicPartition): Promise<Result<PartitionExplanation>> {
    const resolved = this.#find(topicPartition)
    if (resolved === undefined) return unknownPartitionError(topicPartition)
    const { topic, partition, image } = resolved
    const { changeTracker, metadata, topicConfigs } = this.#options
    const lastChanges = changeTracker.of(image.topicId, partition)
    const allowsUnclean = topicConfigs.setting(topic, uncleanElectionKey) === 'true'
    const target = { topic, partition: image, allowsUnclean }
    const explanation = explainPartition(metadata.image, target, lastChanges)
    const damage = (await this.#options.damageOf(image)).map((text) => `${capitalize(text)}.`)
    return { ...explanation, sentences: [...explanation.sentences, ...damage] }
  }

  /** Replication progress of the partitions that this broker leads. */
  progress(): PartitionProgress[] {
    return [...this.#options.partitions.all()]
      .map(progressOf)
      .filter((progress) => progress !== undefined)
  }

  /** Sends the existing partitions to the controller, without duplicates, in several commands. */
  async #submitInBatches(
    requested: readonly TopicPartition[],
    submit: (
      resolved: readonly ResolvedPartition[],
    ) => Promise<Result<{ readonly partitions: readonly PartitionResult[] }>>,
  ): Promise<Result<PartitionOutcome[]>> {
    const unique = new Map(
      requested.map((topicPartition) => [keyOf(topicPartition), this.#find(topicPartition)]),
    )
    const resolved = [...unique.values()].filter((entry) => entry !== undefined)
    const errors = new Map<string, KafkaError>()
    for (let from = 0; from < resolved.length; from += maxPartitionsPerCommand) {
      const batch = resolved.slice(from, from + maxPartitionsPerCommand)
      const response = await submit(batch)
      if (isError(response)) return response
      for (const [index, { errorCode, message }] of response.partitions.entries()) {
        if (errorCode === kafkaErrors.NONE.code) continue
        const key = keyOf(batch[index] as ResolvedPartition)
        errors.set(key, kafkaErrorByCode(errorCode).withMessage(message))
      }
    }
    return requested.map((topicPartition) => {
      const key = keyOf(topicPartition)
      const rejection =
        unique.get(key) === undefined ? unknownPartitionError(topicPartition) : errors.get(key)
      return { topic: topicPartition.topic, partition: topicPartition.partition, rejection }
    })
  }

  #needingElection(kind: ElectionType): ResolvedPartition[] {
    const needsElection = ({ image }: ResolvedPartition) =>
      kind === 'preferred' ? image.leader !== image.replicas[0] : image.leader === -1
    return [...this.#all()].filter(needsElection)
  }

  *#all(): Generator<ResolvedPartition> {
    for (const { name: topic, partitions } of this.#options.metadata.image.topics.values()) {
      for (const image of partitions) yield { topic, partition: image.partition, image }
    }
  }

  #find({ topic, partition }: TopicPartition): ResolvedPartition | undefined {
    const image = this.#options.metadata.image.topics.get(topic)?.partitions[partition]
    return image && { topic, partition, image }
  }
}

function keyOf({ topic, partition }: TopicPartition): string {
  return topicPartitionKey(topic, partition)
}

function unknownPartitionError({ topic, partition }: TopicPartition): KafkaError {
  const message = `Partition ${topic}-${partition} does not exist`
  return kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.withMessage(message)
}
