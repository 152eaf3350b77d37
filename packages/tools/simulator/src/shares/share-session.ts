/** One member's share session with one broker. It checks each response against the histories. */
import type { SeededRandom } from '@naru/fakes'
import { kafkaErrorByCode, kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { batchesOf, readBatchHeader, recordsOf, type StoredRecord } from '@naru/records'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { checkInvariant } from '../raft/raft-history.ts'
import { ClientConnection } from '../replication/client-connection.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import type { AcknowledgeType, DeliveryHistory, Exchange, Hold } from './delivery-history.ts'
import { endlessLockMs, groupId, type ShareOptions } from './share-options.ts'

/** What the clients of the group have in common. */
export interface ShareContext {
  readonly cluster: ReplicationCluster
  readonly options: ShareOptions
  /** By partition. */
  readonly histories: readonly DeliveryHistory[]
  /** Whether the members have stopped failing healthy records. */
  isDraining: boolean
  /** Brings the histories up to date with the committed dead letters. */
  readDeadLetters(): void
}

interface Task {
  readonly history: DeliveryHistory
  readonly hold: Hold
  dueMs: number
  type: AcknowledgeType
}

interface PartitionResponse {
  readonly partitionIndex: number
  readonly errorCode: number
  readonly acknowledgeErrorCode?: number
  readonly records?: Buffer
  readonly acquiredRecords?: readonly {
    firstOffset: bigint
    lastOffset: bigint
    deliveryCount: number
  }[]
}

interface Request {
  readonly sentMs: number
  readonly leaderEpochs: readonly (number | undefined)[]
  readonly tasks: readonly Task[]
  /** Whether every partition's acknowledgements end with an invalid one. */
  readonly isInvalid: boolean
  /** Undefined unless the request fetches. */
  readonly recordLimit: number | undefined
}

export const acknowledgeCodes = { accept: 1, release: 2, reject: 3, renew: 4 } as const
const requestTimeoutMs = 1_200
const maxTasks = 12
const rejections: readonly number[] = [
  kafkaErrors.INVALID_RECORD_STATE.code,
  kafkaErrors.INVALID_REQUEST.code,
]
const expectedErrors: ReadonlySet<string> = new Set([
  'NONE',
  'NOT_LEADER_OR_FOLLOWER',
  'UNKNOWN_TOPIC_ID',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'KAFKA_STORAGE_ERROR',
  'REQUEST_TIMED_OUT',
  'INVALID_RECORD_STATE',
])

export class ShareSession {
  /** The partitions to fetch. One that fails is removed. */
  readonly partitions = new Set<number>()
  readonly #context: ShareContext
  readonly #random: SeededRandom
  readonly #memberId: string
  readonly #connection: ClientConnection
  #tasks: Task[] = []
  #joined: readonly number[] = []
  #epoch = 0
  #isLeaving = false

  constructor(context: ShareContext, random: SeededRandom, memberId: string, node: ClusterNode) {
    this.#context = context
    this.#random = random
    this.#memberId = memberId
    this.#connection = new ClientConnection(context.cluster, node)
    context.cluster.clock.setTimer(0, () => this.#next())
  }

  get isClosed(): boolean {
    return this.#connection.isClosed
  }

  /** Closes the session with its next request. */
  leave(): void {
    this.#isLeaving = true
  }

  crash(): void {
    this.#connection.close()
  }

  #next(): void {
    if (this.isClosed) return
    const { clock } = this.#context.cluster
    this.#isLeaving ||= this.partitions.size === 0 && this.#tasks.length === 0
    const due = this.#tasks.filter(({ dueMs }) => dueMs <= clock.monotonic())
    const mayFetch = !this.#isLeaving && this.partitions.size > 0 && this.#tasks.length < maxTasks
    const needsAcknowledge = due.some(({ type }) => type === 'renew') || this.#random.chance(0.3)
    if (this.#isLeaving && this.#epoch === 0) this.crash()
    else if (this.#isLeaving || (due.length > 0 && (needsAcknowledge || !mayFetch)))
      this.#send(due, false)
    else if (mayFetch) this.#send(due, true)
    else clock.setTimer(15, () => this.#next())
  }

  #send(tasks: Task[], isFetch: boolean): void {
    const { cluster, histories, isDraining } = this.#context
    const random = this.#random
    const isInvalid = !isDraining && !this.#isLeaving && tasks.length > 0 && random.chance(0.04)
    const isRecordLimit = random.chance(0.5)
    const maxRecords = random.pick([1, 3, 10])
    const request: Request = {
      sentMs: cluster.clock.monotonic(),
      leaderEpochs: this.#leaderEpochs(),
      tasks,
      isInvalid,
      recordLimit: isFetch ? (isRecordLimit ? maxRecords : Number.POSITIVE_INFINITY) : undefined,
    }
    if (!isInvalid) for (const { history, hold, type } of tasks) history.onAcknowledging(hold, type)
    const partitions = histories.flatMap((history, partitionIndex) => {
      const own = tasks.filter((task) => task.history === history)
      const isJoining = isFetch && this.partitions.has(partitionIndex)
      const acknowledgementBatches = this.#batchesOf(own, isInvalid)
      return own.length > 0 || isJoining ? { partitionIndex, acknowledgementBatches } : []
    })
    const { topicId } = fixedTopic
    const acknowledge = {
      groupId,
      memberId: this.#memberId,
      shareSessionEpoch: this.#isLeaving ? -1 : this.#epoch++,
      isRenewAck: tasks.some(({ type }) => type === 'renew'),
      topics: [{ topicId, partitions }],
    }
    const done = (
      response: { errorCode: number; responses: { partitions: PartitionResponse[] }[] } | undefined,
    ) => {
      const isLost = response === undefined
      if (response?.errorCode === 0)
        this.#onResponse(request, response.responses[0]?.partitions ?? [])
      if (isFetch) for (const history of histories) history.onFetchEnded(request, { isLost })
      if (response?.errorCode !== 0 || acknowledge.shareSessionEpoch === -1) this.crash()
      else cluster.clock.setTimer(random.below(8), () => this.#next())
    }
    if (!isFetch) {
      this.#connection.send(apis.shareAcknowledge, acknowledge, requestTimeoutMs, done)
      return
    }
    const forgotten = this.#joined.filter((partition) => !this.partitions.has(partition))
    const listed = partitions.map(({ partitionIndex }) => partitionIndex)
    this.#joined = listed
    const fetch = {
      ...acknowledge,
      maxWaitMs: this.#tasks.length > tasks.length ? 30 : 400,
      minBytes: 1,
      maxBytes: random.pick([200, 100_000]),
      maxRecords,
      batchSize: maxRecords,
      shareAcquireMode: isRecordLimit ? 1 : 0,
      forgottenTopicsData: [{ topicId, partitions: forgotten.filter((p) => !listed.includes(p)) }],
    }
    for (const history of histories) history.onFetching(request)
    this.#connection.send(apis.shareFetch, fetch, requestTimeoutMs, done)
  }

  /** Adjacent offsets share a batch, with one type for each. */
  #batchesOf(tasks: readonly Task[], isInvalid: boolean) {
    const batches: { firstOffset: bigint; lastOffset: bigint; acknowledgeTypes: number[] }[] = []
    const offsetOf = ({ hold }: Task) => hold.job.record.offset
    for (const task of tasks.toSorted((a, b) => Number(offsetOf(a) - offsetOf(b)))) {
      const offset = offsetOf(task)
      const code = acknowledgeCodes[task.type]
      const last = batches.at(-1)
      if (last?.lastOffset === offset - 1n) {
        last.lastOffset = offset
        last.acknowledgeTypes.push(code)
      } else batches.push({ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [code] })
    }
    const last = batches.at(-1)
    if (!isInvalid || last === undefined) return batches
    const next = last.lastOffset + 1n
    const invalid = this.#random.pick([
      last,
      { firstOffset: next, lastOffset: next, acknowledgeTypes: [9] },
      { firstOffset: next, lastOffset: next + 2n, acknowledgeTypes: [1, 1] },
      { firstOffset: next, lastOffset: next + 1_000_000n, acknowledgeTypes: [1] },
    ])
    return [...batches, invalid]
  }

  #onResponse(request: Request, partitions: readonly PartitionResponse[]): void {
    const { histories, options } = this.#context
    this.#context.readDeadLetters()
    for (const { history, hold } of this.#tasks) history.checkHeld(hold, request)
    const leaderEpochs = this.#leaderEpochs()
    let mayHoldOthers = false
    let recordCount = 0
    for (const response of partitions) {
      const { partitionIndex: partition, errorCode, acknowledgeErrorCode = errorCode } = response
      const history = histories[partition] as DeliveryHistory
      const epoch = leaderEpochs[partition]
      const leaderEpoch = epoch === request.leaderEpochs[partition] ? epoch : undefined
      const exchange = { sentMs: request.sentMs, leaderEpoch }
      const tasks = request.tasks.filter((task) => task.history === history)
      const detail = () => `${errorCode} and ${acknowledgeErrorCode} for partition ${partition}`
      const isExpected = (code: number) =>
        expectedErrors.has(kafkaErrorByCode(code).name) ||
        (request.isInvalid && rejections.includes(code))
      checkInvariant(
        isExpected(errorCode) && isExpected(acknowledgeErrorCode),
        'valid share requests never fail with a fatal error',
        detail,
      )
      if (!request.isInvalid) {
        for (const task of tasks) this.#onAcknowledged(task, acknowledgeErrorCode, exchange)
        mayHoldOthers ||= tasks.length > 0 && acknowledgeErrorCode !== 0
      } else if (tasks.length > 0)
        checkInvariant(acknowledgeErrorCode !== 0, 'an invalid acknowledgement fails', detail)
      if (errorCode !== 0 && request.recordLimit !== undefined) this.partitions.delete(partition)
      recordCount += this.#onRecords(history, response, exchange)
    }
    checkInvariant(
      recordCount <= (request.recordLimit ?? 0),
      'record_limit is strict',
      () => `${recordCount} records, expected <= ${request.recordLimit}`,
    )
    if (mayHoldOthers && options.lockDurationMs === endlessLockMs) this.leave()
  }

  #onAcknowledged(task: Task, errorCode: number, exchange: Exchange): void {
    const { history, hold, type } = task
    if (errorCode === 0) history.onConfirmed(hold, type, exchange)
    else if (rejections.includes(errorCode)) history.onRefused(hold, type)
    this.#tasks = this.#tasks.filter((other) => other !== task)
    if (errorCode === 0 && type === 'renew') this.#start(history, hold)
  }

  #onRecords(history: DeliveryHistory, response: PartitionResponse, exchange: Exchange): number {
    const records = new Map<bigint, StoredRecord>()
    for (const batch of batchesOf(response.records ?? Buffer.alloc(0)))
      for (const record of recordsOf(batch, readBatchHeader(batch)))
        records.set(record.offset, record)
    let count = 0
    for (const { firstOffset, lastOffset, deliveryCount } of response.acquiredRecords ?? []) {
      for (let offset = firstOffset; offset <= lastOffset; offset++, count++) {
        const record = records.get(offset)
        const hold = history.onDelivered(exchange, { offset, deliveryCount, record })
        for (const task of this.#tasks)
          if (task.hold.job === hold.job) history.checkHeld(task.hold, { sentMs: hold.receivedMs })
        this.#tasks = this.#tasks.filter((task) => task.hold.job !== hold.job)
        this.#start(history, hold)
      }
    }
    return count
  }

  /** Decides how the processing of a record ends, and when. */
  #start(history: DeliveryHistory, hold: Hold): void {
    const { cluster, options, isDraining } = this.#context
    const random = this.#random
    let type: AcknowledgeType = 'accept'
    let durationMs = random.below(isDraining ? 2 : random.pick([2, 20, 100]))
    if (hold.job.record.value?.includes('poison')) type = 'release'
    else if (!isDraining && random.chance(options.failureChance)) {
      type = random.pick(['accept', 'release', 'release', 'reject', 'renew'] as const)
      // A stall, which may outlast the lock.
      if (random.chance(0.4)) durationMs = random.below(Math.min(2 * options.lockDurationMs, 1_000))
    }
    this.#tasks.push({ history, hold, type, dueMs: cluster.clock.monotonic() + durationMs })
  }

  /** The only view into the broker: responses do not name the leader epoch that served them. */
  #leaderEpochs(): (number | undefined)[] {
    const { cluster, histories } = this.#context
    const partitions = cluster.brokerOf(this.#connection.node.id)?.partitions
    return histories.map(
      ({ name }) => partitions?.leaderReplica(name.topicId, name.partition)?.core.leaderEpoch,
    )
  }
}
