import type { Slicer } from '@naru/async'
import { historyIdOf, isHeld, isLoading, isRestoring, loadingPartitions } from '@naru/metadata'
import { isError } from '@naru/model'
import type { Partitions } from '@naru/replicas'
import { toTieringError } from '../errors.ts'
import type { ClusterPorts } from '../ports.ts'
import type { ClusterRestorer } from './cluster-restorer.ts'

/** An attempt reads every manifest, so it is rare unless the metadata has changed. */
const tasksPerAttempt = 30

/**
 * Advances a cluster restore in the background (see cluster-restorer.ts). A restore thus needs no
 * command unless an operator must choose between the disks and the object store.
 */
export class RestoreTask {
  /** Why the cluster is still held, and serves no records, after this broker's last attempt. */
  failure: string | undefined
  readonly #ports: ClusterPorts
  readonly #restorer: Pick<ClusterRestorer, 'run'>
  #lastAttempt = { index: -1n, nextMs: 0 }

  constructor(ports: ClusterPorts, restorer: Pick<ClusterRestorer, 'run'>) {
    this.#ports = ports
    this.#restorer = restorer
  }

  /** Runs on the broker that backs up the metadata. Resolves when the restore ends or is stuck. */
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

  /** Runs on every broker. Opens the restored replicas, and ends the restore once all are ready. */
  async load(partitions: Pick<Partitions, 'get'>, slicer: Slicer): Promise<void> {
    const { metadata, signal } = this.#ports
    const { image } = metadata
    const isDue = () => isRestoring(image) && !isHeld(image)
    if (!isDue()) return
    // An unreplicated log is otherwise opened on first use, and the restore would wait for that.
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
