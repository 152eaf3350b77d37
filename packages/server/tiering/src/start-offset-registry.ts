/**
 * Stores the log start offsets of tiered partitions in the cluster's metadata while the object
 * store is unavailable. leader/recorded-start.ts explains why.
 */
import { remoteStartOffsetOf, type StartOffsetUpdate } from '@naru/metadata'
import { isError, type KafkaError, topicPartitionKey } from '@naru/model'
import type { ClusterPorts, ManifestKey, StartOffsetRegistry } from './ports.ts'

/** Keeps a command far below the size limit of a log entry. */
const maxUpdatesPerCommand = 2_000

type Metadata = Pick<ClusterPorts['metadata'], 'image' | 'submit'>

interface Batch {
  /** By remote log and partition. */
  readonly updates: Map<string, StartOffsetUpdate>
  readonly result: Promise<KafkaError | undefined>
}

/** Sends one command at a time, which has the updates that have arrived during the previous one. */
export class MetadataStartOffsets implements StartOffsetRegistry {
  readonly #metadata: Metadata
  /** The batch that accepts updates. */
  #open: Batch | undefined
  #lastResult: Promise<unknown> = Promise.resolve()

  constructor(metadata: Metadata) {
    this.#metadata = metadata
  }

  get(key: ManifestKey): bigint {
    return remoteStartOffsetOf(this.#metadata.image, key)
  }

  update(update: StartOffsetUpdate): Promise<KafkaError | undefined> {
    const { updates, result } = this.#open ?? this.#startBatch()
    const key = topicPartitionKey(update.remoteLogId, update.partition)
    const other = updates.get(key)
    if (other === undefined || supersedes(update, other)) updates.set(key, update)
    if (updates.size >= maxUpdatesPerCommand) this.#open = undefined
    return result
  }

  #startBatch(): Batch {
    const updates = new Map<string, StartOffsetUpdate>()
    const result = this.#lastResult.then(async () => {
      if (this.#open?.updates === updates) this.#open = undefined
      const command = { type: 'updateStartOffsets', updates: [...updates.values()] } as const
      const response = await this.#metadata.submit(command)
      return isError(response) ? response : undefined
    })
    this.#lastResult = result
    this.#open = { updates, result }
    return this.#open
  }
}

function supersedes(update: StartOffsetUpdate, other: StartOffsetUpdate): boolean {
  if (update.leaderEpoch !== other.leaderEpoch) return update.leaderEpoch > other.leaderEpoch
  return update.startOffset > other.startOffset
}
