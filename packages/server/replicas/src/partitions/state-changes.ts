/**
 * Applies new leaders and ISRs to the local replicas. A broker failure changes thousands, so the
 * work is spread over event-loop ticks. *Active* replicas, which have recently committed records,
 * go first, because producers are probably waiting for them.
 */
import type { Clock } from '@naru/base'
import type { MetadataImage, MetadataRecord, PartitionImage } from '@naru/metadata'
import type { TopicId } from '@naru/model'
import type { LocalReplica } from './local-replica.ts'
import type { ReplicaSet } from './replica-set.ts'

export type StateChange = Extract<MetadataRecord, { readonly type: 'partitionStates' }>

/** About 2 ms of role changes. Each message of a waiting write may be delayed by that much. */
const partitionsPerTick = 250

interface Context {
  readonly replicas: ReplicaSet
  readonly image: MetadataImage
  readonly clock: Clock
}

/**
 * Visits only the partitions that `changes` name, over several ticks if there are many. Active
 * replicas go first then. Returns the topics that need a full reconciliation instead.
 */
export async function applyStateChanges(
  changes: readonly StateChange[],
  context: Context,
): Promise<Set<TopicId>> {
  const total = changes.reduce((sum, { partitions }) => sum + partitions.length, 0)
  const active = total > partitionsPerTick ? new ActiveReplicas(context) : undefined
  const toReconcile = new Set<TopicId>()
  let applied = 0
  active?.update()
  for (const { topicId, partitions } of changes) {
    for (let from = 0; from < partitions.length; from += partitionsPerTick) {
      const slice = partitions.slice(from, from + partitionsPerTick)
      if (applied + slice.length > partitionsPerTick) {
        await new Promise<void>((resolve) => context.clock.setImmediate(resolve))
        active?.update()
        applied = 0
      }
      applied += slice.length
      if (!context.replicas.applyStates(topicId, slice)) toReconcile.add(topicId)
    }
  }
  return toReconcile
}

/** Keeps the active replicas in step with the image, which may be several entries ahead. */
class ActiveReplicas {
  readonly #context: Context
  /** The state that each replica was last given. */
  readonly #states = new Map<LocalReplica, PartitionImage | undefined>()

  constructor(context: Context) {
    this.#context = context
    const { replicas, image } = context
    for (const { topicId, partition } of replicas.active.list()) {
      const topic = image.topicsById.get(topicId)
      const replica = topic && replicas.get(topic.name, partition)
      if (replica?.topicId === topicId) this.#states.set(replica, undefined)
    }
  }

  /** Skips replicas that must be moved or removed, which happens when their records are applied. */
  update(): void {
    const { replicas, image } = this.#context
    const changed: PartitionImage[] = []
    for (const [replica, applied] of this.#states) {
      const state = image.topicsById.get(replica.topicId)?.partitions[replica.partition]
      if (state === undefined || state === applied) continue
      this.#states.set(replica, state)
      changed.push(state)
    }
    // `applyStates` parses a config of the whole topic, so it is called once per topic.
    for (const [topicId, states] of Map.groupBy(changed, (state) => state.topicId))
      replicas.applyStates(topicId, states)
  }
}
