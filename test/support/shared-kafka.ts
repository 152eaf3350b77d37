/** One Apache Kafka JVM for all client-side suites, started by vitest's global setup. */
import { ApacheKafka } from './apache-kafka.ts'
import { hasJavaTools } from './java-tools.ts'

export interface RunningBroker extends AsyncDisposable {
  readonly bootstrap: string
}

/** Holds the address of a running Kafka with `suiteSettings`. Workers inherit it. */
const variable = 'NARU_TEST_KAFKA'

/** Short timeouts, for fast rebalances. */
export const suiteSettings = [
  'group.initial.rebalance.delay.ms=0',
  'group.min.session.timeout.ms=1000',
  'group.consumer.assignment.interval.ms=0',
  'group.consumer.min.session.timeout.ms=1000',
  'group.consumer.session.timeout.ms=3000',
  'group.consumer.min.heartbeat.interval.ms=100',
  'group.consumer.heartbeat.interval.ms=200',
  'group.share.assignment.interval.ms=0',
  'group.share.min.session.timeout.ms=1000',
  'group.share.min.heartbeat.interval.ms=100',
  'group.share.heartbeat.interval.ms=200',
  'group.share.min.record.lock.duration.ms=1000',
]

/** Returns the shared Kafka. Without the global setup, starts one for the caller. */
export async function sharedKafka(): Promise<RunningBroker> {
  const bootstrap = process.env[variable]
  if (bootstrap !== undefined) return { bootstrap, async [Symbol.asyncDispose]() {} }
  return ApacheKafka.start([
    ...suiteSettings,
    'offsets.topic.num.partitions=2',
    'transaction.state.log.num.partitions=2',
    'transaction.state.log.replication.factor=1',
    'transaction.state.log.min.isr=1',
    'transaction.abort.timed.out.transaction.cleanup.interval.ms=500',
  ])
}

export async function setup(): Promise<(() => PromiseLike<void>) | undefined> {
  if (!hasJavaTools()) return undefined
  const kafka = await sharedKafka()
  process.env[variable] = kafka.bootstrap
  return () => kafka[Symbol.asyncDispose]()
}
