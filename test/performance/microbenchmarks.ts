/**
 * Hot-path microbenchmarks: nanoseconds and allocated bytes per batch of 16 records of 1 KB. With a
 * commit, runs alternate between that commit and the working tree, each in its own process, so a
 * regression shows as a ratio that is independent of the machine and its load.
 * Usage: node --expose-gc test/performance/microbenchmarks.ts [--against COMMIT]
 */
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { table, type View } from '@naru/cli-kit'
import { root } from '../support/sources.ts'
import { logBenchmarks } from './microbenchmarks/log.ts'
import { type Cost, costOf } from './microbenchmarks/microbenchmark.ts'
import { produceBenchmarks } from './microbenchmarks/produce.ts'
import { raftBenchmarks } from './microbenchmarks/raft.ts'
import { replicationBenchmarks } from './microbenchmarks/replication.ts'

type Costs = Readonly<Record<string, Cost>>

const rounds = 3
const benchmarkDirectory = 'test/performance'

const { values } = parseArgs({
  options: { against: { type: 'string' }, json: { type: 'boolean' } },
})
if (values.json === true) process.stdout.write(JSON.stringify(await measure()))
else if (values.against === undefined) print(await measure())
else compare(values.against)

async function measure(): Promise<Costs> {
  const directory = mkdtempSync(join(tmpdir(), 'naru-cores-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
  await using log = await logBenchmarks(directory)
  const benchmarks = [
    ...produceBenchmarks(),
    ...log.benchmarks,
    ...replicationBenchmarks(),
    ...raftBenchmarks(),
  ]
  const costs: Record<string, Cost> = {}
  for (const benchmark of benchmarks) costs[benchmark.name] = await costOf(benchmark)
  return costs
}

function compare(commit: string): void {
  const directory = mkdtempSync(join(tmpdir(), 'naru-commit-'))
  try {
    checkOut(commit, directory)
    const current: Costs[] = []
    const baseline: Costs[] = []
    for (let round = 0; round < rounds; round++) {
      baseline.push(measureIn(directory))
      current.push(measureIn(root))
    }
    print(minimumOf(current), minimumOf(baseline))
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

/** Checks out a commit, overlaid with the current benchmarks and installed dependencies. */
function checkOut(commit: string, directory: string): void {
  const archive = join(directory, 'commit.tar')
  run('git', ['-C', root, 'archive', '--output', archive, commit])
  run('tar', ['-xf', archive, '-C', directory])
  rmSync(join(directory, benchmarkDirectory), { recursive: true, force: true })
  cpSync(join(root, benchmarkDirectory), join(directory, benchmarkDirectory), { recursive: true })
  const modules = join(directory, 'node_modules')
  mkdirSync(modules)
  for (const name of readdirSync(join(root, 'node_modules'))) {
    // Copy the relative workspace symlinks, so that they resolve inside the checkout.
    const from = join(root, 'node_modules', name)
    if (name === '@naru')
      cpSync(from, join(modules, name), { recursive: true, verbatimSymlinks: true })
    else symlinkSync(from, join(modules, name))
  }
}

function measureIn(directory: string): Costs {
  return JSON.parse(
    run(process.execPath, [
      '--expose-gc',
      join(directory, benchmarkDirectory, 'microbenchmarks.ts'),
      '--json',
    ]),
  )
}

/** Returns the program's stdout. Its stderr is inherited. */
function run(program: string, args: readonly string[]): string {
  const { status, stdout } = spawnSync(program, args, {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  if (status === 0) return stdout
  throw new Error(`${program} ${args.join(' ')} exited with ${status}`)
}

function minimumOf(all: readonly Costs[]): Costs {
  const names = Object.keys(all[0] ?? {})
  const minimum = (name: string, metric: keyof Cost) =>
    Math.min(...all.map((costs) => (costs[name] as Cost)[metric]))
  return Object.fromEntries(
    names.map((name) => [name, { ns: minimum(name, 'ns'), bytes: minimum(name, 'bytes') }]),
  )
}

interface Row extends Cost {
  readonly core: string
  readonly before: Cost | undefined
}

function print(costs: Costs, before: Costs = {}): void {
  const rows = Object.entries(costs).map(([benchmark, cost]) => ({
    core: benchmark,
    ...cost,
    before: before[benchmark],
  }))
  process.stdout.write(table(view(before), rows, 'table'))
}

function view(before: Costs): View<Row> {
  const ratio = (row: Row, metric: keyof Cost) => {
    const baseline = row.before?.[metric] ?? 0
    return baseline === 0 ? undefined : `${(row[metric] / baseline).toFixed(2)}x`
  }
  const ratios = [
    { name: 'nsRatio', type: 'double', value: (row: Row) => ratio(row, 'ns') },
    { name: 'bytesRatio', type: 'double', value: (row: Row) => ratio(row, 'bytes') },
  ]
  return {
    kind: 'CoreCosts',
    name: ({ core: benchmark }) => benchmark,
    fields: [
      { name: 'benchmark', type: 'string', value: ({ core: benchmark }) => benchmark },
      { name: 'ns', type: 'int32', value: ({ ns }) => ns },
      { name: 'bytes', type: 'int32', value: ({ bytes }) => bytes },
      ...(Object.keys(before).length === 0 ? [] : ratios),
    ],
  }
}
