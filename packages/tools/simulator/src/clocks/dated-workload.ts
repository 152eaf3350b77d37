/**
 * Writes records that get their dates in every possible way, and checks dates and deletions against
 * the true time. Clients have right clocks.
 */
import { randomId } from '@naru/base'
import type { SeededRandom } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { encodeBatch } from '@naru/records'
import { clientOrigin, type Partitions, produce } from '@naru/replicas'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { Workload } from '../replication/workload.ts'
import { type ClockCluster, maxRightSkewMs } from './clock-cluster.ts'

const minuteMs = 60_000
export const retentionMs = 60 * minuteMs
/** The documented tolerance, between a clock that dates a record and another that deletes it. */
const slackMs = 5 * minuteMs + 2 * maxRightSkewMs

/**
 * Who dates a topic's records. `backlog` is a client that replays old records, so that they expire
 * one after the other. `gateway` is any broker, as for a gRPC write.
 */
const topics = ['backlog', 'client', 'gateway', 'leader', 'nobody'] as const
type Topic = (typeof topics)[number]

interface Written {
  readonly offset: bigint
  /** The true time from which the record's retention counts. */
  readonly bornMs: number
}

export class DatedWorkload implements Workload {
  /** Whether a broker has lost its knowledge of the majority's time. It may then date late. */
  hasRestarted = false
  readonly #cluster: ClockCluster
  readonly #random: SeededRandom
  /** The acknowledged records that still exist, by log name. */
  readonly #retained = new Map<string, Written[]>()
  readonly #topicIds = new Map<Topic, string>()
  readonly #acknowledged = new Set<Topic>()
  /** Thrown by `step`, because a broker would catch it. */
  #violation: unknown
  #backlogAgeMs = retentionMs + 10 * minuteMs
  #isFinished = false

  constructor(cluster: ClockCluster) {
    this.#cluster = cluster
    this.#random = cluster.random.split()
    for (const topic of topics) {
      const topicId = randomId(this.#random)
      this.#topicIds.set(topic, topicId)
      cluster.expiringLogs.set(`${topic}-0`, { topicId, partition: 0 })
    }
    cluster.onDeletion = (...deletion) => this.#guard(() => this.#checkDeletion(...deletion))
  }

  get isWarmingUp(): boolean {
    return topics.some((topic) => this.#leadersOf(topic).length === 0)
  }

  createTopics(): void {
    const ids = this.#cluster.brokerNodes.map(({ id }) => id)
    for (const [name, topicId] of this.#topicIds) {
      const first = this.#random.below(ids.length)
      const replicas = [0, 1, 2].map((index) => ids[(first + index) % ids.length] as number)
      const configs = [
        { name: 'retention.ms', value: `${retentionMs}` },
        {
          name: 'message.timestamp.type',
          value: name === 'leader' ? 'LogAppendTime' : 'CreateTime',
        },
      ]
      const assignments = [{ partition: 0, replicas }]
      const topic = { name, partitions: -1, replicationFactor: -1, assignments, configs }
      this.#cluster.submit(
        { type: 'createTopic', topic, topicId, validateOnly: false },
        this.#random,
      )
    }
  }

  step(): void {
    if (this.#violation !== undefined) throw this.#violation
    if (!this.#isFinished) this.#write(this.#random.pick(topics))
  }

  /** Starts to watch for one more acknowledgement in each topic. */
  expectWrites(): void {
    this.#acknowledged.clear()
  }

  get unwritten(): Topic[] {
    return topics.filter((topic) => !this.#acknowledged.has(topic))
  }

  finish(): void {
    this.#isFinished = true
  }

  close(): void {}

  *problems(): Iterable<string> {
    for (const [name, records] of this.#retained)
      if (records.length > 0) yield `${name} retains ${records.length} records`
  }

  check(): void {}

  #leadersOf(topic: Topic): Partitions[] {
    return this.#cluster.brokers.flatMap(({ partitions, isStarted, incarnation }) => {
      const isServing = isStarted && incarnation.process.state === 'running'
      return isServing && partitions?.get(topic, 0)?.isLeading === true ? [partitions] : []
    })
  }

  #write(topic: Topic): void {
    const isBacklog = topic === 'backlog'
    if (isBacklog) this.#backlogAgeMs = Math.max(0, this.#backlogAgeMs - minuteMs)
    const bornMs = this.#cluster.trueTimeMs - (isBacklog ? this.#backlogAgeMs : 0)
    const timestampMs =
      topic === 'gateway' ? this.#gatewayTimeMs() : topic === 'nobody' ? -1 : bornMs
    if (timestampMs === undefined) return
    if (topic === 'gateway') this.#checkDate(topic, timestampMs, bornMs)
    const record = {
      key: null,
      value: Buffer.alloc(60),
      headers: [],
      timestamp: BigInt(timestampMs),
    }
    const request = {
      topic,
      partition: 0,
      origin: clientOrigin,
      produceVersion: 9,
      timeoutMs: 5_000,
    }
    for (const leader of this.#leadersOf(topic)) {
      produce(leader, { ...request, acks: -1, bytes: encodeBatch([record]) }, (result) =>
        this.#guard(() => {
          checkInvariant(
            result.error.code !== kafkaErrors.INVALID_TIMESTAMP.code ||
              timestampMs > bornMs + slackMs,
            'a right timestamp is never invalid',
            () => `${topic}: ${result.error.message}`,
          )
          if (result.error !== kafkaErrors.NONE) return
          if (topic === 'leader') this.#checkDate(topic, Number(result.logAppendTimeMs), bornMs)
          this.#acknowledged.add(topic)
          this.#retained.getOrInsert(`${topic}-0`, []).push({ offset: result.baseOffset, bornMs })
        }),
      )
    }
  }

  #gatewayTimeMs(): number | undefined {
    const { partitions, isStarted, incarnation } = this.#random.pick(this.#cluster.brokers)
    if (!isStarted || incarnation.process.state !== 'running') return undefined
    const [replica] = partitions?.all() ?? []
    return replica?.deps.clusterTime.recordTimeMs()
  }

  #checkDate(topic: Topic, timestampMs: number, bornMs: number): void {
    const latestMs = this.hasRestarted ? Infinity : this.#cluster.trueTimeMs + slackMs
    checkInvariant(
      timestampMs >= bornMs - slackMs && timestampMs <= latestMs,
      'no record is dated by a wrong clock',
      () => `${topic}: off by ${timestampMs - bornMs} ms`,
    )
  }

  #checkDeletion(logName: string, startOffset: bigint, nodeId: number): void {
    const records = this.#retained.get(logName) ?? []
    for (const { offset, bornMs } of records.filter((record) => record.offset < startOffset)) {
      const ageMs = this.#cluster.trueTimeMs - bornMs
      checkInvariant(
        ageMs >= retentionMs - slackMs || (logName === 'nobody-0' && this.#mayBeMisdated(bornMs)),
        'no record is deleted early',
        () => `broker ${nodeId} deleted offset ${offset} of ${logName} at the age of ${ageMs} ms`,
      )
    }
    this.#retained.set(
      logName,
      records.filter(({ offset }) => offset >= startOffset),
    )
  }

  /**
   * The limits for records without a timestamp, as in docs/guides/CLUSTER.md. Their date is that of
   * their segment's last write, which a broker can neither refuse nor always correct.
   */
  #mayBeMisdated(bornMs: number): boolean {
    const { hasLagged, wakeTimesMs } = this.#cluster
    const isAfterWake = wakeTimesMs.some((ms) => bornMs >= ms && bornMs < ms + 1_000)
    return isAfterWake || (hasLagged && this.hasRestarted)
  }

  #guard(check: () => void): void {
    try {
      check()
    } catch (error) {
      this.#violation ??= error
    }
  }
}
