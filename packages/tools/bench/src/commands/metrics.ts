import { setTimeout as sleep } from 'node:timers/promises'
import { printRows, type View } from '@naru/cli-kit'
import { examples, integer, resultCommand } from '@naru/cli-kit/program'
import { connect } from '@naru/client'
import { launchTemporaryCluster, type TemporaryBroker } from '@naru/launcher'
import { benchFormats } from '../bench-commands.ts'
import { executable } from '../executable.ts'

interface Scrape {
  readonly broker: number
  readonly kib: number
  readonly lagSeries: number
  readonly scrapeMs: number
  /** The slowest health probe during the scrape. */
  readonly probeMs: number
}

const topicsPerStep = 250
/** Longer than a broker reuses a measurement. */
const scrapeIntervalMs = 3_500
const probeIntervalMs = 5

const view: View<Scrape> = {
  kind: 'MetricsBenchmark',
  name: ({ broker }) => String(broker),
  fields: (['broker', 'kib', 'lagSeries', 'scrapeMs', 'probeMs'] as const).map((name) => ({
    name,
    type: 'int32',
    value: (row) => Math.round(row[name]),
  })),
}

export const command = resultCommand('metrics', view, benchFormats)
  .description('measure scrapes of three temporary brokers, and how long they delay other requests')
  .option('--topics <n>', 'topics, on which one group lags', integer('--topics', 1, 100_000), 5_000)
  .option('--rounds <n>', 'scrapes of each broker', integer('--rounds', 1, 1000), 4)
  .addHelpText('after', examples('npm run bench -- metrics --topics 1000'))

command.action(async (options) => {
  await using cluster = await launchTemporaryCluster({ executable, brokers: 3 })
  await createLag(cluster.bootstrap, options.topics)
  const rows: Scrape[] = []
  for (let round = 0; round < options.rounds; round++) {
    await sleep(scrapeIntervalMs)
    for (const broker of cluster.brokers) rows.push(await scrape(broker))
  }
  await printRows(view, rows, options)
})

async function createLag(bootstrap: string, topicCount: number): Promise<void> {
  await using client = await connect(bootstrap, { retryTimeoutMs: 120_000 })
  await using producer = client.producer()
  const names = Array.from({ length: topicCount }, (_, index) => `t${index}`)
  const start = { partition: 0, offset: 0n, leaderEpoch: -1, metadata: '' }
  for (let from = 0; from < topicCount; from += topicsPerStep) {
    const topics = names.slice(from, from + topicsPerStep)
    await Promise.all(topics.map((topic) => client.admin.createTopic(topic, { partitions: 1 })))
    await producer.sendAll(topics.map((topic) => ({ topic, value: 'x' })))
    const offsets = topics.map((topic) => ({ topic, ...start }))
    await client.admin.groups.commit('stalled', offsets)
  }
}

async function scrape({ nodeId, http }: TemporaryBroker): Promise<Scrape> {
  const get = async (path: string) => {
    const startMs = performance.now()
    const text = await (await fetch(`http://${http}${path}`)).text()
    return { text, durationMs: performance.now() - startMs }
  }
  let isScraping = true
  let probeMs = 0
  const probe = async () => {
    for (; isScraping; await sleep(probeIntervalMs)) {
      probeMs = Math.max(probeMs, (await get('/healthz/live')).durationMs)
    }
  }
  const page = get('/metrics').finally(() => {
    isScraping = false
  })
  const [{ text, durationMs }] = await Promise.all([page, probe()])
  const lagSeries = text.match(/^kafka_consumergroup_lag_seconds/gm)?.length ?? 0
  return { broker: nodeId, kib: text.length / 1024, lagSeries, scrapeMs: durationMs, probeMs }
}
