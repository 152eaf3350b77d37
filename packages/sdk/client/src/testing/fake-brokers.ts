/** In-memory brokers for consumer tests, behind the client's real metadata cache and retries. */
import { SimulatedClock } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { type Api, apis, type RequestOf } from '@naru/protocol'
import { encodeBatch, readBatchHeader } from '@naru/records'
import { Cluster } from '../cluster.ts'
import { resolveOptions } from '../connect.ts'
import type { Connection } from '../connection/connection.ts'
import { NaruError } from '../errors.ts'

type FetchRequest = RequestOf<typeof apis.fetch>
type FetchPartition = FetchRequest['topics'][number]['partitions'][number]

export interface Fault {
  /** Fails the request. */
  readonly error?: NaruError
  /** `errorCode` and `preferredReadReplica` apply to partition 0. */
  readonly errorCode?: number
  readonly preferredReadReplica?: number
}

class FakePartition {
  leader = 1
  leaderEpoch = 5
  batches: Buffer[] = []

  get endOffset(): bigint {
    const last = this.batches.at(-1)
    return last === undefined ? 0n : readBatchHeader(last).lastOffset + 1n
  }

  /** Appends one batch. */
  append(...values: readonly string[]): void {
    const records = values.map((value) => ({
      key: null,
      value: Buffer.from(value),
      headers: [],
      timestamp: 0n,
    }))
    this.batches.push(
      encodeBatch(records, { baseOffset: this.endOffset, leaderEpoch: this.leaderEpoch }),
    )
  }
}

/** Brokers 1 and 2 with topic `t`. They keep no fetch sessions, and return one batch at a time. */
export class FakeBrokers extends Cluster {
  readonly time: SimulatedClock
  readonly partitions: readonly [FakePartition, FakePartition, ...FakePartition[]]
  /** The injected faults by node id. */
  readonly faults = new Map<number, Fault>()
  readonly fetches: (FetchRequest & { nodeId: number; partitions: readonly FetchPartition[] })[] =
    []
  /** Top-level error codes of the next Fetch responses. */
  readonly fetchErrorCodes: number[] = []
  metadataRequests = 0

  constructor(clock = new SimulatedClock(), partitionCount = 2) {
    const random = { uint32: () => 0, bytes: (length: number) => Buffer.alloc(length) }
    super(resolveOptions([], { clock, random }))
    this.time = clock
    const others = Array.from({ length: partitionCount - 2 }, () => new FakePartition())
    this.partitions = [new FakePartition(), new FakePartition(), ...others]
  }

  override withSignal(): Cluster {
    return this
  }

  override startCall(): Cluster {
    return this
  }

  override async sendToAnyBroker<Q, R>(api: Api<Q, R>, request: Q): Promise<R> {
    return (await this.broker(1)).request(api, request)
  }

  override async broker(nodeId: number): Promise<Connection> {
    if (nodeId > 2) throw new NaruError('NARU_UNREACHABLE', 'unknown broker')
    const request = async ({ key }: Api<never, unknown>, body: never) => {
      await this.time.sleep(1)
      if (key === apis.metadata.key) return this.#metadata()
      if (key === apis.listOffsets.key) return this.#startOffsets()
      return key === apis.fetch.key ? this.#fetch(nodeId, body) : this.#epochEndOffsets(body)
    }
    return { request } as unknown as Connection
  }

  #metadata() {
    this.metadataRequests++
    const partitions = this.partitions.map(({ leader: leaderId, leaderEpoch }, partitionIndex) => ({
      partitionIndex,
      leaderId,
      leaderEpoch,
    }))
    return { brokers: [], topics: [{ name: 't', topicId: 'id', errorCode: 0, partitions }] }
  }

  #startOffsets() {
    const partitions = this.partitions.map((_, partitionIndex) => ({
      partitionIndex,
      errorCode: 0,
      offset: 0n,
    }))
    return { topics: [{ partitions }] }
  }

  async #fetch(nodeId: number, request: FetchRequest) {
    const requested = request.topics.flatMap(({ partitions }) => partitions)
    this.fetches.push({ ...request, nodeId, partitions: requested })
    const { error, ...fault } = this.faults.get(nodeId) ?? {}
    if (error !== undefined) throw error
    const read = () =>
      requested.map((entry) => this.#read(entry, entry.partition === 0 ? fault : {}))
    if (read().every(({ records }) => records?.length === 0))
      await this.time.sleep(request.maxWaitMs)
    const errorCode = this.fetchErrorCodes.shift() ?? 0
    return {
      errorCode,
      sessionId: 0,
      responses: [{ topic: 't', partitions: errorCode ? [] : read() }],
    }
  }

  #read({ partition, fetchOffset, currentLeaderEpoch }: FetchPartition, fault: Fault) {
    const { batches, endOffset, leaderEpoch } = this.partitions[partition] as FakePartition
    let { errorCode = 0, preferredReadReplica = -1 } = fault
    if (fetchOffset > endOffset) errorCode = kafkaErrors.OFFSET_OUT_OF_RANGE.code
    if (currentLeaderEpoch < leaderEpoch) errorCode = kafkaErrors.FENCED_LEADER_EPOCH.code
    const batch = batches.find((entry) => readBatchHeader(entry).lastOffset >= fetchOffset)
    const records = errorCode === 0 && preferredReadReplica < 0 ? (batch ?? Buffer.alloc(0)) : null
    return {
      partitionIndex: partition,
      errorCode,
      preferredReadReplica,
      highWatermark: endOffset,
      lastStableOffset: endOffset,
      records,
    }
  }

  #epochEndOffsets({ topics }: RequestOf<typeof apis.offsetForLeaderEpoch>) {
    const partitions = topics[0]?.partitions.map(({ partition, leaderEpoch }) => {
      const { batches, endOffset } = this.partitions[partition] as FakePartition
      const headers = batches.map((batch) => readBatchHeader(batch))
      const last = headers.findLast((header) => header.leaderEpoch <= leaderEpoch)
      const next = headers.find((header) => header.leaderEpoch > leaderEpoch)
      return {
        partition,
        errorCode: 0,
        leaderEpoch: last?.leaderEpoch ?? leaderEpoch,
        endOffset: next?.baseOffset ?? endOffset,
      }
    })
    return { topics: [{ topic: 't', partitions }] }
  }
}
