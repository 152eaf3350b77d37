import { type Clock, type Random, sleep } from '@naru/base'
import { type Client, NaruError } from '@naru/client'
import type { Caller } from '@naru/service-kit'
import { type SampleProgress, sampleGroup, sampleTopic } from '../api-types.ts'
import { ensureSampleTopic, sampleOrder } from './sample-topic.ts'

const maxDurationMs = 30 * 60_000
const batchIntervalMs = 500
const ordersPerBatch = 10
/** Bounds a stop during an outage. */
const closeTimeoutMs = 3000

/** Produces and consumes the sample traffic of one cluster, as the user who has started it. */
export class TrafficGenerator implements AsyncDisposable {
  readonly #clock: Clock
  readonly #random: Random
  #run: { readonly stopping: AbortController; readonly ended: Promise<void> } | undefined
  #consumed = 0
  #failure: string | undefined

  constructor(clock: Clock, random: Random) {
    this.#clock = clock
    this.#random = random
  }

  get progress(): SampleProgress {
    return { isRunning: this.#run !== undefined, consumed: this.#consumed, failure: this.#failure }
  }

  /** Resolves once the topic exists. Traffic that is already running continues. */
  async start(caller: Caller): Promise<void> {
    const { topicId } = await ensureSampleTopic(caller.client)
    if (this.#run?.stopping.signal.aborted) await this.#run.ended
    if (this.#run !== undefined) return
    this.#consumed = 0
    this.#failure = undefined
    const stopping = new AbortController()
    const ended = this.#generate(caller, topicId, stopping)
      .catch(({ message }: Error) => {
        this.#failure = message
      })
      .finally(() => {
        this.#run = undefined
      })
    this.#run = { stopping, ended }
  }

  async stop(): Promise<void> {
    this.#run?.stopping.abort()
    await this.#run?.ended
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  async #generate(caller: Caller, topicId: string, stopping: AbortController): Promise<void> {
    using _lease = caller.retain()
    const signal = AbortSignal.any([stopping.signal, caller.signal])
    const client = caller.client.withSignal(caller.signal)
    try {
      await Promise.race([
        sleep(this.#clock, maxDurationMs, signal),
        this.#produce(client, topicId, signal),
        this.#consume(client),
      ])
    } finally {
      stopping.abort()
      await client.close({ timeoutMs: closeTimeoutMs })
    }
  }

  async #produce(client: Client, topicId: string, signal: AbortSignal): Promise<void> {
    // A retry would look the topic up by name, and could reach one that has replaced it.
    const withoutRetries = client.withSignal(AbortSignal.abort())
    const producer = withoutRetries.producer({ allowAutoTopicCreation: false })
    const order = () => sampleOrder(this.#random, this.#clock.now())
    while (!signal.aborted) {
      try {
        await requireSameTopic(client, topicId)
        await producer.sendAll(Array.from({ length: ordersPerBatch }, order))
      } catch (error) {
        // The orders are random, so the next batch replaces one that a failover has interrupted.
        if (!NaruError.is(error) || !error.isRetriable) throw error
      }
      await sleep(this.#clock, batchIntervalMs, signal)
    }
  }

  async #consume(client: Client): Promise<void> {
    const consumer = client.consumer({ groupId: sampleGroup, autoCommitIntervalMs: 1000 })
    for await (const _ of consumer.subscribe(sampleTopic)) this.#consumed++
  }
}

/** A user may have deleted the topic, and created one of their own with its name. */
async function requireSameTopic({ admin }: Client, topicId: string): Promise<void> {
  // Unlike findTopic, this waits for a broker that has not yet learned of a new topic.
  const view = await admin.describeTopic(sampleTopic).catch((error: unknown) => {
    if (!NaruError.is(error) || error.kafka?.name !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
  })
  if (view?.topicId !== topicId) throw new Error(`Topic ${sampleTopic} has been deleted`)
}
