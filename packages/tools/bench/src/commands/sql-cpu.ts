/** Measures the CPU time of the SQL server, beside another commit or Flink. */
import { setTimeout as sleep } from 'node:timers/promises'
import { interruptSignal, printHint, printRows, usageError, type View } from '@naru/cli-kit'
import { examples, integer, Option, resultCommand } from '@naru/cli-kit/program'
import { type Client, connect } from '@naru/client'
import { launchTemporaryCluster } from '@naru/launcher'
import { benchFormats } from '../bench-commands.ts'
import { median } from '../bench-stats.ts'
import { commitCache, installCommit, resolveCommit } from '../commits.ts'
import { executable } from '../executable.ts'
import { cpuSeconds, residentMb } from '../process-usage.ts'
import { type Engine, flinkEngine, naruEngine } from '../sql-cpu/engines.ts'
import { type Table, tables, type Workload, workloads } from '../sql-cpu/workloads.ts'

interface Row {
  readonly query: string
  readonly engine: string
  readonly recordsPerCpuS: number
  /** The rate of the working tree, divided by this one. */
  readonly speedup: number
  readonly rssMb: number
  /** The sum of the output's end offsets, which shows whether the engines did the same work. */
  readonly results: number
  /** The rate of every round, which shows whether the warm-up was long enough. */
  readonly rates: readonly number[]
}

const view: View<Row> = {
  kind: 'SqlCpuReport',
  name: ({ query }) => query,
  fields: [
    { name: 'query', type: 'string', value: (row) => row.query },
    { name: 'engine', type: 'string', value: (row) => row.engine },
    { name: 'recordsPerCpuS', type: 'int32', value: (row) => Math.round(row.recordsPerCpuS) },
    { name: 'speedup', type: 'double', value: (row) => Number(row.speedup.toFixed(2)) },
    { name: 'rssMb', type: 'int32', value: (row) => row.rssMb },
    { name: 'results', type: 'int32', value: (row) => row.results },
    { name: 'rounds', type: 'string', value: (row) => row.rates.join(' ') },
  ],
}

const recordsPerSend = 5000
const pollIntervalMs = 200
/** An engine that has read its input is done if no offset moves for this long. */
const settleMs = 2500

export const command = resultCommand('sql-cpu', view, benchFormats)
  .description('compare the CPU time of SQL queries with a commit or with Flink')
  .addOption(
    new Option('--query <name...>', 'queries to run')
      .choices(Object.keys(workloads))
      .default(['projection', 'tumbling', 'hopping']),
  )
  .option('--baseline <commit>', 'also run the SQL server of this commit')
  .option('--flink-libs <directory>', 'also run Flink, from the dependencies of sql-cpu/pom.xml')
  .option('--scale <percent>', 'size of a round', integer('--scale', 1, 1000), 100)
  .option('--warm-up <n>', 'rounds that are not measured', integer('--warm-up', 1, 50), 2)
  .option('--flink-warm-up <n>', 'the same for Flink', integer('--flink-warm-up', 1, 50), 12)
  .option('--rounds <n>', 'rounds; medians are reported', integer('--rounds', 1, 50), 3)
  .addHelpText('after', examples('npm run bench -- sql-cpu --baseline HEAD~1'))

command.action(async ({ baseline, flinkLibs, ...options }) => {
  const signal = interruptSignal()
  const engines = [naruEngine('naru')]
  if (baseline !== undefined) {
    const other = await installCommit(resolveCommit(baseline, '--baseline'), commitCache(), signal)
    engines.push(naruEngine(baseline, other))
  }
  if (flinkLibs !== undefined) {
    const keyed = options.query.find((query) => workloads[query]?.tables.includes('orders'))
    if (keyed !== undefined) throw usageError(`Flink runs only the Nexmark queries, got ${keyed}`)
    engines.push(flinkEngine(flinkLibs))
  }
  const rows: Row[] = []
  for (const query of options.query) {
    const full = workloads[query] as Workload
    const workload = { ...full, roundMs: (full.roundMs * options.scale) / 100 }
    let own: number | undefined
    for (const engine of engines) {
      printHint(`${query}, ${engine.name}`)
      const warmUp = engine.name === 'flink' ? options.flinkWarmUp : options.warmUp
      const measured = await measure(engine, workload, warmUp + options.rounds, signal)
      const recordsPerCpuS = median(measured.rates.slice(warmUp))
      own ??= recordsPerCpuS
      const speedup = own / recordsPerCpuS
      rows.push({ query, engine: engine.name, recordsPerCpuS, speedup, ...measured })
    }
  }
  await printRows(view, rows, options)
})

/** One job runs through all rounds, so that it stays warm. Each round appears at once. */
async function measure(engine: Engine, workload: Workload, rounds: number, signal: AbortSignal) {
  const { partitions, roundMs } = workload
  await using cluster = await launchTemporaryCluster({ executable, brokers: 1 })
  await using client = await connect(cluster.bootstrap)
  await using producer = client.producer({ transactionalId: 'bench' })
  await using stack = new AsyncDisposableStack()
  for (const topic of workload.tables) await client.admin.createTopic(topic, { partitions })
  if (engine.name === 'flink') await client.admin.createTopic('results', { partitions })
  const pid = await engine.start(cluster, workload, stack)
  const startMs = Math.floor((Date.now() - rounds * roundMs) / 60_000) * 60_000
  const rates: number[] = []
  let [rssMb, results] = [0, 0]
  for (let round = 0; round < rounds; round++) {
    let records = 0
    const before = await producer.transaction(async (transaction) => {
      for (const batch of batchesOf(workload, round, startMs)) {
        await transaction.sendAll(batch)
        records += batch.length
      }
      return cpuSeconds(pid)
    })
    const after = await settled(client, workload, pid, signal)
    rates.push(Math.round(records / (after.cpuS - before)))
    printHint(`Round ${round + 1} of ${rounds}: ${rates.at(-1)} records per CPU second`)
    results = Number(after.results)
    rssMb = Math.max(rssMb, await residentMb(pid))
  }
  return { rates, rssMb, results }
}

function* batchesOf(workload: Workload, round: number, startMs: number) {
  for (const topic of workload.tables) {
    const { intervalMs, keyAt, rowAt }: Table = tables[topic]
    const recordAt = (index: number) => {
      const ts = startMs + Math.floor(index * intervalMs)
      const value = JSON.stringify(Object.assign(rowAt(index), { ts }))
      return { topic, key: keyAt?.(index) ?? null, value, timestamp: BigInt(ts) }
    }
    const count = Math.round(workload.roundMs / intervalMs)
    for (let sent = 0; sent < count; sent += recordsPerSend) {
      const length = Math.min(recordsPerSend, count - sent)
      yield Array.from({ length }, (_, index) => recordAt(round * count + sent + index))
    }
  }
}

/** Returns the CPU time of the process when it last committed, and the end of its output. */
async function settled({ admin }: Client, workload: Workload, pid: number, signal: AbortSignal) {
  const output = await admin.describeTopic('results')
  let last = { position: -1n, results: 0n, cpuS: 0, at: 0 }
  for (;;) {
    await sleep(pollIntervalMs, undefined, { signal })
    const groups = await admin.groups.list()
    const lags = (await Promise.all(groups.map(({ groupId }) => admin.groups.lag(groupId)))).flat()
    const results = (await admin.offsets(output)).values().reduce((sum, { end }) => sum + end, 0n)
    const position = lags.reduce((sum, { committed = 0n }) => sum + committed, results)
    const cpuS = await cpuSeconds(pid)
    if (position !== last.position) last = { position, results, cpuS, at: performance.now() }
    // The marker of a transaction may remain.
    const hasRead =
      workload.tables.every((table) => lags.some(({ topic }) => topic === table)) &&
      lags.every(({ lag = 0n }) => lag <= 1n)
    if (hasRead && performance.now() - last.at > settleMs) return last
  }
}
