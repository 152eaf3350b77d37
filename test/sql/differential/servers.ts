/**
 * Runs generated queries on a SQL server and three brokers, at their default settings, while one
 * broker is killed or frozen. Before that, the server restarts with damaged local state. The input
 * has no anomalies and ends with heartbeats (due.ts), so each result must become complete without
 * an idle lag, and no row may be late.
 */
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, connect } from '@naru/client'
import { SeededRandom } from '@naru/fakes'
import { damageFile } from '../../../packages/sdk/streams/src/testing/file-damage.ts'
import { smallInternalTopics } from '../../support/internal-topics.ts'
import { ServiceProcess } from '../../support/service-process.ts'
import { executeSql } from '../../support/sql-client.ts'
import { TestCluster } from '../../support/test-cluster.ts'
import { BatchEngine } from './batch-engine.ts'
import { type Case, generateCase, inAnyFormats, type Outcome } from './compare.ts'
import type { Event, Workload } from './data.ts'
import { differenceOf } from './difference.ts'
import { heartbeatsOf } from './due.ts'
import { Placement } from './placement.ts'
import { jsonByDefault } from './planning.ts'
import type { Query } from './queries.ts'
import { hasHeartbeats } from './relations.ts'
import { planQuery, recordOf, rowsOf, scriptOf } from './streaming-engine.ts'

/** The cases that share a cluster and its fault. */
const casesPerCluster = 5
const faultMs = 10_000
/** Exceeds the longest wait of a query for the producers of a failed leader. */
const resultTimeoutMs = 240_000
const pollIntervalMs = 2000

const faults = ['killed broker', 'frozen broker'] as const

/** Yields the outcomes of `count` consecutive seeds. Their schedules are not repeatable. */
export async function* compareOnServers(firstSeed: number, count: number): AsyncGenerator<Outcome> {
  using batch = await BatchEngine.open()
  for (let first = firstSeed; first < firstSeed + count; first += casesPerCluster) {
    const cases: ServedCase[] = []
    for (let seed = first; seed < Math.min(first + casesPerCluster, firstSeed + count); seed++) {
      const { expected, ...generated } = await generateCase(batch, seed, withoutAnomalies)
      const random = new SeededRandom(~seed)
      const query = withHeartbeats(generated.query, random)
      cases.push(new ServedCase(await inAnyFormats({ ...generated, query }, random), expected))
    }
    yield* await runTogether(cases, new SeededRandom(first))
  }
}

async function runTogether(cases: readonly ServedCase[], random: SeededRandom): Promise<Outcome[]> {
  // The times of the rows are years ago.
  const settings = { ...smallInternalTopics, 'log.retention.ms': '-1' }
  await using cluster = await TestCluster.start({ settings })
  await using services = new AsyncDisposableStack()
  const registry = services.use(await ServiceProcess.start('registry', cluster.bootstrap))
  const stateDir = join(cluster.directory, 'sql')
  const sqlSettings = [`state.dir=${stateDir}`, `ksql.schema.registry.url=${registry.url}`]
  const startServer = async () =>
    services.use(await ServiceProcess.start('sql', cluster.bootstrap, sqlSettings))
  const server = await startServer()
  await using client = await connect(cluster.bootstrap)
  for (const each of cases) await each.create(client, server)
  const producer = client.producer()
  const send = (part: Part) => producer.sendAll(cases.flatMap((each) => each.recordsOf(part)))
  await send('tables')
  await send('first half')
  const directories = () => globSync(`${stateDir}/*/0`)
  const deadline = performance.now() + resultTimeoutMs
  while (directories().length < cases.length && performance.now() < deadline)
    await sleep(pollIntervalMs)
  await sleep(random.below(5000))
  await server.terminate(random.pick(['SIGTERM', 'SIGKILL']))
  for (const directory of directories()) damageFile(directory, random)
  const restarted = await startServer()
  await sleep(random.below(3000))

  const [fault, victim] = [random.pick(faults), random.pick(cluster.brokers)]
  await (fault === 'killed broker' ? victim.kill() : victim.pause())
  // The other partitions get later rows while the producer still waits for the victim.
  await Promise.all([
    send('second half'),
    sleep(faultMs).then<unknown>(() =>
      fault === 'killed broker' ? victim.start() : victim.resume(),
    ),
  ])
  await send('heartbeats')
  const outcomes = await Promise.all(cases.map((each) => each.outcomeOn(client, fault)))
  const rebuilt = restarted.events('streams-state-damaged').length > 0 ? ['rebuilt state'] : []
  return outcomes.map((it) => ({ ...it, conditions: [...it.conditions, ...rebuilt] }))
}

/** A server's clock cannot be set, and the ids of the schemas are not known in advance. */
function withoutAnomalies(workload: Workload): Workload {
  const sources = workload.sources.map((source) => ({ ...source, evolves: false, growth: 0 }))
  const events = workload.events
    .filter(({ anomaly }) => anomaly === undefined)
    .map((event) => ({ ...event, source: sources[workload.sources.indexOf(event.source)]! }))
  return { ...workload, sources, events, createdAt: Date.now() }
}

/** Tables go first, because a lookup of an old row does not wait for a version to be written. */
type Part = 'tables' | 'first half' | 'second half' | 'heartbeats'

/** A case whose streams, tables and views have names of their own. */
class ServedCase {
  readonly #case: Case
  readonly #expected: unknown[][]
  readonly #placement: Placement
  readonly #random: SeededRandom

  constructor({ seed, query, workload }: Case, expected: unknown[][]) {
    this.#random = new SeededRandom(~seed)
    this.#case = { seed, query, workload }
    this.#expected = expected
    this.#placement = new Placement(seed, query.reads, workload)
  }

  async create(client: Client, server: ServiceProcess): Promise<void> {
    const { query, workload } = this.#case
    for (const source of new Set(query.reads)) {
      const partitions = this.#placement.countOf(source)
      await client.admin.createTopic(this.#renamed(source.name), { partitions, replicas: 3 })
    }
    await executeSql(server, this.#renamed(scriptOf(query, workload)), jsonByDefault)
  }

  recordsOf(part: Part) {
    return this.#eventsOf(part).map((event) => {
      const { topic, key, value, timestamp } = recordOf(this.#random, event, -1)
      const count = this.#placement.countOf(event.source)
      const partition = this.#placement.partitionOf(event.source, key, count)
      return { topic: this.#renamed(topic), partition, key, value, timestamp: BigInt(timestamp) }
    })
  }

  /** Waits until the result is right twice in a row, since more rows could follow. */
  async outcomeOn(client: Client, fault: string): Promise<Outcome> {
    const { query, workload } = this.#case
    const { sink } = await planQuery(query, workload, this.#placement)
    const deadline = performance.now() + resultTimeoutMs
    let problem: string | undefined
    for (let matches = 0; matches < 2 && performance.now() < deadline;) {
      await sleep(pollIntervalMs)
      const records = client.consume(this.#renamed(sink.topic), {
        from: 'earliest',
        untilEnd: true,
        onOpenTransaction() {},
      })
      problem = differenceOf(this.#expected, rowsOf(await Array.fromAsync(records), sink, query))
      matches = problem === undefined ? matches + 1 : 0
    }
    const conditions = [fault, ...this.#placement.conditions]
    return { ...this.#case, rows: this.#expected.length, reported: 0, conditions, problem }
  }

  #eventsOf(part: Part): Event[] {
    const { query, workload } = this.#case
    if (part === 'heartbeats') return query.hasHeartbeats ? heartbeatsOf(query, workload) : []
    return [...new Set(query.reads)].flatMap((source) => {
      const events = workload.events.filter((event) => event.source === source)
      if (source.isTable || part === 'tables')
        return source.isTable && part === 'tables' ? events : []
      const middle = Math.floor(events.length / 2)
      return part === 'first half' ? events.slice(0, middle) : events.slice(middle)
    })
  }

  #renamed(text: string): string {
    return text.replaceAll(/\b((LIVE_)?[ST]\d|LINK\d|VR\d+|RESULT)\b/g, `$1_${this.#case.seed}`)
  }
}

/** A query that reads only tables has no such variant, and needs none. */
function withHeartbeats(query: Query, random: SeededRandom): Query {
  const variants = [...(query.variants ?? [])].filter(([variation]) => hasHeartbeats(variation))
  if (variants.length === 0) return query
  return { ...query, statements: random.pick(variants)[1], hasHeartbeats: true }
}
