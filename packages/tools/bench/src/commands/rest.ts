import { randomUUID } from 'node:crypto'
import { Agent, type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { scheduler } from 'node:timers/promises'
import { printRows, quantile, type View } from '@naru/cli-kit'
import { examples, integer, type OptionsOf, resultCommand } from '@naru/cli-kit/program'
import { connect } from '@naru/client'
import { launchTemporaryCluster } from '@naru/launcher'
import { serviceFlags } from '@naru/runtime/v8-flags'
import { benchFormats, durationOption } from '../bench-commands.ts'
import { executable } from '../executable.ts'
import { startServer } from '../server-process.ts'

interface Row {
  readonly api: string
  /** The latencies of the acknowledged requests. */
  readonly latenciesMs: readonly number[]
  readonly errors: number
  readonly idleMb: number
}

const latencyAt = (fraction: number) => (row: Row) =>
  Number((quantile(row.latenciesMs, fraction) ?? Number.NaN).toFixed(1))

const view: View<Row> = {
  kind: 'RestReport',
  name: ({ api }) => api,
  fields: [
    { name: 'api', type: 'string', value: (row) => row.api },
    { name: 'acknowledged', type: 'int32', value: (row) => row.latenciesMs.length },
    { name: 'errors', type: 'int32', value: (row) => row.errors },
    { name: 'p50Ms', type: 'double', value: latencyAt(0.5) },
    { name: 'p99Ms', type: 'double', value: latencyAt(0.99) },
    { name: 'idleMb', type: 'int32', value: (row) => row.idleMb },
  ],
}

const agent = new Agent({ keepAlive: true, maxSockets: 256 })
const data = Buffer.alloc(100).toString('base64')

export const command = resultCommand('rest', view, benchFormats)
  .description('measure produce latency through a temporary REST proxy and three replicas')
  .option('--rate <n>', 'requests per second', integer('--rate', 1, 10_000), 500)
  .addOption(durationOption('--duration <time>', 'length of each warm-up and measurement', '10s'))
  .addHelpText('after', examples('npm run bench -- rest'))

type RestOptions = OptionsOf<typeof command>

command.action(async (options) => {
  await using cluster = await launchTemporaryCluster({ executable, brokers: 3 })
  await using client = await connect(cluster.bootstrap)
  await client.admin.createTopic('bench', { partitions: 1, replicas: 3 })
  const { clusterId } = await client.admin.cluster.describe()
  await using proxy = await startServer(
    'rest',
    executable,
    ['rest', 'start', '--port=0', `--bootstrap=${cluster.bootstrap}`],
    serviceFlags,
  )
  const v2 = (headers = {}) =>
    post(`${proxy.url}/topics/bench`, { records: [{ value: data }] }, headers)
  const v3 = () =>
    post(`${proxy.url}/v3/clusters/${clusterId}/topics/bench/records`, {
      value: { type: 'BINARY', data },
    })
  const keyed = () => v2({ 'idempotency-key': randomUUID() })
  const rows: Row[] = []
  for (const [api, send] of Object.entries({ v2, v3, 'v2-keyed': keyed })) {
    await measure(send, options)
    rows.push({ api, idleMb: proxy.idleMb, ...(await measure(send, options)) })
  }
  await printRows(view, rows, options)
})

/** An open loop: latency counts from when a request was due, even if it was sent later. */
async function measure(send: () => Promise<string>, { rate, duration }: RestOptions) {
  const latenciesMs: number[] = []
  const requests: Promise<unknown>[] = []
  const startMs = performance.now()
  for (let dueMs = startMs; dueMs < startMs + duration; dueMs += 1000 / rate) {
    while (performance.now() < dueMs) await scheduler.wait(1)
    const record = (response: string) => {
      if (/"offset":\d/.test(response)) latenciesMs.push(performance.now() - dueMs)
    }
    requests.push(send().then(record, () => {}))
  }
  await Promise.all(requests)
  return { latenciesMs, errors: requests.length - latenciesMs.length }
}

function post(url: string, body: object, extraHeaders = {}): Promise<string> {
  const headers = { 'content-type': 'application/json', ...extraHeaders }
  return new Promise<IncomingMessage>((resolve, reject) => {
    request(url, { method: 'POST', agent, headers }, resolve)
      .on('error', reject)
      .end(JSON.stringify(body))
  }).then(text)
}
