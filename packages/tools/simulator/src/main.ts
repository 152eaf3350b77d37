/** `npm run simulate`: simulates one component with consecutive seeds until an invariant fails. */
import { parseArgs } from 'node:util'
import { components, type Simulation } from './components.ts'

interface Options {
  readonly component: string
  readonly simulation: Simulation
  readonly seed: number
  readonly seeds: number
  readonly seconds: number
}

const usage = `npm run simulate -- --component ${[...components.keys()].join('|')} [--seed 1] [--seeds 500] [--seconds 60]`

function readOptions(): Options {
  const { values } = parseArgs({
    options: {
      component: { type: 'string' },
      seed: { type: 'string', default: '1' },
      seeds: { type: 'string', default: '500' },
      seconds: { type: 'string', default: 'Infinity' },
    },
  })
  const simulation = components.get(values.component ?? '')
  if (simulation === undefined) throw new Error(`unknown component ${values.component ?? '(none)'}`)
  const seed = Number(values.seed)
  const seeds = Number(values.seeds)
  const seconds = Number(values.seconds)
  if (!Number.isSafeInteger(seed) || seed < 0)
    throw new Error(`--seed must be an integer >= 0, got ${values.seed}`)
  if (!Number.isSafeInteger(seeds) || seeds < 1)
    throw new Error(`--seeds must be an integer >= 1, got ${values.seeds}`)
  if (!(seconds > 0)) throw new Error(`--seconds must be > 0, got ${values.seconds}`)
  return { component: values.component as string, simulation, seed, seeds, seconds }
}

/** Rejects on an uncaught exception or unhandled rejection. */
function rejectOnUncaughtError(): Promise<never> {
  return new Promise((_, reject) => {
    process.on('uncaughtException', reject)
    process.on('unhandledRejection', reject)
  })
}

async function simulate({
  component,
  simulation,
  seed: first,
  seeds,
  seconds,
}: Options): Promise<void> {
  const timeLimit = seconds === Infinity ? '' : `, at most ${seconds} s`
  print(`component ${component}, seeds ${first} to ${first + seeds - 1}${timeLimit}`)
  const startedMs = performance.now()
  const elapsed = () => (performance.now() - startedMs) / 1_000
  const uncaughtError = rejectOnUncaughtError()
  let seed = first
  let virtualMs = 0
  const coverage = new Map<string, number>()
  for (; seed < first + seeds && elapsed() < seconds; seed++) {
    try {
      const summary = await Promise.race([simulation(seed), uncaughtError])
      virtualMs += summary?.virtualMs ?? 0
      for (const name of summary?.coverage ?? []) coverage.set(name, (coverage.get(name) ?? 0) + 1)
      if (seeds === 1 && summary !== undefined) print(`trace ${summary.trace}`)
    } catch (error) {
      print(`violation in seed ${seed}: ${error instanceof Error ? error.message : error}`)
      if (error instanceof Error) print(error.stack ?? '')
      process.exit(1)
    }
  }
  for (const name of [...coverage.keys()].sort())
    print(`${String(coverage.get(name)).padStart(7)}  ${name}`)
  const runs = seed - first
  const rate = `${(runs / elapsed()).toFixed(1)} runs/s`
  print(
    `${runs} runs in ${elapsed().toFixed(1)} s, ${rate}${formatSpeedup(virtualMs)}: no violation`,
  )
}

/** Formats the virtual time and its ratio to CPU time. */
function formatSpeedup(virtualMs: number): string {
  if (virtualMs === 0) return ''
  const { user, system } = process.cpuUsage()
  const ratio = virtualMs / ((user + system) / 1_000)
  return `, ${(virtualMs / 3_600_000).toFixed(2)} virtual hours, ${ratio.toFixed(0)} times real time per core`
}

function print(line: string): void {
  process.stdout.write(`${line}\n`)
}

let options: Options | undefined
try {
  options = readOptions()
} catch (error) {
  process.stderr.write(`simulate: ${(error as Error).message}\nusage: ${usage}\n`)
  process.exitCode = 2
}
if (options !== undefined) await simulate(options)
