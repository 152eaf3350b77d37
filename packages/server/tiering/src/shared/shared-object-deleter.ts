import { maxKeysPerRequest } from '@naru/base'
import { retainedLogs } from '@naru/metadata'
import type { SharedObject } from '@naru/remote-log'
import { RemoteLogError } from '../errors.ts'
import { PartitionObjects } from '../partition-objects.ts'
import type { ClusterPorts } from '../ports.ts'
import { TaskStatus } from '../task-status.ts'
import { foldSharedObjects } from './fold.ts'
import { listSharedObjects } from './shared-objects.ts'

/** The pause after a failure. A pass reads the manifest of each partition that has runs. */
const tasksPerRetry = 10

/**
 * Deletes the expired shared objects of all brokers (see shared-uploads.ts). An object stays while
 * an existing or restorable topic has records in it that could not be copied into segments.
 */
export class SharedObjectDeleter {
  readonly status: TaskStatus
  readonly #ports: ClusterPorts
  /** Monotonic. */
  #nextPassMs = 0
  /** By key, the latest time at which each object of the last listing can have been uploaded. */
  #uploadedMs = new Map<string, number>()

  constructor(ports: ClusterPorts) {
    this.#ports = ports
    this.status = new TaskStatus(ports.logger, 'shared-object-deletion')
  }

  async runOnce(): Promise<void> {
    const { clock, settings, signal } = this.#ports
    if (clock.monotonic() < this.#nextPassMs) return
    await this.status.attempt(() => this.#deleteExpired(), signal)
    const { failure } = this.status
    const isTransient = failure !== undefined && !(failure instanceof RemoteLogError)
    const retryMs = isTransient ? tasksPerRetry * settings.taskIntervalMs : Number.POSITIVE_INFINITY
    this.#nextPassMs = clock.monotonic() + Math.min(retryMs, settings.sweepIntervalMs)
  }

  /** The records are normally in segments by now. A fold (fold.ts) copies those that are not. */
  async #deleteExpired(): Promise<void> {
    const { bucket, metadata } = this.#ports
    const { store } = bucket
    const ownerEpoch = await bucket.ownerEpoch()
    const objects = this.#selectExpired(await listSharedObjects(store), ownerEpoch)
    if (objects.length === 0) return
    const corrupt = new Map<string, RemoteLogError>()
    const remainders = await foldSharedObjects(this.#ports, {
      source: store,
      objects,
      onCorrupt: ({ key }, error) => corrupt.set(key, error),
      targetOf: (partition) => PartitionObjects.of(store, partition),
    })
    // A topic that this broker does not know yet would count as deleted.
    if (remainders.size > 0 && !(await metadata.isCurrent())) return
    const { remoteLogIds, topicsById } = metadata.image
    const logIds = new Set(remoteLogIds.values())
    for (const { remoteLogId } of retainedLogs(metadata.image)) logIds.add(remoteLogId)
    const kept = [...remainders.values()].filter(({ id }) => logIds.has(id) || topicsById.has(id))
    const needed = new Set([...corrupt.keys(), ...kept.flatMap(({ keys }) => [...keys])])
    const keys = objects.map(({ key }) => key).filter((key) => !needed.has(key))
    // If a restored cluster now owns the store, it may need the records of a topic deleted here.
    await bucket.verify()
    for (let first = 0; first < keys.length; first += maxKeysPerRequest)
      await store.delete(keys.slice(first, first + maxKeysPerRequest))
    // Only corruption is reported here. A missing manifest is reported by its partition's leader.
    const failures = [...corrupt.values(), ...kept.map(({ failure }) => failure)]
    const failure = failures.find((error) => error?.code === 'CORRUPT')
    if (failure !== undefined) throw failure
  }

  /**
   * An upload time in the future counts as the time at which the object was first listed. A broker
   * whose clock is ahead would otherwise keep deleted records in the store for longer.
   */
  #selectExpired(listed: readonly SharedObject[], ownerEpoch: number): SharedObject[] {
    const { clock, clusterTime } = this.#ports
    const [nowMs, expiryTimeMs] = [clock.now(), clusterTime.expiryTimeMs()]
    const previous = this.#uploadedMs
    this.#uploadedMs = new Map()
    return listed.filter((object) => {
      const uploadedMs = previous.get(object.key) ?? Math.min(object.uploadedMs, nowMs)
      this.#uploadedMs.set(object.key, uploadedMs)
      if (object.ownerEpoch !== ownerEpoch) return object.ownerEpoch < ownerEpoch
      return uploadedMs + object.lifetimeMs <= expiryTimeMs
    })
  }
}
