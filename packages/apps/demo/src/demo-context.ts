/** State of the record demos: a topic, a producer, a consumer and the cluster event feed. */

import { Failure } from '@naru/cli-kit'
import { type Client, connect } from '@naru/client'
import type { Pause } from '@naru/launcher'
import { findEvent } from '@naru/monitoring'
import { findPersistent, metadataDelayMs } from '@naru/scaling'
import { clientOptions } from './client-options.ts'
import type { DemoCluster } from './demo-cluster.ts'
import { EventFeed } from './event-feed.ts'
import { type LoadOptions, NumberedLoad } from './numbered-load.ts'
import { auditRecords, mergeAudits, type RecordAudit } from './record-audit.ts'
import { RecordReader, storedNumbers } from './record-reader.ts'

/** Replication factor of the demo topics. */
export const replicas = 3
export const perSecond = 100
const readTimeoutMs = 10_000

export type LoadShape = Pick<LoadOptions, 'partitions' | 'valueBytes' | 'backlog'>

/** Final outcome of the produced records. */
export interface RecordsReport extends RecordAudit {
  readonly acknowledged: number
  /** Produce and consume errors that retries did not resolve. */
  readonly errors: readonly unknown[]
}

/** Throws if the cluster has too few live brokers. */
export async function connectToDemoCluster(cluster: DemoCluster): Promise<Client> {
  await using resources = new AsyncDisposableStack()
  const client = resources.use(
    await connect(cluster.bootstrap, { ...cluster.security, ...clientOptions }),
  )
  // A broker that has just become ready may still be fenced in the metadata of another.
  const alive = await findPersistent(async () => {
    const { brokers } = await client.admin.cluster.describe()
    const count = brokers.filter(({ isFenced }) => !isFenced).length
    return count < replicas ? count : undefined
  }, metadataDelayMs)
  if (alive !== undefined) {
    const message = `The demo requires at least ${replicas} live brokers, found ${alive}`
    throw new Failure('NO_RECOVERY', message)
  }
  resources.move()
  return client
}

export class DemoContext implements AsyncDisposable {
  readonly cluster: DemoCluster
  readonly client: Client
  readonly topic: string
  readonly load: NumberedLoad
  readonly events: EventFeed
  readonly #reader: RecordReader
  readonly #partitions: number
  readonly #pauses = new AsyncDisposableStack()

  private constructor(cluster: DemoCluster, client: Client, topic: string, shape: LoadShape) {
    this.#partitions = shape.partitions ?? 1
    this.cluster = cluster
    this.client = client
    this.topic = topic
    this.events = new EventFeed(client)
    this.load = new NumberedLoad(client.producer(), { ...shape, topic, perSecond })
    this.#reader = new RecordReader(cluster, topic)
  }

  static async create(cluster: DemoCluster, shape: LoadShape = {}): Promise<DemoContext> {
    await using resources = new AsyncDisposableStack()
    const client = resources.use(await connectToDemoCluster(cluster))
    const topic = `naru-demo-${Date.now().toString(36)}`
    await client.admin.createTopic(topic, { partitions: shape.partitions ?? 1, replicas })
    const context = resources.use(new DemoContext(cluster, client, topic, shape))
    // From here on, all events are new, and a fault cannot interrupt the opening of the stream.
    await context.events.until(
      () => findEvent('topicCreated', context.events.since(0), (event) => event.topic === topic),
      { description: `the creation event of ${topic}`, timeoutMs: 60_000 },
    )
    const { load } = context
    // Part of the backlog is acknowledged already, and the steady rate would take long to match it.
    const remaining = (shape.backlog ?? 0) - load.acknowledged.length
    await load.waitForAcks(Math.max(remaining, perSecond / 10))
    resources.move()
    return context
  }

  /**
   * Stops producing and checks both the consumed and the stored records against the
   * acknowledgements.
   */
  async audit(): Promise<RecordsReport> {
    this.load.end()
    await this.load.flush()
    const { acknowledged, failures } = this.load
    const numbers = acknowledged.map(({ number }) => number)
    const lastByPartition = new Map(numbers.map((number) => [number % this.#partitions, number]))
    await this.#reader.waitFor([...lastByPartition.values()], readTimeoutMs)
    await this.#reader.stop()
    const { failure } = this.#reader
    return {
      ...mergeAudits(
        auditRecords(numbers, this.#reader.numbers, this.#partitions),
        auditRecords(numbers, await storedNumbers(this.client, this.topic), this.#partitions),
      ),
      acknowledged: numbers.length,
      errors: failure === undefined ? failures : [...failures, failure],
    }
  }

  /** Freezes a broker until the result or this context is disposed. */
  async pause(nodeId: number): Promise<Pause> {
    return this.#pauses.use(await this.cluster.control.pause(nodeId))
  }

  /** Called only after a successful run. After a failure the topic is kept for inspection. */
  async deleteTopic(): Promise<void> {
    // Closing the client would wait for a record sent to the deleted topic until it expires.
    this.load.end()
    await this.load.flush()
    await this.client.admin.deleteTopic(this.topic)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.load.end()
    await this.#pauses.disposeAsync()
    await Promise.all([this.events.stop(), this.#reader.stop()])
    await this.client[Symbol.asyncDispose]()
  }
}
