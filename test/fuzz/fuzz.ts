/** Sends generated requests to real brokers from many sessions, and watches the brokers. */
import { type ClientHttp2Session, connect } from 'node:http2'
import { setTimeout as sleep } from 'node:timers/promises'
import { SeededRandom } from '@naru/fakes'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { WireClient } from '../support/wire-client.ts'
import { grpcTargets } from './grpc-targets.ts'
import { kafkaTargets } from './kafka-targets.ts'
import { Probe } from './probe.ts'
import { Report } from './report.ts'
import { Session } from './session.ts'
import { requestTimeoutMs, type Target } from './target.ts'
import { Values } from './values.ts'

export interface FuzzOptions {
  readonly requests: number
  /** Fixes the random choices of each session. Responses and interleaving still vary. */
  readonly seed: number
  readonly brokers: number
  /** Restricts the run to the targets whose names match. */
  readonly only?: RegExp
  readonly onProgress?: (report: Report) => void
}

const sessionCount = 96
const probeIntervalMs = 1_000
const errorLevel = 50

/** Short timeouts and intervals, so that timers and background tasks meet the fuzzer's data. */
const settings = {
  'group.min.session.timeout.ms': '1',
  'group.max.session.timeout.ms': '1000',
  'group.consumer.min.heartbeat.interval.ms': '50',
  'group.consumer.heartbeat.interval.ms': '100',
  'group.consumer.min.session.timeout.ms': '200',
  'group.consumer.session.timeout.ms': '500',
  'group.consumer.assignment.interval.ms': '0',
  'offsets.retention.check.interval.ms': '1000',
  'offsets.topic.num.partitions': '4',
  'offsets.topic.segment.bytes': String(8 << 20),
  'share.coordinator.state.topic.num.partitions': '4',
  'transaction.state.log.num.partitions': '4',
  'transaction.remove.expired.transaction.cleanup.interval.ms': '1000',
  'transactional.id.expiration.ms': '5000',
  'log.cleaner.backoff.ms': '1000',
  'log.retention.check.interval.ms': '1000',
  'log.segment.delete.delay.ms': '100',
}

/**
 * What a real client would send after a success of an API, or after an error. Random order alone
 * would rarely complete a rebalance.
 */
const followUps: Record<string, readonly string[]> = {
  MEMBER_ID_REQUIRED: ['JoinGroup'],
  REBALANCE_IN_PROGRESS: ['JoinGroup'],
  JoinGroup: ['SyncGroup'],
  SyncGroup: ['Heartbeat', 'OffsetCommit', 'JoinGroup'],
  Heartbeat: ['OffsetCommit', 'LeaveGroup', 'JoinGroup'],
  ConsumerGroupHeartbeat: ['ConsumerGroupHeartbeat', 'ConsumerGroupHeartbeat', 'OffsetCommit'],
  ShareGroupHeartbeat: ['ShareFetch'],
  ShareFetch: ['ShareAcknowledge', 'ShareAcknowledge', 'ShareFetch'],
  ShareAcknowledge: ['ShareFetch', 'ShareAcknowledge'],
  OffsetCommit: ['OffsetFetch', 'ConsumerGroupHeartbeat'],
  InitProducerId: ['Produce', 'AddPartitionsToTxn', 'AddOffsetsToTxn'],
  AddPartitionsToTxn: ['Produce', 'Produce', 'AddOffsetsToTxn', 'EndTxn'],
  AddOffsetsToTxn: ['TxnOffsetCommit', 'TxnOffsetCommit', 'EndTxn'],
  TxnOffsetCommit: ['EndTxn', 'EndTxn', 'OffsetFetch', 'InitProducerId'],
  EndTxn: ['AddPartitionsToTxn', 'Produce', 'EndTxn', 'DescribeTransactions'],
  Produce: ['Produce', 'Produce', 'Fetch', 'ListOffsets', 'EndTxn'],
  Fetch: ['Fetch', 'Produce'],
}

/** Topics must live long enough to hold data; gRPC calls and metadata changes are expensive. */
function weightOf({ name }: Target): number {
  if (name.includes('DeleteTopic')) return 1
  if (['Produce', 'InitProducerId', 'JoinGroup', 'ConsumerGroupHeartbeat'].includes(name))
    return 192
  if (name.includes('.')) return 4
  return /^Create|Alter|Voter|Features/.test(name) ? 16 : 48
}

/** The run has passed if the returned report has no failures. */
export async function fuzz(options: FuzzOptions): Promise<Report> {
  await using cluster = await TestCluster.prepare({ size: options.brokers, settings })
  await cluster.enableGrpc()
  const run = new FuzzRun(cluster, options)
  await run.execute().catch((error: unknown) => run.report.fail('Probe', error))
  // Waits for the exit code and the last log lines of a crashing broker.
  if (run.report.failures.size > 0) await sleep(probeIntervalMs)
  return run.report
}

class FuzzRun {
  readonly report = new Report()
  readonly #cluster: TestCluster
  readonly #options: FuzzOptions
  readonly #probes: readonly Probe[]
  readonly #topicIds = new Map<string, string>()
  #remaining: number

  constructor(cluster: TestCluster, options: FuzzOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#probes = cluster.brokers.map((broker) => new Probe(broker, cluster.brokers))
    this.#remaining = options.requests
  }

  async execute(): Promise<void> {
    const { brokers } = this.#cluster
    await this.#startBrokers()
    for (const probe of this.#probes) await probe.prepare()
    await this.#supervise()
    await this.#sendRequests()
    await this.#supervise()
    // Recovery after a crash, then a clean shutdown, on whatever the requests have stored.
    await this.#cluster.killAll()
    await this.#startBrokers()
    for (const probe of this.#probes) await probe.check()
    await brokers[0]?.stop()
  }

  async #startBrokers(): Promise<void> {
    const { brokers } = this.#cluster
    for (const broker of brokers) {
      const process = broker.launch()
      process.watch((line) => this.#checkLogLine(line))
      void process.exited.then((code) => {
        if (code) this.report.fail(`Broker ${broker.id} exited with ${code}`, process.tail)
      })
    }
    await Promise.all(brokers.map((broker) => broker.ready()))
  }

  #checkLogLine(line: string): void {
    if (!line.startsWith('{"level"')) {
      this.report.fail('Unexpected output', line)
      return
    }
    const { level, event, api, method, err } = JSON.parse(line)
    if (level < errorLevel) return
    const origin = /\n +at (?!assert )(\S+)/.exec(err?.stack)?.[1]
    this.report.fail(['Logged', event, api ?? method, origin].filter(Boolean).join(' '), line)
  }

  async #supervise(): Promise<void> {
    for (const probe of this.#probes) {
      await probe.cleanUp(this.#topicIds)
      await probe.check()
      await probe.checkNeverFenced()
    }
    this.#options.onProgress?.(this.report)
  }

  async #sendRequests(): Promise<void> {
    const { seed, only } = this.#options
    const random = new SeededRandom(seed)
    const targets = [...(await kafkaTargets(this.#cluster.broker(1))), ...grpcTargets()].filter(
      ({ name }) => only?.test(name) ?? true,
    )
    if (targets.length === 0) throw new Error(`No API matches ${only}`)
    const sessions = Array.from({ length: sessionCount }, () => {
      const session = new Session(random.split(), this.#topicIds)
      return this.#runSession(session, random.pick(this.#cluster.brokers), targets)
    })
    try {
      while (this.#remaining > 0) await sleep(probeIntervalMs).then(() => this.#supervise())
    } finally {
      this.#remaining = 0
      await Promise.all(sessions)
    }
  }

  async #runSession(
    session: Session,
    broker: ClusterBroker,
    targets: readonly Target[],
  ): Promise<void> {
    const { random } = session
    const weighted = targets.flatMap((target) => Array<Target>(weightOf(target)).fill(target))
    await using kafka = new WireClient(broker.bootstrap, { requestTimeoutMs })
    let http2: ClientHttp2Session | undefined
    const grpc = () => {
      if (http2 === undefined || http2.closed || http2.destroyed) {
        http2 = connect(`http://${broker.settings.get('naru.grpc.listeners')}`)
        http2.on('error', () => {})
      }
      return http2
    }
    let next: Target | undefined
    while (this.#remaining > 0 && broker.isRunning) {
      // The run ends with one request to each target, so that even a short one covers all.
      const target = targets[--this.#remaining] ?? next ?? random.pick(weighted)
      let outcome = ''
      try {
        outcome = await target.send({ kafka, grpc }, new Values(session))
        this.report.count(target.name, outcome)
      } catch (error) {
        this.report.fail(target.name, error)
      }
      const candidates = followUps[outcome === 'ok' ? target.name : outcome] ?? []
      const followUp = random.chance(0.95) ? random.pick(candidates) : undefined
      next = targets.find(({ name }) => name === followUp)
      if (next === undefined && random.chance(0.5)) session.reset()
    }
    http2?.destroy()
  }
}
