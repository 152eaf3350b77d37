/**
 * Handles replicas that have lost data. The controller is notified first, so that it stops treating
 * the replica as complete. The log is then quarantined and re-replicated from the leader. The last
 * complete replica stays in service.
 */
import { type Clock, type Logger, sleep } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { LogDirectoryError } from '@naru/log'
import type { RequestOf, ResponseOf } from '@naru/metadata'
import { isError, kafkaErrors, type NodeId } from '@naru/model'
import type { LocalReplica } from './local-replica.ts'
import type { Partitions } from './partitions.ts'

const maxReplicas = 2_000
const requestTimeoutMs = 5_000
const retryBackoffMs = 1_000

type LostReplica = RequestOf<'reportLostReplicas'>['replicas'][number]
type ReportResult = ResponseOf<'reportLostReplicas'>['replicas'][number]

export interface LostReplicasOptions {
  readonly nodeId: NodeId
  readonly metadata: Pick<MetadataRuntime, 'submit' | 'membership'>
  readonly partitions: Pick<
    Partitions,
    'all' | 'recreate' | 'missingReplicas' | 'createMissingReplicas'
  >
  readonly clock: Clock
  readonly logger: Logger
}

export class LostReplicas {
  readonly #options: LostReplicasOptions
  readonly #corrupt = new Set<LocalReplica>()
  #isBusy = false
  #isStopped = false

  constructor(options: LostReplicasOptions) {
    this.#options = options
  }

  /**
   * Reports lost replicas before this broker becomes active in `brokerEpoch`. Resolves when the
   * controller has accepted the report or the epoch is stale.
   */
  async report(brokerEpoch: bigint): Promise<void> {
    const { partitions } = this.#options
    const corrupt = [...partitions.all()].filter(({ log }) => log.isCorrupt)
    const replicas: LostReplica[] = [
      ...corrupt.map(({ topicId, partition }) => ({ topicId, partition, lost: 'end' }) as const),
      ...partitions.missingReplicas(),
    ]
    for (let start = 0; start < replicas.length; start += maxReplicas) {
      const isReported = await this.#reportWithRetry(
        brokerEpoch,
        replicas.slice(start, start + maxReplicas),
      )
      if (!isReported) return
    }
    const incomplete = await partitions.createMissingReplicas()
    for (const { log } of corrupt) log.isCorrupt = false
    // Persist the cleared flags. Otherwise the next startup would report replicas that have since
    // recovered.
    const directories = new Set([...incomplete, ...corrupt.map((replica) => replica.directory)])
    await Promise.all(
      [...directories].map((directory) => directory.checkpoint().catch(ignoreDirectoryFailure)),
    )
  }

  /** Called when corruption is detected in an active replica. */
  add(replica: LocalReplica): void {
    this.#corrupt.add(replica)
    replica.suspend()
    void this.#processQueue()
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Returns false if the broker epoch is stale; the next registration repeats the report. */
  async #reportWithRetry(brokerEpoch: bigint, replicas: readonly LostReplica[]): Promise<boolean> {
    const { logger } = this.#options
    while (!this.#isStopped) {
      const response = await this.#submit(brokerEpoch, { isStarting: true, replicas })
      if (!isError(response)) {
        logger.error('replicas-incomplete', { replicas: response.replicas })
        return true
      }
      const { STALE_BROKER_EPOCH, BROKER_ID_NOT_REGISTERED } = kafkaErrors
      if (isError(response, STALE_BROKER_EPOCH) || isError(response, BROKER_ID_NOT_REGISTERED))
        return false
      logger.warn('lost-replicas-report-failed', { reason: response.message })
      await sleep(this.#options.clock, retryBackoffMs)
    }
    return false
  }

  async #processQueue(): Promise<void> {
    if (this.#isBusy) return
    this.#isBusy = true
    while (this.#corrupt.size > 0 && !this.#isStopped) {
      const batch = [...this.#corrupt].slice(0, maxReplicas)
      const { brokerEpoch } = this.#options.metadata.membership
      const replicas = batch.map(({ topicId, partition }) => {
        return { topicId, partition, lost: 'everything' } as const
      })
      const request = { isStarting: false, replicas }
      const response =
        brokerEpoch === undefined ? undefined : await this.#submit(brokerEpoch, request)
      if (response === undefined || isError(response)) {
        await sleep(this.#options.clock, retryBackoffMs)
        continue
      }
      for (const [index, replica] of batch.entries()) {
        this.#corrupt.delete(replica)
        await this.#applyResult(replica, response.replicas[index])
      }
    }
    this.#isBusy = false
  }

  async #applyResult(replica: LocalReplica, result: ReportResult | undefined): Promise<void> {
    const { partitions, logger } = this.#options
    const { corruption, name } = replica.log
    if (result?.isDiscarded !== true) {
      const hint = 'This is the last complete replica; its readable records are still served'
      logger.error('replica-corrupt', { log: name, err: corruption, hint })
      replica.retain()
      return
    }
    const hint = 'The log is quarantined and will be re-replicated from the leader'
    logger.error('replica-corrupt', { log: name, err: corruption, hint })
    await partitions.recreate(replica)
  }

  #submit(
    brokerEpoch: bigint,
    request: { readonly isStarting: boolean; readonly replicas: readonly LostReplica[] },
  ) {
    const { nodeId, metadata } = this.#options
    return metadata.submit(
      { type: 'reportLostReplicas', nodeId, brokerEpoch, ...request },
      requestTimeoutMs,
    )
  }
}

/** A failed log directory reports its own failure. */
function ignoreDirectoryFailure(error: unknown): void {
  if (!(error instanceof LogDirectoryError)) throw error
}
