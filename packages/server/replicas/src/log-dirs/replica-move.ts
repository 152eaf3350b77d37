/**
 * Moves one replica to another log directory of this broker (KIP-113). The replica stays in service
 * during the copy, and pauses for the handover. The metadata is the commit point (KIP-858): until
 * the controller has responded, both directories hold the same log and neither is written, so a
 * crash may leave either one assigned. See docs/internals/JOURNAL.md.
 */

import { abortable } from '@naru/async'
import { type Clock, crashOnAssertion, type Logger, sleep } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { type CopyControl, type FutureLog, type LogDirectory, LogDirectoryError } from '@naru/log'
import { isError, type NodeId } from '@naru/model'
import type { Throttle } from '@naru/replication'
import type { LocalReplica } from '../partitions/local-replica.ts'
import type { Partitions } from '../partitions/partitions.ts'
import { ignoreDirectoryFailure } from '../partitions/replica-logs.ts'

/** The backlog that is left for the handover. It grows with each pass, to outrun busy producers. */
const handoverBytes = { perPass: 1 << 20, max: 64 << 20 }
/** The move fails if the target keeps a paused replica waiting for longer. */
const sealTimeoutMs = 10_000
const requestTimeoutMs = 5_000
const retryBackoffMs = 100

export interface MoveDependencies {
  readonly nodeId: NodeId
  readonly metadata: Pick<MetadataRuntime, 'image' | 'submit' | 'isRegistered'> & {
    readonly membership: Pick<MetadataRuntime['membership'], 'brokerEpoch' | 'hasValidLease'>
  }
  readonly partitions: Pick<Partitions, 'get' | 'promoteFuture' | 'resume'>
  /** The log directories by id. */
  readonly directories: ReadonlyMap<string, LogDirectory>
  readonly throttle: Throttle
  readonly clock: Clock
  readonly logger: Logger
}

export class ReplicaMove {
  readonly replica: LocalReplica
  readonly target: LogDirectory
  readonly future: FutureLog
  readonly #deps: MoveDependencies
  readonly #lifetime = new AbortController()
  #isPromoted = false
  #isStopped = false

  constructor(
    move: { replica: LocalReplica; target: LogDirectory; future: FutureLog },
    deps: MoveDependencies,
  ) {
    this.replica = move.replica
    this.target = move.target
    this.future = move.future
    this.#deps = deps
  }

  /** False once the move was cancelled, has failed or has completed. */
  get isActive(): boolean {
    return !this.#lifetime.signal.aborted
  }

  /** Makes {@link run} delete the copy. Too late once the copy is complete. */
  cancel(reason: string): void {
    this.#lifetime.abort(new Error(reason))
  }

  /** Makes {@link run} return and leave the copy, so that the next startup resumes the move. */
  stop(): void {
    this.#isStopped = true
    this.cancel('The broker is shutting down')
  }

  /** Resolves when the move has completed, failed or been cancelled, and logs the outcome. */
  async run(): Promise<void> {
    const { replica, target, future } = this
    const { logger } = this.#deps
    const { signal } = this.#lifetime
    const fields = { log: future.name, from: replica.directory.path, to: target.path }
    try {
      await this.#copy()
      if (await this.#handOver()) logger.info('replica-moved', fields)
      else if (target.offline) throw target.offline
      else signal.throwIfAborted()
    } catch (error) {
      crashOnAssertion(error)
      if (!(error instanceof LogDirectoryError) && error !== signal.reason) throw error
      const reason = signal.reason?.message
      if (signal.aborted) logger.warn('replica-move-abandoned', { ...fields, reason })
      else logger.error('replica-move-failed', { ...fields, err: error })
    }
    this.cancel('The move has ended')
    if (this.#isPromoted || this.#isStopped) return
    await ignoreDirectoryFailure(() => target.deleteFuture(future))
  }

  async #copy(): Promise<void> {
    const { replica, future } = this
    const { metadata, clock } = this.#deps
    const { signal } = this.#lifetime
    const control = { signal, acquire: (bytes: number) => this.#acquire(bytes) }
    for (let pass = 1; ; pass++) {
      await future.catchUp(replica.log, control)
      const maxBytes = Math.min(pass * handoverBytes.perPass, handoverBytes.max)
      // Without a controller, the replica would stay paused.
      if (!metadata.membership.hasValidLease || replica.log.isTruncating)
        await sleep(clock, retryBackoffMs)
      else if (future.remainingBytes(replica.log) <= maxBytes) return
    }
  }

  /** Resolves with whether the replica is now in the target directory. */
  async #handOver(): Promise<boolean> {
    const { replica, target, future } = this
    const { partitions, clock } = this.#deps
    const { signal } = this.#lifetime
    const control: CopyControl = { signal, acquire: async (bytes) => bytes }
    let sealing: ReturnType<FutureLog['seal']> | undefined
    await replica.pause()
    const timer = clock.setTimer(sealTimeoutMs, () =>
      this.cancel(`The copy was not completed within ${sealTimeoutMs} ms`),
    )
    try {
      const sealed = await replica.directory.whileIdle(replica.log, () => {
        sealing = future.seal(replica.log, control)
        return abortable(sealing, signal)
      })
      signal.throwIfAborted()
      this.#isPromoted = await partitions.promoteFuture(replica, { target, future, sealed })
    } finally {
      timer.cancel()
      if (await this.#assign()) await partitions.resume(replica)
      // The future log may be deleted only after its last write.
      await sealing?.catch(crashOnAssertion)
    }
    return partitions.get(replica.topic, replica.partition)?.directory === target
  }

  /**
   * Has the controller assign the target directory, or else confirm the source. Only a success
   * rules out that an earlier attempt still takes effect, so the replica stays paused until then.
   */
  async #assign(): Promise<boolean> {
    const { replica, target } = this
    const { nodeId, metadata, directories, clock, logger } = this.#deps
    const { topicId, partition } = replica
    const choose = () => (this.#isPromoted && !target.offline ? target : replica.directory)
    for (let attempt = 1; !this.#isStopped && !replica.isRemoved; attempt++) {
      const chosen = choose()
      const [directoryId = ''] = [...directories].find(([, entry]) => entry === chosen) ?? []
      const { brokerEpoch = -1n } = metadata.membership
      const { partitionEpoch = -1 } =
        metadata.image.topicsById.get(topicId)?.partitions[partition] ?? {}
      const assignment = { nodeId, brokerEpoch, topicId, partition, partitionEpoch, directoryId }
      const result = await metadata.submit(
        { type: 'assignReplicaDirectory', ...assignment },
        requestTimeoutMs,
      )
      if (!isError(result) && chosen === choose()) return true
      if (isError(result) && attempt % 10 === 0)
        logger.warn('replica-move-delayed', { log: replica.log.name, reason: result.message })
      await sleep(clock, retryBackoffMs)
    }
    return false
  }

  async #acquire(maxBytes: number): Promise<number> {
    const { throttle } = this.#deps
    const { promise, resolve } = Promise.withResolvers<number>()
    const waiter = { granted: resolve }
    throttle.request(waiter)
    try {
      const granted = await abortable(promise, this.#lifetime.signal)
      const bytes = Math.min(granted, maxBytes)
      throttle.settle(granted, bytes)
      return bytes
    } finally {
      throttle.cancel(waiter)
    }
  }
}
