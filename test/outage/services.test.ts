// Every service, with its default timeouts, through five minutes without any broker. In the short
// form the services' clock skips most of that time, so all of their timeouts still expire.
import { setTimeout as delay } from 'node:timers/promises'
import { type Logger, silentLogger } from '@naru/base'
import { connect } from '@naru/client'
import { startService } from '@naru/service-kit'
import * as streams from '@naru/streams'
import { afterAll, beforeAll, it, onTestFailed } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { isExtended } from '../support/run-length.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { Feed, forAllFeeds } from './feeds.ts'
import { type Host, startPipelines } from './pipelines.ts'
import { SkippingClock } from './skipping-clock.ts'

const outageMs = 300_000
/** Each step of the short form gives the services real time to act on their expired timers. */
const step = isExtended ? { realMs: 1000, skippedMs: 0 } : { realMs: 150, skippedMs: 3850 }

const resources = new AsyncDisposableStack()
const clock = new SkippingClock()
const warnings: string[] = []
let brokers: ClusterBroker[]
let sourceBroker: ClusterBroker
let feeds: Feed[]

function loggerOf(name: string): Logger {
  const record = (event: string, fields: { err?: unknown; trace?: unknown } = {}) =>
    void warnings.push(`${name}: ${event} ${fields.err ?? fields.trace ?? ''}`)
  return { ...silentLogger, warn: record, error: record, child: () => loggerOf(name) }
}

/** Runs everything in this process, on the skipping clock. */
function hostFor(bootstrap: string): Host {
  return {
    async startService(definition, settings) {
      const config = { ...settings, 'bootstrap.servers': bootstrap }
      const logger = loggerOf(definition.name)
      return resources.use(await startService(definition, { config, clock, logger })).url
    },
    async startStreams(define, options) {
      const logger = loggerOf(options.applicationId)
      const instance = new streams.KafkaStreams(define(streams), { ...options, clock, logger })
      await resources.use(instance).start()
      return () => instance
    },
  }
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

beforeAll(async () => {
  const [cluster, source] = await Promise.all([startCluster(3), startCluster(1)])
  brokers = cluster.brokers
  sourceBroker = source.brokers[0] as ClusterBroker
  const host = hostFor(cluster.bootstrap)
  const pipelines = await startPipelines({ ...cluster, source, resources, host })
  feeds = pipelines.map((pipeline) => new Feed(pipeline))
  await forAllFeeds(feeds, (feed) => feed.writeNext().then(() => feed.verify()))
})
afterAll(() => resources.disposeAsync())

/** Lets `durationMs` pass on the clock of the services. */
async function pass(durationMs: number): Promise<void> {
  for (const endMs = clock.monotonic() + durationMs; clock.monotonic() < endMs;) {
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
      forAllFeeds(feeds, async ({ pipeline }) => pipeline.checkDuringOutage?.()),
    ])
    await Promise.all([...brokers, sourceBroker].map((broker) => broker[start]()))
  }
  await Promise.all([
    forAllFeeds(feeds, (feed) => feed.run(recovered.signal)),
    interrupt().finally(() => recovered.abort()),
  ])
  await forAllFeeds(feeds, (feed) => feed.verify())
})
