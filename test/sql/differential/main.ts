/** `npm run fuzz:sql`: exits with 1 if a query's result differs from DuckDB's. */
import { parseArgs } from 'node:util'
import { compareQueries, describeFailure, type Outcome, shrink } from './compare.ts'
import { startTime } from './data.ts'
import { compareOnServers } from './servers.ts'

const { values } = parseArgs({
  options: {
    queries: { type: 'string', default: '1000' },
    seed: { type: 'string', default: '1' },
    servers: { type: 'boolean', default: false },
    shrink: { type: 'boolean', default: false },
  },
})
const [count, firstSeed] = [Number(values.queries), Number(values.seed)]
const areCounts = [count, firstSeed].every((value) => Number.isSafeInteger(value) && value >= 0)
if (!areCounts || (values.servers && values.shrink)) {
  console.error('usage: npm run fuzz:sql -- [--queries 1000] [--seed 1] [--shrink | --servers]')
  process.exit(2)
}

/** Counts the queries with each label, and their outcomes. */
class Coverage {
  readonly #rows = new Map<string, Record<string, number>>()

  add(labels: Iterable<string>, { rows, reported, problem }: Outcome): void {
    const facts = {
      queries: true,
      empty: rows === 0,
      'with reports': reported > 0,
      failed: problem !== undefined,
    }
    for (const label of labels) {
      const row = this.#rows.get(label) ?? {}
      this.#rows.set(label, row)
      for (const [name, isTrue] of Object.entries(facts)) row[name] = (row[name] ?? 0) + +isTrue
    }
  }

  print(): void {
    console.table(Object.fromEntries([...this.#rows].sort(([a], [b]) => a.localeCompare(b))))
  }
}

async function printFailure(outcome: Outcome): Promise<void> {
  const shrinks = values.shrink && outcome.script === undefined
  const failed = shrinks ? await shrink(outcome) : outcome
  console.log(`FAILED ${describeFailure(failed)}`)
  for (const event of shrinks ? failed.workload.events : []) {
    const { phase, source, key, time, anomaly = '' } = event
    const row = JSON.stringify([key, event.values])
    console.log(`phase ${phase}: ${source.name} at ${time - startTime} ${row} ${anomaly}`)
  }
  console.log()
}

const [features, conditions] = [new Coverage(), new Coverage()]
let failures = 0
for await (const outcome of (values.servers ? compareOnServers : compareQueries)(
  firstSeed,
  count,
)) {
  if (outcome.problem !== undefined) await printFailure(outcome)
  failures += Number(outcome.problem !== undefined)
  features.add(outcome.query.features, outcome)
  conditions.add(['all', ...outcome.conditions], outcome)
}
features.print()
conditions.print()
console.log(`${count - failures} passed, ${failures} failed`)
process.exitCode = failures === 0 ? 0 : 1
