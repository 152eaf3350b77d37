import type { Slicer } from '@naru/async'
import { historyIdOf, isHeld, isLoading, isRestoring, loadingPartitions } from '@naru/metadata'
import { isError } from '@naru/model'
import type { Partitions } from '@naru/replicas'
import { toTieringError } from '../errors.ts'
import type { ClusterPorts } from '../ports.ts'
import type { ClusterRestorer } from './cluster-restorer.ts'

/** An attempt reads every manifest, so it is rare unless the metadata has changed. */
const tasksPerAttempt = 30

/** A broker's periodic part in a restore, which thus needs no caller once the choice is clear. */
export class RestoreTask {
  /** Why this broker's last attempt has not ended the hold. */
  failure: string | undefined
  readonly #ports: ClusterPorts
  readonly #restorer: Pick<ClusterRestorer, 'run'>
  #lastAttempt = { index: -1n, nextMs: 0 }

  constructor(ports: ClusterPorts, restorer: Pick<ClusterRestorer, 'run'>) {
    this.#ports = ports
    this.#restorer = restorer
  }

  /** For the broker that looks after the store. Resolves when the restore ends or is stuck. */
  async attempt(): Promise<void> {
    const { metadata, settings, clock, logger } = this.#ports
    const { lastIndex: index } = metadata
    const isDue = index !== this.#lastAttempt.index || clock.monotonic() >= this.#lastAttempt.nextMs
    if (!isHeld(metadata.image)) this.failure = undefined
    if (!isHeld(metadata.image) || !isDue) return
    const result = await this.#restorer.run({ isDryRun: false })
    const nextMs = clock.monotonic() + tasksPerAttempt * settings.taskIntervalMs
    this.#lastAttempt = { index, nextMs }
    const reason = isError(result) ? result.message : undefined
    if (reason !== undefined && reason !== this.failure) logger.warn('cluster-held', { reason })
    this.failure = reason
  }

  /** For every broker. */
  async load(partitions: Pick<Partitions, 'get'>, slicer: Slicer): Promise<void> {
    const { metadata, signal } = this.#ports
    const { image } = metadata
    const isDue = () => isRestoring(image) && !isHeld(image)
    if (!isDue()) return
    // A sole replica is otherwise loaded on first use, and only its leader can end its recovery.
    for (const topic of image.topics.values()) {
      for (const state of topic.partitions) {
        if (slicer.shouldYield()) await slicer.yield()
        if (!isDue() || signal.aborted) return
        const replica = isLoading(state) ? partitions.get(topic.name, state.partition) : undefined
        if (replica?.isLoaded === false) void replica.open().catch(toTieringError)
      }
    }
    if (loadingPartitions(image).length === 0)
      await metadata.submit({ type: 'finishRestore', historyId: historyIdOf(image) })
  }
}
