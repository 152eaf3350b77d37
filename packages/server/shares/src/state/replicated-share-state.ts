/** The `ShareStateStore` of a broker: sends each call to the share coordinator of its group. */

import { max } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { firstReleaseLevel, naruLevelOf } from '@naru/metadata'
import {
  isError,
  type KafkaError,
  kafkaErrors,
  type Result,
  shareGroupStateTopic,
  type TopicId,
} from '@naru/model'
import {
  decodeSnapshot,
  encodeSnapshot,
  isContinuedInPages,
  type PageRead,
  type StoredPage,
  type StoredSnapshot,
} from '@naru/share-partition'
import type { LeaderOperations } from '../leader/leader-operations.ts'
import type {
  DescribeOptions,
  EmptinessCheck,
  LoadedShareState,
  LoadRequest,
  LocatedOffset,
  ShareProgress,
  ShareStateStore,
  StartOffset,
} from '../ports.ts'
import { encodePageChanges, type StateOperations } from './state-operations.ts'

type Metadata = Pick<MetadataRuntime, 'image' | 'isCurrent'>
type Operations = StateOperations & Pick<LeaderOperations, 'locate'>

/**
 * The state of a group with a longer id is not split into pages. The record key of each page
 * repeats the group id, and the tombstones of all pages may have to fit into one batch.
 */
const maxPagedGroupIdBytes = 255
const maxInt32 = 2 ** 31 - 1
const maxChangeAttempts = 10
const stillInUse = kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS.withMessage(
  'The state of the share group is still being written',
)

export class ReplicatedShareState implements ShareStateStore {
  readonly #metadata: Metadata
  readonly #operations: Operations

  constructor(metadata: Metadata, operations: Operations) {
    this.#metadata = metadata
    this.#operations = operations
  }

  async load(request: LoadRequest): Promise<Result<LoadedShareState>> {
    const loaded = await this.#operations.load(request)
    if (isError(loaded)) return loaded
    const { groupId, topicId, partition } = request
    const grant = { groupId, topicId, partition, stateEpoch: loaded.stateEpoch }
    const { snapshot: stored, snapshotLeaderEpoch } = loaded
    const snapshot = stored.length === 0 ? undefined : decodeSnapshot(stored, snapshotLeaderEpoch)
    const hasPages = snapshot !== undefined && isContinuedInPages(snapshot)
    const pages = hasPages ? await this.#readPages(grant) : []
    if (isError(pages)) return pages
    let sequence = 0n
    let confirmedSequence = 0n
    const state = {
      snapshot,
      pages,
      isAddedPartition: partition >= loaded.initialPartitionCount,
      isOverLimit: loaded.isOverLimit,
      isPaged: Buffer.byteLength(groupId) <= maxPagedGroupIdBytes,
      write: async (next, changes) => {
        const write = { ...grant, sequence: ++sequence, snapshot: this.#encode(next) }
        const isOverLimit = await (next.totals === undefined
          ? this.#operations.write(write)
          : this.#operations.writePages({
              ...write,
              confirmedSequence,
              pages: encodePageChanges(changes),
            }))
        if (isError(isOverLimit)) return isOverLimit
        confirmedSequence = max(confirmedSequence, write.sequence)
        state.isOverLimit = isOverLimit
        return undefined
      },
      reserve: ({ rate, count }) =>
        this.#operations.reserve({ groupId, rate, count: Math.min(count, maxInt32) }),
    } satisfies LoadedShareState
    return state
  }

  /** Omits `deletedCount` until the feature level rules out brokers that cannot decode it. */
  #encode(snapshot: StoredSnapshot): Buffer {
    const isCounted = naruLevelOf(this.#metadata.image) >= firstReleaseLevel
    return encodeSnapshot(isCounted ? snapshot : { ...snapshot, deletedCount: 0n })
  }

  /** Uses several messages, because a large one would delay other traffic on the connection. */
  async #readPages(
    grant: Omit<PageRead, 'fromOffset' | 'maxBytes'>,
  ): Promise<Result<StoredPage[]>> {
    const pages: StoredPage[] = []
    for (;;) {
      const fromOffset = (pages.at(-1)?.offset ?? -1n) + 1n
      const next = await this.#operations.readPages({ ...grant, fromOffset })
      if (isError(next)) return next
      if (next.length === 0) return pages
      for (const { offset, page } of next) pages.push({ offset, encoded: page.toString('latin1') })
    }
  }

  async describe(groupId: string, options: DescribeOptions = {}): Promise<Result<ShareProgress[]>> {
    const hasTopic = await this.#hasTopic()
    if (isError(hasTopic)) return hasTopic
    return hasTopic ? this.#operations.describe({ ...options, groupId }) : []
  }

  async locate(offset: StartOffset): Promise<Result<LocatedOffset>> {
    const lineage = await this.#operations.locate(offset)
    return isError(lineage) ? lineage : { ...offset, lineage }
  }

  async reset(
    request: { groupId: string; principal: string; offsets: readonly LocatedOffset[] },
    check: EmptinessCheck,
  ): Promise<KafkaError | undefined> {
    const offsets = request.offsets.map((offset) => ({ ...offset, lineage: [...offset.lineage] }))
    const reset = (version: bigint) => this.#operations.reset({ ...request, version, offsets })
    return await this.#change(request.groupId, check, reset)
  }

  async delete(
    { groupId, topicIds }: { groupId: string; topicIds?: readonly TopicId[] },
    check: EmptinessCheck,
  ): Promise<KafkaError | undefined> {
    const hasTopic = await this.#hasTopic()
    if (hasTopic !== true) return hasTopic || undefined
    return this.#change(groupId, check, (version) =>
      this.#operations.delete({ groupId, version, topicIds: topicIds ? [...topicIds] : null }),
    )
  }

  /**
   * Sends an offset reset or a deletion, which is valid only while the group is empty. The message
   * may be delayed until members have joined again. It therefore carries a version of the state
   * that was read before `check`, and the coordinator rejects it if the state has changed since.
   */
  async #change(
    groupId: string,
    check: EmptinessCheck,
    send: (version: bigint) => Promise<KafkaError | undefined>,
  ): Promise<KafkaError | undefined> {
    for (let attempt = 0; attempt < maxChangeAttempts; attempt++) {
      const version = await this.#operations.version({ groupId })
      const error = isError(version) ? version : ((await check()) ?? (await send(version)))
      if (!isError(error, kafkaErrors.FENCED_STATE_EPOCH)) return error
    }
    return stillInUse
  }

  /**
   * Whether `__share_group_state` exists. Reads and deletions do not create it. Its absence counts
   * only once the controller has confirmed that the local metadata is current.
   */
  async #hasTopic(): Promise<Result<boolean>> {
    const exists = () => this.#metadata.image.topics.has(shareGroupStateTopic)
    if (exists()) return true
    return (await this.#metadata.isCurrent()) ? exists() : kafkaErrors.COORDINATOR_NOT_AVAILABLE
  }
}
