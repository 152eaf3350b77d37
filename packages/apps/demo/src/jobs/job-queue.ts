/** Submits numbered jobs to a queue, and accounts for each of them. */
import { type Client, type Producer, serdes } from '@naru/client'
import { waitForLeader } from '../cluster/in-sync.ts'
import type { DemoResources } from '../demo-resources.ts'
import { retry, waitFor } from '../wait.ts'
import { deadLetterTopic, type JobAudit, jobsTopic, Ledger, type QueueSettings } from './ledger.ts'
import { WorkerPool } from './worker-pool.ts'

const jobIntervalMs = 10
/** Bounded, so that the time until the next job shows the recovery and not a backlog. */
const maxBacklog = 10

/** By default, a poison job would be retried for ten minutes. */
const groupConfigs = { 'share.delivery.count.limit': '5', 'naru.share.retry.backoff.ms': '50' }

export class JobQueue implements AsyncDisposable {
  readonly workers: WorkerPool
  readonly #client: Client
  readonly #settings: QueueSettings
  readonly #ledger = new Ledger()
  readonly #producer: Producer<Buffer, number>
  readonly #timer = setInterval(() => void this.#submit(), jobIntervalMs)
  #nextJob = 0
  #failure: unknown

  private constructor(client: Client, settings: QueueSettings) {
    this.#client = client
    this.#settings = settings
    this.#producer = client.producer({ valueSerializer: serdes.int32 })
    this.workers = new WorkerPool(settings, this.#ledger)
  }

  /** All workers share one partition, which a consumer group could not do. */
  static async open(
    client: Client,
    resources: DemoResources,
    settings: QueueSettings,
  ): Promise<JobQueue> {
    const group = { kind: 'group', name: settings.name } as const
    resources.claim(group.name, deadLetterTopic(settings))
    resources.onRemove(({ admin }) =>
      retry(`the removal of the configs of group ${group.name}`, async () => {
        const overrides = (await admin.configs.describe(group)).filter(
          ({ source }) => source === 'group',
        )
        await admin.configs.alter(
          group,
          Object.fromEntries(overrides.map(({ name }) => [name, undefined])),
        )
      }),
    )
    await resources.createTopic(jobsTopic(settings), 1)
    await retry(`the configs of group ${group.name}`, () =>
      client.admin.configs.alter(group, groupConfigs),
    )
    return new JobQueue(client, settings)
  }

  /** Resolves when a worker starts a job that is submitted after this call. */
  nextDelivery(): Promise<void> {
    return this.workers.started(this.#nextJob)
  }

  leader(): Promise<number> {
    return waitForLeader(this.#client, jobsTopic(this.#settings))
  }

  /** Stops submitting, waits until the brokers report an empty queue, and checks every job. */
  async audit(): Promise<JobAudit> {
    clearInterval(this.#timer)
    await this.#producer.flush()
    if (this.#failure !== undefined) throw this.#failure
    await this.#waitUntilEmpty()
    await this.workers.drain()
    const { queues } = this.#client.admin
    const unlimited = { limit: Infinity, maxBytes: Infinity }
    const { jobs } = await queues.failed(this.#settings.name, unlimited)
    const deadLetters = new Set(jobs.flatMap(({ value }) => value?.readInt32BE() ?? []))
    return this.#ledger.audit(deadLetters)
  }

  [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer)
    return this.workers[Symbol.asyncDispose]()
  }

  async #submit(): Promise<void> {
    if (this.#nextJob - this.workers.newestJob > maxBacklog) return
    const job = this.#nextJob++
    try {
      await this.#producer.send({ topic: jobsTopic(this.#settings), value: job })
      this.#ledger.submit(job)
    } catch (error) {
      this.#failure ??= error
    }
  }

  async #waitUntilEmpty(): Promise<void> {
    await waitFor('the queue to become empty', async (reportProgress) => {
      const [partition] = (await this.#client.admin.queues.describe(this.#settings.name)).partitions
      reportProgress(-Number(partition?.lag ?? Infinity))
      return partition?.lag === 0n && partition.endOffset === BigInt(this.#nextJob)
    })
  }
}
