/** State of the record demos: a topic, a producer, a consumer and the cluster event feed. */

import { abortable } from '@naru/async'
import type { Client } from '@naru/client'
import type { Pause } from '@naru/launcher'
import { findEvent } from '@naru/monitoring'
import type { DemoCluster } from './cluster/demo-cluster.ts'
import type { Requirements } from './cluster/select-cluster.ts'
import { EventFeed } from './event-feed.ts'
import { type LoadOptions, NumberedLoad } from './numbered-load.ts'
import { auditRecords, mergeAudits, type RecordAudit } from './record-audit.ts'
import { RecordReader, readStored } from './record-reader.ts'
import { type DemoOptions, type DemoRun, withDemoCluster } from './run-demo.ts'
import { retry } from './wait.ts'

export const perSecond = 100

type LoadShape = Pick<LoadOptions, 'partitions' | 'valueBytes' | 'backlog'>

/** Final outcome of the produced records. */
export interface RecordsReport extends RecordAudit {
  readonly acknowledged: number
  /** Produce and consume errors that retries did not resolve. */
  readonly errors: readonly unknown[]
}

/** Runs a scenario under a load of numbered records. */
export function runDemo(
  options: DemoOptions,
  { shape = {}, ...requirements }: Requirements & { readonly shape?: LoadShape },
  scenario: (context: DemoContext, printProgress: (text: string) => void) => Promise<void>,
): Promise<void> {
  return withDemoCluster(options, requirements, async (run) => {
    const { resources, printProgress, signal } = run
    printProgress(`${perSecond} numbered records/s, acks=all\n\n`)
    await resources.createTopic(resources.name, shape.partitions ?? 1)
    await using context = new DemoContext(run, shape)
    await abortable(context.warmUp(shape.backlog ?? 0), signal)
    await abortable(scenario(context, printProgress), signal)
  })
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

  constructor({ cluster, client, resources: { name: topic } }: DemoRun, shape: LoadShape) {
    this.#partitions = shape.partitions ?? 1
    this.cluster = cluster
    this.client = client
    this.topic = topic
    this.events = new EventFeed(cluster)
    this.load = new NumberedLoad(client.producer(), { ...shape, topic, perSecond })
    this.#reader = new RecordReader(cluster, topic)
  }

  async warmUp(backlog: number): Promise<void> {
    const { events, load, topic } = this
    // From here on, all events are new, and a fault cannot interrupt the opening of the stream.
    await events.waitFor(`the creation event of ${topic}`, () =>
      findEvent('topicCreated', events.since(0), (event) => event.topic === topic),
    )
    // Part of the backlog is acknowledged already, and the steady rate would take long to match it.
    await load.waitForAcks(Math.max(backlog - load.acknowledged.length, perSecond / 10))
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
    const stored = await retry('the stored records', () => readStored(this.client, this.topic))
    await this.#reader.catchUp(stored)
    await this.#reader.stop()
    const { failure } = this.#reader
    return {
      ...mergeAudits(
        auditRecords(numbers, this.#reader.numbers, this.#partitions),
        auditRecords(numbers, stored.numbers, this.#partitions),
      ),
      acknowledged: numbers.length,
      errors: failure === undefined ? failures : [...failures, failure],
    }
  }

  /** Freezes a broker until the result or this context is disposed. */
  async pause(nodeId: number): Promise<Pause> {
    return this.#pauses.use(await this.cluster.control.pause(nodeId))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.load.end()
    await this.#pauses.disposeAsync()
    await Promise.all([this.events.stop(), this.#reader.stop()])
  }
}
