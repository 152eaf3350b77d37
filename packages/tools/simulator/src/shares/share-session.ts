/** One member's share session with one broker. It checks each response against the oracles. */
import type { SeededRandom } from '@naru/fakes'
import { configKey } from '@naru/metadata'
import { kafkaErrorByCode, kafkaErrors, resourceTypes } from '@naru/model'
import { apis } from '@naru/protocol'
import { batchesOf, readBatchHeader, recordsOf, type StoredRecord } from '@naru/records'
import type { ClusterNode, Incarnation } from '../cluster/cluster-node.ts'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { ClientConnection } from '../replication/client-connection.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import type { DeliveryOracle } from './delivery-oracle.ts'
import type { Exchange } from './observations.ts'
import type { ShareContext } from './share-context.ts'
import { endlessLockMs } from './share-options.ts'
import {
  acknowledgementBatchesOf,
  giveBack,
  renewalTime,
  type Sent,
  startTask,
  type Task,
  withInvalidBatch,
} from './share-tasks.ts'
import type { WorkerLocks } from './worker-locks.ts'

/** A member that uses Naru's extensions. Its tasks follow their partition to the next session. */
export interface Worker {
  readonly locks: WorkerLocks
  readonly tasks: Set<Task>
}

interface OffsetRange {
  readonly firstOffset: bigint
  readonly lastOffset: bigint
}

interface PartitionResponse {
  readonly partitionIndex: number
  readonly errorCode: number
  readonly acknowledgeErrorCode?: number
  readonly records?: Buffer
  readonly acquiredRecords?: readonly (OffsetRange & { deliveryCount: number })[]
  readonly inheritedRecords?: readonly OffsetRange[] | undefined
}

/** Responses do not name the leader epoch or the metadata with which they were served. */
interface BrokerView {
  readonly leaderEpochs: readonly (number | undefined)[]
  readonly groupConfig: ReadonlyMap<string, string> | undefined
}

interface Request {
  readonly sentMs: number
  readonly broker: BrokerView
  readonly sent: readonly Sent[]
  /** Whether every partition's acknowledgements end with an invalid one. */
  readonly isInvalid: boolean
  /** Undefined unless the request fetches. */
  readonly recordLimit: number | undefined
}

const requestTimeoutMs = 1_200
const retryBackoffMs = 30
const { INVALID_RECORD_STATE, INVALID_REQUEST, COORDINATOR_LOAD_IN_PROGRESS } = kafkaErrors
const rejections: readonly number[] = [INVALID_RECORD_STATE.code, INVALID_REQUEST.code]
const leaderErrors: ReadonlySet<string> = new Set([
  'NOT_LEADER_OR_FOLLOWER',
  'UNKNOWN_TOPIC_ID',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'KAFKA_STORAGE_ERROR',
])
const expectedErrors = leaderErrors.union(
  new Set(['NONE', 'COORDINATOR_NOT_AVAILABLE', 'INVALID_RECORD_STATE']),
)

export class ShareSession {
  /** The partitions to fetch. One that fails is removed. */
  readonly partitions = new Set<number>()
  readonly #context: ShareContext
  readonly #random: SeededRandom
  readonly #memberId: string
  readonly #worker: Worker | undefined
  readonly #connection: ClientConnection
  readonly #incarnation: Incarnation | undefined
  /** A worker's sessions share their tasks. */
  readonly #tasks: Set<Task>
  #joined: readonly number[] = []
  #epoch = 0
  #isLeaving = false
  #hasEnded = false
  /** When the last request with a response was sent. */
  #aliveMs: number

  constructor(
    context: ShareContext,
    random: SeededRandom,
    { memberId, worker }: { memberId: string; worker: Worker | undefined },
    node: ClusterNode,
  ) {
    this.#context = context
    this.#random = random
    this.#memberId = memberId
    this.#worker = worker
    this.#tasks = worker?.tasks ?? new Set()
    this.#connection = new ClientConnection(context.cluster, node)
    this.#incarnation = node.incarnation
    this.#aliveMs = this.#nowMs
    context.cluster.clock.setTimer(0, () => this.#next())
  }

  get isClosed(): boolean {
    return this.#hasEnded
  }

  /** Closes the session with its next request. */
  leave(): void {
    this.#isLeaving = true
  }

  crash(): void {
    this.#end({ isByMember: true })
  }

  get #nowMs(): number {
    return this.#context.cluster.clock.monotonic()
  }

  /** A broker that closes the connection because it stops or dies releases no record. */
  #end({ isByMember }: { isByMember: boolean }): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    const { incarnation } = this.#connection.node
    const mayBeLost = this.#context.cluster.dataOptions.lossChance > 0
    const isGone = this.#incarnation !== undefined && incarnation !== this.#incarnation
    const isStopping = this.#incarnation?.isStopping === true
    const wasNeverUp = this.#incarnation === undefined && incarnation === undefined
    if (isByMember || mayBeLost || !(isGone || isStopping || wasNeverUp))
      this.#worker?.locks.onSessionEnded(mayBeLost ? this.#aliveMs : this.#nowMs, this.#nowMs)
    this.#connection.close()
  }

  #ownTasks(): Task[] {
    const all = [...this.#tasks]
    if (this.#worker === undefined) return all
    return all.filter(({ oracle }) => this.partitions.has(oracle.name.partition))
  }

  #next(): void {
    if (this.#connection.isClosed) this.#end({ isByMember: false })
    if (this.isClosed) return
    const { cluster, options } = this.#context
    const tasks = this.#ownTasks()
    // The end of a worker's session could release the locks that its broker has just inherited.
    this.#isLeaving ||= !this.#worker && this.partitions.size === 0 && tasks.length === 0
    const due = this.#epoch === 0 ? [] : this.#dueOf(tasks)
    const hasRoom = this.#epoch === 0 || tasks.length < (options.hasBursts ? 100 : 12)
    const mayFetch = !this.#isLeaving && this.partitions.size > 0 && hasRoom
    const renews = due.some(({ acknowledgement }) => acknowledgement.type === 'renew')
    const needsAcknowledge = renews || this.#random.chance(0.3)
    if (this.#isLeaving && this.#epoch === 0) this.crash()
    else if (this.#isLeaving || (due.length > 0 && (needsAcknowledge || !mayFetch)))
      this.#send(due, undefined)
    else if (mayFetch) this.#send(due, this.#maxWaitMs(tasks, due))
    else cluster.clock.setTimer(tasks.length > 0 ? 15 : 50, () => this.#next())
  }

  /** A fetch returns in time for the next acknowledgement. */
  #maxWaitMs(tasks: readonly Task[], due: readonly Sent[]): number {
    const waiting = new Set(tasks).difference(new Set(due.map(({ task }) => task)))
    const times = [...waiting].map(({ dueMs, renewAtMs }) => Math.min(dueMs, renewAtMs))
    return Math.ceil(Math.max(30, Math.min(this.#nowMs + 400, ...times) - this.#nowMs))
  }

  #dueOf(tasks: readonly Task[]): Sent[] {
    const nowMs = this.#nowMs
    const { lockDurationMs } = this.#context.options
    const due = tasks.flatMap((task): Sent | [] => {
      if (this.#worker && this.#isLeaving && task.dueMs > nowMs && !task.isAcknowledged)
        Object.assign(task, { outcome: giveBack(), dueMs: nowMs })
      if (task.dueMs <= nowMs) return { task, acknowledgement: task.outcome }
      return task.renewAtMs <= nowMs ? { task, acknowledgement: { type: 'renew' } } : []
    })
    // One lost lock fails all acknowledgements of its partition, so a worker sends those apart.
    const doubtful = due.filter(
      ({ task: { delivery, outcome } }) =>
        outcome.isRepeated ||
        delivery.lockedMs + lockDurationMs <= nowMs ||
        delivery.deliveryCount === 0,
    )
    return this.#worker && doubtful.length > 0 && !this.#isLeaving ? doubtful : due
  }

  /** With a limit of 0, a worker waits for records without acquiring them. */
  #pickLimit(): { isRecordLimit: boolean; maxRecords: number } {
    const { options, isDraining } = this.#context
    if (this.#worker && this.#random.chance(0.15)) return { isRecordLimit: true, maxRecords: 0 }
    const limits = options.hasBursts || isDraining ? [10, 50, 200] : [1, 3, 10]
    return { isRecordLimit: this.#random.chance(0.5), maxRecords: this.#random.pick(limits) }
  }

  /** Only acknowledges if `maxWaitMs` is undefined. */
  #send(sent: readonly Sent[], maxWaitMs: number | undefined): void {
    const { cluster, options, oracles, isDraining } = this.#context
    const random = this.#random
    const isFetch = maxWaitMs !== undefined
    const mayBeInvalid = !isDraining && !this.#isLeaving && !this.#worker && sent.length > 0
    const isInvalid = mayBeInvalid && random.chance(0.04)
    const { isRecordLimit, maxRecords } = this.#pickLimit()
    const request: Request = {
      sentMs: this.#nowMs,
      broker: this.#viewBroker(),
      sent,
      isInvalid,
      recordLimit: isFetch ? (isRecordLimit ? maxRecords : Number.POSITIVE_INFINITY) : undefined,
    }
    for (const { task, acknowledgement } of isInvalid ? [] : sent)
      task.oracle.onAcknowledging(task.delivery, acknowledgement)
    const partitions = oracles.flatMap((oracle, partitionIndex) => {
      const batches = acknowledgementBatchesOf(sent.filter(({ task }) => task.oracle === oracle))
      const acknowledgementBatches = isInvalid ? withInvalidBatch(batches, random) : batches
      const isJoining = isFetch && this.partitions.has(partitionIndex)
      return batches.length > 0 || isJoining ? { partitionIndex, acknowledgementBatches } : []
    })
    const listed = partitions.map(({ partitionIndex }) => partitionIndex)
    const fetched = oracles.filter(({ name }) => isFetch && listed.includes(name.partition))
    const { topicId } = fixedTopic
    const acknowledge = {
      groupId: options.groupId,
      memberId: this.#memberId,
      shareSessionEpoch: this.#isLeaving ? -1 : this.#epoch++,
      isRenewAck: sent.some(({ acknowledgement }) => acknowledgement.type === 'renew'),
      topics: [{ topicId, partitions }],
    }
    const done = (
      response: { errorCode: number; responses: { partitions: PartitionResponse[] }[] } | undefined,
    ) => {
      const isLost = response === undefined
      if (response?.errorCode === 0)
        this.#onResponse(request, response.responses[0]?.partitions ?? [])
      else for (const entry of sent) this.#repeat(entry)
      for (const oracle of fetched) oracle.attempts.onFetchEnded(request, { isLost })
      const hasTimedOut = this.#nowMs >= request.sentMs + requestTimeoutMs - 1
      if (response?.errorCode !== 0 || acknowledge.shareSessionEpoch === -1)
        this.#end({ isByMember: !isLost || hasTimedOut || this.#isLeaving })
      else
        cluster.clock.setTimer(random.below(options.hasBursts || isDraining ? 40 : 8), () =>
          this.#next(),
        )
    }
    if (!isFetch) {
      this.#connection.send(apis.shareAcknowledge, acknowledge, requestTimeoutMs, done)
      return
    }
    const forgotten = this.#joined.filter((partition) => !listed.includes(partition))
    const waits = maxRecords === 0 && sent.length === 0 && `${listed}` === `${this.#joined}`
    this.#joined = listed
    const fetch = {
      ...acknowledge,
      topics: waits ? [] : acknowledge.topics,
      maxWaitMs,
      minBytes: 1,
      maxBytes: random.pick([200, 100_000]),
      maxRecords,
      batchSize: maxRecords,
      shareAcquireMode: isRecordLimit ? 1 : 0,
      forgottenTopicsData: [{ topicId, partitions: forgotten }],
      worker: this.#worker && { isPrefetch: random.chance(0.3) },
    }
    for (const oracle of fetched) oracle.attempts.onFetching(request)
    this.#connection.send(apis.shareFetch, fetch, requestTimeoutMs, done)
  }

  #onResponse(request: Request, partitions: readonly PartitionResponse[]): void {
    const { oracles, options, rate } = this.#context
    const { sentMs, broker } = request
    this.#aliveMs = sentMs
    this.#context.readDeadLetters()
    for (const { oracle, delivery } of this.#tasks) oracle.checkHeld(delivery, request)
    const { leaderEpochs, groupConfig } = this.#viewBroker()
    let mayHoldOthers = false
    let recordCount = 0
    for (const response of partitions) {
      const { partitionIndex: partition, errorCode, acknowledgeErrorCode = errorCode } = response
      const oracle = oracles[partition] as DeliveryOracle
      const epoch = leaderEpochs[partition]
      const exchange = {
        sentMs,
        leaderEpoch: epoch === broker.leaderEpochs[partition] ? epoch : undefined,
        worker: this.#worker?.locks,
      }
      const sent = request.sent.filter(({ task }) => task.oracle === oracle)
      this.#checkErrors(request, response)
      if (!request.isInvalid) {
        this.#onAcknowledged(sent, acknowledgeErrorCode, exchange)
        mayHoldOthers ||= sent.length > 0 && acknowledgeErrorCode !== 0
      }
      recordCount += this.#onRecords(oracle, response, exchange)
      this.#onInherited(oracle, response, exchange)
      const hasMoved = this.#worker && leaderErrors.has(kafkaErrorByCode(acknowledgeErrorCode).name)
      if (hasMoved || (errorCode !== 0 && request.recordLimit !== undefined))
        this.partitions.delete(partition)
    }
    checkInvariant(
      recordCount <= (request.recordLimit ?? 0),
      'record_limit is strict',
      () => `${recordCount} records, expected <= ${request.recordLimit}`,
    )
    // Any change replaces the configs, so the broker knew of the pause throughout.
    if (groupConfig === broker.groupConfig && groupConfig?.get('naru.share.paused') === 'true') {
      this.#context.coverage.add('group: paused')
      checkInvariant(recordCount === 0, 'a paused group delivers nothing', () => options.groupId)
    }
    rate.onFetched(sentMs, recordCount)
    if (mayHoldOthers && options.lockDurationMs === endlessLockMs) this.leave()
  }

  #checkErrors({ isInvalid, sent }: Request, response: PartitionResponse): void {
    const { partitionIndex: partition, errorCode, acknowledgeErrorCode = errorCode } = response
    const detail = () => `${errorCode} and ${acknowledgeErrorCode} for partition ${partition}`
    // A worker may bring a lock on an offset that the leader of an unclean election lacks.
    const isRevoked = ({ task }: Sent) => task.oracle.log.isRevoked(task.delivery.job)
    const mayBeInvalid = isInvalid || (this.#worker !== undefined && sent.some(isRevoked))
    const isExpected = (code: number) =>
      expectedErrors.has(kafkaErrorByCode(code).name) ||
      (mayBeInvalid && rejections.includes(code)) ||
      (this.#worker !== undefined && code === COORDINATOR_LOAD_IN_PROGRESS.code)
    checkInvariant(
      isExpected(errorCode) && isExpected(acknowledgeErrorCode),
      'valid share requests never fail with a fatal error',
      detail,
    )
    if (isInvalid && sent.some(({ task }) => task.oracle.name.partition === partition))
      checkInvariant(acknowledgeErrorCode !== 0, 'an invalid acknowledgement fails', detail)
  }

  /** `sent` are those of one partition, which the broker applies all or none. */
  #onAcknowledged(sent: readonly Sent[], errorCode: number, exchange: Exchange): void {
    const isRefused = rejections.includes(errorCode)
    if (isRefused) sent[0]?.task.oracle.onRefused(sent, exchange)
    for (const entry of sent) {
      const { task, acknowledgement } = entry
      const { oracle, delivery } = task
      if (errorCode === 0) oracle.onConfirmed(delivery, acknowledgement, exchange)
      if (errorCode !== 0 && !isRefused && this.#worker) this.#repeat(entry, errorCode)
      else if (errorCode !== 0 || acknowledgement.type !== 'renew') this.#tasks.delete(task)
      else if (this.#worker) task.renewAtMs = renewalTime(this.#context, delivery)
      else Object.assign(task, startTask(this.#context, this.#random, task))
    }
  }

  /** A worker repeats an acknowledgement whose outcome is unknown, at whichever broker leads. */
  #repeat({ task, acknowledgement }: Sent, errorCode?: number): void {
    if (this.#worker === undefined) return
    if (errorCode !== COORDINATOR_LOAD_IN_PROGRESS.code) acknowledgement.isRepeated = true
    task[acknowledgement.type === 'renew' ? 'renewAtMs' : 'dueMs'] = this.#nowMs + retryBackoffMs
    if (acknowledgement.type === 'renew') return
    task.renewAtMs = Number.POSITIVE_INFINITY
    task.isAcknowledged = true
  }

  #onRecords(oracle: DeliveryOracle, response: PartitionResponse, exchange: Exchange): number {
    if (!response.acquiredRecords?.length) return 0
    const records = new Map<bigint, StoredRecord>()
    for (const batch of batchesOf(response.records ?? Buffer.alloc(0)))
      for (const record of recordsOf(batch, readBatchHeader(batch)))
        records.set(record.offset, record)
    const tasks = this.#tasksByOffset(oracle)
    let count = 0
    for (const { firstOffset, lastOffset, deliveryCount } of response.acquiredRecords) {
      for (let offset = firstOffset; offset <= lastOffset; offset++, count++) {
        const record = records.get(offset)
        const delivery = oracle.onDelivered(exchange, { offset, deliveryCount, record })
        const previous = tasks.get(offset)
        if (previous !== undefined) {
          oracle.checkHeld(previous.delivery, { sentMs: delivery.receivedMs })
          this.#tasks.delete(previous)
        }
        this.#tasks.add(startTask(this.#context, this.#random, { oracle, delivery }))
      }
    }
    return count
  }

  /** A worker renews the inherited locks that it uses, and gives back those that it never got. */
  #onInherited(oracle: DeliveryOracle, response: PartitionResponse, exchange: Exchange): void {
    if (response.inheritedRecords === undefined) return
    const { coverage, options } = this.#context
    checkInvariant(this.#worker !== undefined, 'only workers inherit locks', () => options.groupId)
    const tasks = this.#tasksByOffset(oracle)
    const nowMs = this.#nowMs
    for (const { firstOffset, lastOffset } of response.inheritedRecords) {
      for (let offset = firstOffset; offset <= lastOffset; offset++) {
        const task = tasks.get(offset)
        coverage.add(`locks: inherited, and ${task ? 'in use' : 'given back'}`)
        if (task === undefined) {
          const delivery = oracle.onInherited(offset, exchange)
          this.#tasks.add({
            oracle,
            delivery,
            outcome: giveBack(),
            dueMs: nowMs,
            renewAtMs: Infinity,
          })
        } else if (!task.isAcknowledged) task.renewAtMs = nowMs
      }
    }
  }

  #tasksByOffset(oracle: DeliveryOracle): Map<bigint, Task> {
    const tasks = this.#tasks.values().filter((task) => task.oracle === oracle)
    return new Map(tasks.map((task) => [task.delivery.job.record.offset, task]))
  }

  /** The only view into the broker. It shows metadata, and no share state. */
  #viewBroker(): BrokerView {
    const { cluster, oracles, options } = this.#context
    const { id, incarnation } = this.#connection.node
    const partitions = cluster.brokerOf(id)?.partitions
    const image = incarnation?.runtime?.image
    return {
      leaderEpochs: oracles.map(
        ({ name }) => partitions?.leaderReplica(name.topicId, name.partition)?.core.leaderEpoch,
      ),
      groupConfig: image?.configs.get(configKey(resourceTypes.group, options.groupId)),
    }
  }
}
