/** Repairs the damaged logs of this broker from other replicas, while they stay in service. */
import { pLimit } from '@naru/async'
import { backoffMs, type Clock, type Logger, sleep } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { type DamagedRange, recheckRange, segmentOf } from '@naru/log'
import { directoryOf, type PartitionImage } from '@naru/metadata'
import { isError, type KafkaError, kafkaErrors, type NodeId, type Result } from '@naru/model'
import type { BrokerOperations } from '@naru/rpc/operations'
import type { LocalReplica } from '../partitions/local-replica.ts'
import { storageError } from '../storage-error.ts'
import { isReadable, RepairSource } from './intact-batches.ts'
import { giveUpLosses, type LossPlan, planLosses, startAfterLostFiles } from './losses.ts'
import { repairRange } from './range-repair.ts'

const maxConcurrentRepairs = 4
const retryBackoff = { initialMs: 50, maxMs: 10_000 }
/** Damage counts as unrepairable after this many fruitless attempts, which take about 3 s. */
const maxAttempts = 6
const requestTimeoutMs = 5_000

export interface ReplicaRepairsOptions {
  readonly nodeId: NodeId
  readonly metadata: Pick<MetadataRuntime, 'image' | 'submit' | 'membership'>
  readonly operations: BrokerOperations
  readonly clock: Clock
  readonly logger: Logger
}

interface Repair {
  /** The attempts since the last one that repaired something. */
  failures: number
  backoff: AbortController
}

export class ReplicaRepairs implements Disposable {
  /** The ranges that were repaired since startup. */
  repairedRanges = 0
  readonly #options: ReplicaRepairsOptions
  readonly #repairs = new Map<LocalReplica, Repair>()
  readonly #givingUp = new Set<LocalReplica>()
  readonly #limit = pLimit(maxConcurrentRepairs)
  #isStopped = false

  constructor(options: ReplicaRepairsOptions) {
    this.#options = options
  }

  /** The replicas whose logs are known to be damaged. */
  get damaged(): LocalReplica[] {
    return [...this.#repairs.keys()].filter(
      ({ log, isRemoved }) => !isRemoved && log.damage.ranges.length > 0,
    )
  }

  /** Called when damage is found. Attempts continue until it is repaired or deleted. */
  add(replica: LocalReplica, range: DamagedRange): void {
    const { log } = replica
    const file = segmentOf(log, range.baseOffset).path
    this.#options.logger.error('log-damaged', { log: log.name, file, ...range })
    if (this.#repairs.has(replica)) this.#retryNow(replica)
    else void this.#run(replica)
  }

  /** See {@link planLosses}. Asking the peers also makes them notice their own damage. */
  planLosses(replica: LocalReplica, minOffset: bigint): Promise<Result<LossPlan>> {
    return planLosses(replica, this.#sourcesOf(replica), minOffset).catch(describeFailure)
  }

  /** Carries out the leader's plan. It is called on every replica. */
  async giveUp(replica: LocalReplica, plan: LossPlan): Promise<KafkaError | undefined> {
    // An ordinary repair could copy the fillers of a faster peer, and replay the log while it still
    // has its orphans.
    this.#givingUp.add(replica)
    try {
      return await this.#giveUp(replica, plan)
    } finally {
      this.#givingUp.delete(replica)
      // A replica whose log ends before the loss has no damage, but may have to replay.
      if (this.#repairs.has(replica)) this.#retryNow(replica)
      else if (replica.log.damage.needsReplay) void this.#run(replica)
    }
  }

  async #giveUp(replica: LocalReplica, plan: LossPlan): Promise<KafkaError | undefined> {
    const { log } = replica
    for (let failures = 0; failures < maxAttempts && !this.#isStopped; failures++) {
      const result =
        isReadable(replica) &&
        (await giveUpLosses(replica, this.#sourcesOf(replica), plan).catch(describeFailure))
      if (isError(result)) return result
      if (result) return undefined
      await sleep(this.#options.clock, backoffMs(retryBackoff, failures))
    }
    return kafkaErrors.KAFKA_STORAGE_ERROR.withMessage(`Cannot repair ${log.name}: it is busy`)
  }

  [Symbol.dispose](): void {
    this.#isStopped = true
    for (const { backoff } of this.#repairs.values()) backoff.abort()
  }

  #retryNow(replica: LocalReplica): void {
    const repair = this.#repairs.get(replica)
    if (repair === undefined) return
    repair.failures = 0
    repair.backoff.abort()
  }

  async #run(replica: LocalReplica): Promise<void> {
    const { damage } = replica.log
    const repair = { failures: 0, backoff: new AbortController() }
    this.#repairs.set(replica, repair)
    while (this.#isActive(replica) && (damage.ranges.length > 0 || damage.isStateIncomplete)) {
      if (isReadable(replica) && !this.#givingUp.has(replica))
        await this.#limit(() => this.#attempt(replica, repair))
      if (this.#isStopped) break
      repair.backoff = new AbortController()
      await sleep(
        this.#options.clock,
        backoffMs(retryBackoff, repair.failures),
        repair.backoff.signal,
      )
    }
    damage.isUnrepairable = false
    this.#repairs.delete(replica)
  }

  #isActive({ isOnline, isRemoved }: LocalReplica): boolean {
    return isOnline && !isRemoved && !this.#isStopped
  }

  async #attempt(replica: LocalReplica, repair: Repair): Promise<void> {
    const { damage, name } = replica.log
    const sources = this.#sourcesOf(replica)
    repair.failures++
    await this.#skipLostStart(replica, sources).catch(storageError)
    for (const range of damage.ranges) {
      if (this.#isActive(replica) && (await this.#repair(replica, range, sources)))
        repair.failures = 0
    }
    if (!this.#isActive(replica)) return
    const isExhausted = repair.failures >= maxAttempts || sources.length === 0
    if (isExhausted && damage.ranges.length > 0 && !damage.isUnrepairable) {
      damage.isUnrepairable = true
      const hint =
        'No available replica can supply these records, unless log-repair-failed names another cause. If they are lost, run naru storage repair. See docs/guides/RECOVERY.md'
      this.#options.logger.error('log-unrepairable', { log: name, ...damage.ranges[0], hint })
    }
    replica.onRepairAttempted()
    await this.#reviewLeadership(replica, sources)
  }

  /**
   * Treats first segments that were removed from every replica as deleted, as Kafka does. Operators
   * free full disks that way. The rules of DeleteRecords apply, so a topic that allows no deletion
   * waits for an operator. So does a tiered one, whose object store may still have the records.
   */
  async #skipLostStart(replica: LocalReplica, sources: readonly RepairSource[]): Promise<void> {
    const { log } = replica
    if (replica.leader === undefined || replica.isTiered) return
    const baseOffset = log.logStartOffset
    const endOffset = await startAfterLostFiles(log, sources)
    if (endOffset === undefined || isError(await replica.deleteRecords(endOffset))) return
    const hint =
      'No replica has the segment files of these offsets, so the log now starts after them'
    this.#options.logger.error('log-start-lost', { log: log.name, baseOffset, endOffset, hint })
  }

  /** Returns whether any part of the range was repaired. */
  async #repair(
    replica: LocalReplica,
    range: DamagedRange,
    sources: readonly RepairSource[],
  ): Promise<boolean> {
    const { logger } = this.#options
    const { log } = replica
    const isPending = () => log.damage.ranges.includes(range)
    try {
      if (isPending()) await repairRange(replica, range, sources)
      if (isPending()) await recheckRange(log, range)
    } catch (error) {
      storageError(error)
      logger.warn('log-repair-failed', { log: log.name, err: error })
    }
    if ((log.damage.at(range.baseOffset) ?? log.damage.at(range.endOffset - 1n)) === undefined) {
      this.repairedRanges++
      logger.info('log-repaired', { log: log.name, ...range })
    }
    return !isPending()
  }

  async #reviewLeadership(replica: LocalReplica, sources: readonly RepairSource[]): Promise<void> {
    const { nodeId, metadata } = this.#options
    const { topicId, partition, leader, log } = replica
    const { brokerEpoch } = metadata.membership
    const state = this.#stateOf(replica)
    if (state === undefined || brokerEpoch === undefined) return
    if (leader?.leaderEpoch !== state.leaderEpoch || replica.isPaused) return
    if (log.damage.needsReplay) {
      // The producer state must be rebuilt from the repaired log, which cannot happen while the
      // replica leads. Assigning it the directory that it already has makes the controller start a
      // new leader epoch, and the replay runs between the two epochs.
      const directoryId = directoryOf(state, nodeId) ?? ''
      const { partitionEpoch } = state
      const request = { nodeId, brokerEpoch, topicId, partition, partitionEpoch, directoryId }
      await metadata.submit({ type: 'assignReplicaDirectory', ...request }, requestTimeoutMs)
    } else if (log.damage.isUnrepairable && blocksCommits(replica, sources)) {
      const replicas = [{ topicId, partition, lost: 'end' } as const]
      const request = { nodeId, brokerEpoch, isStarting: false, replicas }
      await metadata.submit({ type: 'reportLostReplicas', ...request }, requestTimeoutMs)
    }
  }

  /** Fenced brokers come last, because a request to one may have to time out. */
  #sourcesOf(replica: LocalReplica): RepairSource[] {
    const { nodeId: self, metadata, operations } = this.#options
    const { replicas = [], isr = [], elr = [] } = this.#stateOf(replica) ?? {}
    const complete = metadata.membership.hasValidLease ? [...isr, ...elr] : []
    const rank = (id: NodeId) => Number(metadata.image.brokers.get(id)?.isFenced ?? true)
    return replicas
      .filter((nodeId) => nodeId !== self)
      .sort((a, b) => rank(a) - rank(b))
      .map((nodeId) => ({ nodeId, isComplete: complete.includes(nodeId) }))
      .map((peer) => new RepairSource(operations, replica, peer))
  }

  #stateOf({ topicId, partition }: LocalReplica): PartitionImage | undefined {
    return this.#options.metadata.image.topicsById.get(topicId)?.partitions[partition]
  }
}

function describeFailure(error: unknown): KafkaError {
  return storageError(error).withMessage((error as Error).message)
}

/**
 * Whether a leader has lost records before it could replicate them, so that it can never commit
 * again. If a replica with all committed records ends within the damage, the records from there on
 * were never committed, and that replica can take over.
 */
function blocksCommits({ log }: LocalReplica, sources: readonly RepairSource[]): boolean {
  return sources.some(
    ({ peer, state }) =>
      peer.isComplete && state && log.damage.at(state.logEndOffset) !== undefined,
  )
}
