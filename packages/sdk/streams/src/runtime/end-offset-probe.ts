/**
 * Looks up the end offsets of the input topics, by which tasks tell an idle input from one that has
 * unread records (processor/idleness.ts).
 *
 * If an *upstream* application writes a topic, the topic's end proves nothing while that
 * application has a backlog of its own. Such a topic gets a separate `Lookup`, which completes in
 * the background once the application has caught up (upstream.ts). A completed lookup means that
 * the application has processed all input that it had when the lookup began. The next `request`
 * returns that lookup together with new end offsets, which therefore include the resulting output.
 */
import { sleep } from '@naru/base'
import { type Client, NaruError } from '@naru/client'
import type { EndOffsets, Lookup } from '../processor/ports.ts'
import type { StreamsConfig } from './config.ts'
import type { Deployment } from './deployment.ts'
import { applicationProbeOf, Upstream } from './upstream.ts'

const retryDelayMs = 1000

/** An input topic that other applications may write. */
interface DerivedInput {
  readonly upstream: Upstream
  lookup: Lookup
}

interface ProbeOptions {
  readonly signal: AbortSignal
  /** Called when a background lookup has ended, so that the caller checks `hasNews`. */
  readonly wake: () => void
  readonly fail: (error: unknown) => void
}

export class EndOffsetProbe {
  isBusy = false
  /**
   * Whether the caller should call `request` even if no task needs end offsets, because a
   * background lookup has ended, or a failed request did not deliver the lookups.
   */
  hasNews = false
  readonly #client: Client
  /** The source topics of the tasks that merge by event time. */
  readonly #topics: readonly string[]
  /** The subset of `#topics` that are input topics, as opposed to repartition topics. */
  readonly #inputs = new Map<string, DerivedInput>()
  readonly #config: StreamsConfig
  readonly #options: ProbeOptions

  constructor(client: Client, { plan }: Deployment, config: StreamsConfig, options: ProbeOptions) {
    const ordered = plan.subtopologies.filter(({ time }) => time !== undefined)
    this.#client = client
    this.#topics = ordered.flatMap(({ sourceTopics }) => sourceTopics)
    this.#config = config
    this.#options = options
    for (const topic of this.#topics.filter((name) => plan.inputTopics.includes(name))) {
      const applications = () => config.upstream?.(topic) ?? []
      this.#inputs.set(topic, {
        upstream: new Upstream(applicationProbeOf(client), applications, config),
        lookup: { requestedAt: -Infinity, wallClockTime: -Infinity },
      })
    }
  }

  /**
   * Returns the current end offsets of the input topics, with the latest background lookups.
   * Resolves with undefined, after a delay, if the request to the cluster fails.
   *
   * @param isNeeded True if a task needs newer end offsets, and false if the call is only due to
   * `hasNews`. If true, new lookups start too. The request does not wait for them, because an
   * upstream application can take a long time to catch up.
   */
  async request(isNeeded: boolean): Promise<EndOffsets | undefined> {
    const { clock } = this.#config
    const [requestedAt, wallClockTime] = [clock.monotonic(), clock.now()]
    const lookups = new Map<string, Lookup>()
    for (const [topic, input] of this.#inputs) {
      if (!this.#config.upstream?.(topic).length) continue
      if (isNeeded && !input.lookup.isPending) this.#refresh(input).catch(this.#options.fail)
      lookups.set(topic, input.lookup)
    }
    this.isBusy = true
    this.hasNews = false
    try {
      const endOf = await this.#endsOf([...this.#inputs.keys()])
      return { requestedAt, wallClockTime, endOf, lookups }
    } catch (error) {
      await this.#backOff(error)
      // The tasks have not received the lookups, so ask for another request. `wake` is not needed,
      // because the caller wakes itself after every request.
      this.hasNews = lookups.size > 0
      return undefined
    } finally {
      this.isBusy = false
    }
  }

  async #refresh(input: DerivedInput): Promise<void> {
    const { clock } = this.#config
    const { signal, wake } = this.#options
    const [requestedAt, wallClockTime] = [clock.monotonic(), clock.now()]
    const previous = input.lookup
    input.lookup = { ...previous, isPending: true }
    try {
      // The end offsets at the start of the lookup. A record below them existed before the wait, so
      // this lookup covers it even if a task fetches it later (`precedes` in idleness.ts). Such a
      // record can be in any source topic, including a repartition topic.
      const startOf = await this.#endsOf(this.#topics)
      const progress = await input.upstream.drain(signal)
      if (signal.aborted) return
      // The event time since which the upstream applications have written every table update.
      const { versionsSince } = input.upstream
      input.lookup = { ...progress, requestedAt, wallClockTime, startOf, versionsSince }
    } catch (error) {
      await this.#backOff(error)
      input.lookup = previous
    }
    this.hasNews = true
    wake()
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
