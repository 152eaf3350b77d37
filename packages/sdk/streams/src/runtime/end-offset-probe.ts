/**
 * Looks up the end offsets of the input topics, by which tasks tell an idle input from one that has
 * unread records (processor/idleness.ts), and polls the applications that write them (upstream.ts).
 *
 * Invariant: the end offsets that a task receives were looked up after the news of upstream
 * applications that comes with them. They therefore include the output that the news is about.
 */
import { sleep } from '@naru/base'
import { type Client, NaruError } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import type { EndOffsets } from '../processor/ports.ts'
import type { StreamsConfig } from './config.ts'
import type { Deployment } from './deployment.ts'
import { ignoring } from './failures.ts'
import { isRepartitionContent, readManifest } from './manifest.ts'
import { type ApplicationProbe, Upstream } from './upstream.ts'

const retryDelayMs = 1000
/** The interval between polls grows by half with each that brings no news. */
const minPollIntervalMs = 100
const maxPollIntervalMs = 1000

interface ProbeOptions {
  readonly signal: AbortSignal
  /** Called when `hasNews` has become true. */
  readonly wake: () => void
}

export function applicationProbeOf(client: Client): ApplicationProbe {
  return {
    committed: (id) => client.admin.groups.offsets(id, { requireStable: false }),
    repartitionTopics: async (id) =>
      [...(await readManifest(client, id))].flatMap(([topic, { content }]) =>
        isRepartitionContent(content) ? topic : [],
      ),
    async ends(topic) {
      // The cached metadata may lack new partitions, and with them a backlog.
      const partitions = (await client.admin.findTopic(topic))?.partitions.map((it) => it.partition)
      if (partitions === undefined) return new Map()
      const ends = client.offsets(topic, 'latest', partitions, 'read_uncommitted')
      return (await ends.catch(ignoring(kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION))) ?? new Map()
    },
  }
}

export class EndOffsetProbe {
  isBusy = false
  /** Whether the caller should call `request` even if no task needs end offsets. */
  hasNews = false
  readonly upstream: Upstream
  readonly #client: Client
  /** The input topics whose event time the tasks follow. */
  readonly #inputTopics: readonly string[]
  /** The repartition topics of the tasks that merge by event time. */
  readonly #repartitionTopics: readonly string[]
  readonly #config: StreamsConfig
  readonly #options: ProbeOptions
  #pollNow = new AbortController()

  constructor(client: Client, { plan }: Deployment, config: StreamsConfig, options: ProbeOptions) {
    const sources = new Map(plan.subtopologies.flatMap(({ timedSources }) => [...timedSources]))
    this.upstream = new Upstream(applicationProbeOf(client), sources, config)
    this.#client = client
    this.#inputTopics = [...sources.keys()]
    this.#repartitionTopics = plan.subtopologies.flatMap((it) =>
      it.time ? it.repartitionTopics : [],
    )
    this.#config = config
    this.#options = options
    options.signal.addEventListener('abort', () => this.#pollNow.abort(null))
  }

  /** Polls the upstream applications until the session ends. */
  async followUpstream(): Promise<void> {
    const { signal, wake } = this.#options
    if (this.#config.upstream === undefined || this.#inputTopics.length === 0) return
    for (let intervalMs = minPollIntervalMs; !signal.aborted;) {
      if (this.#pollNow.signal.aborted) {
        this.#pollNow = new AbortController()
        intervalMs = minPollIntervalMs
      }
      const hasNews = await this.upstream.poll().catch((error) => this.#backOff(error))
      if (hasNews) {
        this.hasNews = true
        wake()
      }
      intervalMs = hasNews ? minPollIntervalMs : Math.min(1.5 * intervalMs, maxPollIntervalMs)
      await sleep(this.#config.clock, intervalMs, this.#pollNow.signal)
    }
  }

  /**
   * Returns the current end offsets of the input topics, with the latest news from upstream.
   * Resolves with undefined, after a delay, if the request to the cluster fails.
   *
   * @param isNeeded True if a task needs newer end offsets, and false if the call is only due to
   * `hasNews`. If true, lookups of upstream applications begin too. The request does not wait for
   * them, because an application can take a long time to catch up.
   */
  async request(isNeeded: boolean): Promise<EndOffsets | undefined> {
    const { clock } = this.#config
    const { upstream } = this
    const start = { requestedAt: clock.monotonic(), wallClockTime: clock.now() }
    const { writers: progress, lookups } = upstream
    const hadNews = this.hasNews
    const begins = isNeeded && lookups.values().some(({ isPending }) => !isPending)
    this.isBusy = true
    this.hasNews = false
    try {
      const endOf = await this.#endsOf([
        ...this.#inputTopics,
        ...(begins ? this.#repartitionTopics : []),
      ])
      if (!begins) return { ...start, endOf, progress, lookups }
      // A record below these offsets existed before the lookup began, so the lookup covers it even
      // if a task fetches it later (`precedes` in idleness.ts).
      upstream.beginLookups({ ...start, startOf: endOf })
      this.#pollNow.abort(null)
      for (const [topic, lookup] of lookups) lookups.set(topic, { ...lookup, isPending: true })
      return { ...start, endOf, progress, lookups }
    } catch (error) {
      await this.#backOff(error)
      // The tasks have not received the news, so ask for another request. `wake` is not needed,
      // because the caller wakes itself after every request.
      this.hasNews ||= hadNews
      return undefined
    } finally {
      this.isBusy = false
    }
  }

  /** The high watermarks, because the records of an open transaction are a backlog too. */
  async #endsOf(topics: readonly string[]): Promise<EndOffsets['endOf']> {
    const lookUp = async (topic: string) =>
      [topic, await this.#client.offsets(topic, 'latest', undefined, 'read_uncommitted')] as const
    const ends = new Map(await Promise.all(topics.map(lookUp)))
    return (topic, partition) => ends.get(topic)?.get(partition) ?? 0n
  }

  async #backOff(err: unknown): Promise<void> {
    const { clock, logger } = this.#config
    const { signal } = this.#options
    if (!NaruError.is(err)) throw err
    if (!signal.aborted) logger.warn('streams-end-offsets-failed', { err })
    await sleep(clock, retryDelayMs, signal)
  }
}
