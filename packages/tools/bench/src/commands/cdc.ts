/** Compares PostgresSource with Debezium, each in its own Connect worker, on a temporary broker. */

import { interruptSignal, printHint, printRows, type View } from '@naru/cli-kit'
import { examples, integer, Option, type OptionsOf, resultCommand } from '@naru/cli-kit/program'
import { type Client, connect } from '@naru/client'
import { launchTemporaryCluster } from '@naru/launcher'
import pg from 'pg'
import { measureBacklog } from '../backlog.ts'
import { benchFormats } from '../bench-commands.ts'
import {
  type Cluster,
  type Config,
  startJavaWorker,
  startNaruWorker,
  type Worker,
} from '../cdc/workers.ts'
import { executable } from '../executable.ts'
import type { Measurement } from '../streams/measure.ts'

type Row = Measurement & { readonly workload: string; readonly connector: string }
type StartWorker = (cluster: Cluster, config: Config) => Promise<Worker>

const rowsPerTransaction = 1000

const view: View<Row> = {
  kind: 'CdcBenchReport',
  name: ({ connector }) => connector,
  fields: [
    { name: 'workload', type: 'string', value: ({ workload }) => workload },
    { name: 'connector', type: 'string', value: ({ connector }) => connector },
    ...(['recordsPerS', 'recordsPerCpuS', 'peakRssMb'] as const).map((name) => ({
      name,
      type: 'int32',
      value: (row: Row) => Math.round(row[name]),
    })),
  ],
}

export const command = resultCommand('cdc', view, benchFormats)
  .description('measure the PostgreSQL source on a temporary broker, optionally beside Debezium')
  .requiredOption('--postgres <url>', 'a superuser on a server with wal_level=logical')
  .addOption(
    new Option('--workload <name...>', 'phases to measure')
      .choices(['snapshot', 'streaming'])
      .default(['snapshot', 'streaming']),
  )
  .option('--rows <n>', 'rows in the table', integer('--rows', 1, 1e9), 1_000_000)
  .option('--schemas', 'embed the schema in each JSON record')
  .option('--debezium-libs <directory>', 'also run Debezium from its and connect-runtime jars')
  .option('--java-flags <flags>', 'flags for the JVM')
  .addHelpText(
    'after',
    examples('npm run bench -- cdc --postgres postgresql://user:secret@localhost/postgres'),
  )

type Options = OptionsOf<typeof command>

command.action(async (options) => {
  const signal = interruptSignal()
  const { debeziumLibs, javaFlags = '' } = options
  const workers = new Map<string, StartWorker>([['naru', startNaruWorker]])
  if (debeziumLibs !== undefined) {
    const flags = javaFlags.match(/\S+/g) ?? []
    workers.set('debezium', (cluster, config) =>
      startJavaWorker(cluster, config, debeziumLibs, flags),
    )
  }
  await using resources = new AsyncDisposableStack()
  const url = await createDatabase(resources, options.postgres)
  const slotOf = (connector: string, workload = 'streaming') =>
    `${url.pathname.slice(1)}_${connector}_${workload}`
  const slots = options.workload.includes('streaming')
    ? [...workers.keys()].map((name) => slotOf(name))
    : []
  await populate(url, slots, options.rows, signal)
  const rows: Row[] = []
  for (const workload of options.workload) {
    for (const [connector, start] of workers) {
      printHint(`${workload} with ${connector}`)
      await using cluster = await launchTemporaryCluster({ executable, brokers: 1 })
      await using client = await connect(cluster.bootstrap)
      await client.admin.createTopic('bench.public.orders', { partitions: 1, replicas: 1 })
      await using worker = await start(cluster, {
        ...connectorConfig(url, options),
        'slot.name': slotOf(connector, workload),
        'snapshot.mode': workload === 'snapshot' ? 'initial_only' : 'no_data',
      })
      rows.push({ workload, connector, ...(await measure(client, worker, options.rows, signal)) })
    }
  }
  await printRows(view, rows, options)
})

/** Returns the URL of a new database. Dropping it also drops its slots. */
async function createDatabase(resources: AsyncDisposableStack, server: string): Promise<URL> {
  const admin = resources.adopt(new pg.Client(server), (client) => client.end())
  await admin.connect()
  const name = `naru_bench_${Date.now().toString(36)}`
  await admin.query(`CREATE DATABASE ${name}`)
  resources.defer(async () => void (await admin.query(`DROP DATABASE ${name} WITH (FORCE)`)))
  return new URL(`/${name}`, server)
}

/** The slots precede the rows, so streaming is measured as catching up on a backlog. */
async function populate(
  url: URL,
  slots: readonly string[],
  rows: number,
  signal: AbortSignal,
): Promise<void> {
  await using resources = new AsyncDisposableStack()
  const database = resources.adopt(new pg.Client(url.href), (client) => client.end())
  await database.connect()
  await database.query(`CREATE PUBLICATION dbz_publication FOR ALL TABLES;
    CREATE TABLE orders (id bigint PRIMARY KEY, customer int NOT NULL, status text NOT NULL,
      note text, total numeric(12, 2), paid boolean, created timestamptz, shipped timestamp)`)
  for (const slot of slots)
    await database.query("SELECT pg_create_logical_replication_slot($1, 'pgoutput')", [slot])
  for (let first = 1; first <= rows; first += rowsPerTransaction) {
    signal.throwIfAborted()
    await database.query(
      `INSERT INTO orders SELECT n, n % 9973, 'shipped', md5(n::text), n / 7.0, n % 2 = 0,
         clock_timestamp(), clock_timestamp() FROM generate_series($1::int, $2::int) n`,
      [first, Math.min(first + rowsPerTransaction - 1, rows)],
    )
  }
}

function connectorConfig(url: URL, options: Options): Config {
  const schemas = options.schemas ?? false
  const converter = 'org.apache.kafka.connect.json.JsonConverter'
  return {
    name: 'bench',
    'connector.class': 'io.debezium.connector.postgresql.PostgresConnector',
    'plugin.name': 'pgoutput',
    'database.hostname': url.hostname,
    'database.port': url.port || '5432',
    'database.user': decodeURIComponent(url.username),
    'database.password': decodeURIComponent(url.password),
    'database.dbname': url.pathname.slice(1),
    'topic.prefix': 'bench',
    'key.converter': converter,
    'key.converter.schemas.enable': String(schemas),
    'value.converter': converter,
    'value.converter.schemas.enable': String(schemas),
  }
}

async function measure(
  client: Client,
  { pid }: Worker,
  records: number,
  signal: AbortSignal,
): Promise<Measurement> {
  const topic = await client.admin.describeTopic('bench.public.orders')
  const written = async () => Number((await client.admin.offsets(topic)).get(0)?.end)
  return measureBacklog(pid, { records, written }, signal)
}
