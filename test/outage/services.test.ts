// Every service, with its default timeouts, through five minutes without any broker. In the short
// form the services' clock skips most of that time, so all of their timeouts still expire.
import { setTimeout as delay } from 'node:timers/promises'
import { type Logger, silentLogger } from '@naru/base'
import { connect } from '@naru/client'
import { afterAll, beforeAll, expect, it, onTestFailed, vi } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { isExtended } from '../support/run-length.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { type Pipeline, startPipelines } from './pipelines.ts'
import { SkippingClock } from './skipping-clock.ts'

const outageMs = 300_000
/** Each step of the short form gives the services real time to act on their expired timers. */
const step = isExtended ? { realMs: 1000, skippedMs: 0 } : { realMs: 150, skippedMs: 3850 }
const writeIntervalMs = isExtended ? 100 : 500
const recoveryTimeoutMs = 120_000

const resources = new AsyncDisposableStack()
const clock = new SkippingClock()
const warnings: string[] = []
let brokers: ClusterBroker[]
let sourceBroker: ClusterBroker
let feeds: Feed[]

/** Writes consecutive ids to a pipeline, and repeats a write that fails, as a user would. */
class Feed {
  readonly pipeline: Pipeline
  written = 0
  #failure: unknown

  constructor(pipeline: Pipeline) {
    this.pipeline = pipeline
  }

  /** Once `signal` aborts, resolves after the next write that begins and succeeds. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) await this.#write()
    await this.writeNext()
  }

  async writeNext(): Promise<void> {
    const describe = () => `${this.pipeline.name} accepts a write; last error: ${this.#failure}`
    await eventually(describe, () => this.#write(), recoveryTimeoutMs)
  }

  /** Resolves when all that was written has arrived, and the service is healthy. */
  async verify(): Promise<void> {
    const { name, isExact, read, checkHealth } = this.pipeline
    const expected = Array.from({ length: this.written }, (_, index) => index + 1)
    const check = async () => {
      const ids = await read()
      const arrived = isExact ? ids : [...new Set(ids)].sort((a, b) => a - b)
      expect(arrived.join(), `${name} delivered ${ids}`).toBe(expected.join())
      await checkHealth?.()
    }
    await vi.waitFor(check, { timeout: recoveryTimeoutMs, interval: 1_000 })
  }

  async #write(): Promise<true | undefined> {
    await delay(writeIntervalMs)
    try {
      await this.pipeline.write(this.written + 1)
      this.written++
      return true
    } catch (error) {
      this.#failure = error
      return undefined
    }
  }
}

function loggerOf(name: string): Logger {
  const record = (event: string, fields: { err?: unknown; trace?: unknown } = {}) =>
    void warnings.push(`${name}: ${event} ${fields.err ?? fields.trace ?? ''}`)
  return { ...silentLogger, warn: record, error: record, child: () => loggerOf(name) }
}

async function startCluster(size: number) {
  const settings = {
    'offsets.topic.num.partitions': '3',
    'transaction.state.log.num.partitions': '3',
  }
  const { brokers, bootstrap, directory } = resources.use(
    await TestCluster.start({ size, settings }),
  )
  const client = await connect(bootstrap, { retryTimeoutMs: 2 * outageMs })
  resources.defer(() => client.destroy())
  return { brokers, bootstrap, directory, client }
}

/** Waits for all, so that a failure names every service that is affected. */
async function forAllFeeds(action: (feed: Feed) => Promise<void>): Promise<void> {
  const failures = await Promise.all(
    feeds.map((feed) =>
      action(feed).then(
        () => [],
        (error) => [`${feed.pipeline.name}: ${error}`],
      ),
    ),
  )
  expect(failures.flat()).toEqual([])
}

beforeAll(async () => {
  const [cluster, source] = await Promise.all([startCluster(3), startCluster(1)])
  brokers = cluster.brokers
  sourceBroker = source.brokers[0] as ClusterBroker
  const pipelines = await startPipelines({ ...cluster, source, clock, resources, loggerOf })
  feeds = pipelines.map((pipeline) => new Feed(pipeline))
  await forAllFeeds((feed) => feed.writeNext().then(() => feed.verify()))
})
afterAll(() => resources.disposeAsync())

/** Lets `durationMs` pass on the clock of the services. */
async function pass(durationMs: number): Promise<void> {
  for (const endMs = clock.monotonic() + durationMs; clock.monotonic() < endMs; ) {
    await delay(step.realMs)
    clock.skip(step.skippedMs)
  }
}

it.each([
  ['down', 'kill', 'start'],
  ['frozen', 'pause', 'resume'],
] as const)('every service resumes after all brokers were %s', async (_, stop, start) => {
  onTestFailed(() => console.log([...new Set(warnings)].join('\n')))
  const recovered = new AbortController()
  const interrupt = async () => {
    const counts = new Map(feeds.map((feed) => [feed, feed.written]))
    const isWriting = (feed: Feed) => feed.written !== counts.get(feed)
    await eventually('every feed is writing', () => feeds.every(isWriting) || undefined)
    await Promise.all(brokers.map((broker) => broker[stop]()))
    // The mirrors first have records that they cannot write, and then lose their source too.
    await pass(outageMs / 5)
    await sourceBroker[stop]()
    await Promise.all([
      pass(outageMs - outageMs / 5),
      forAllFeeds(async ({ pipeline }) => pipeline.checkDuringOutage?.()),
    ])
    await Promise.all([...brokers, sourceBroker].map((broker) => broker[start]()))
  }
  await Promise.all([
    forAllFeeds((feed) => feed.run(recovered.signal)),
    interrupt().finally(() => recovered.abort()),
  ])
  await forAllFeeds((feed) => feed.verify())
})
