import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { Failure, printRows, quantile, type View } from '@naru/cli-kit'
import { examples, integer, type OptionsOf, resultCommand } from '@naru/cli-kit/program'
import { benchFormats, durationOption } from '../bench-commands.ts'
import { executable } from '../executable.ts'

interface Measurement {
  readonly setup: string
  readonly processes: number
  readonly readyMs: number
  readonly rssMb: number
  readonly pssMb: number
}

const setups = { brokers: ['--no-console'], all: ['--with=all'] }

const view: View<Measurement & { readonly readyRatio: number }> = {
  kind: 'PlatformBenchmark',
  name: ({ setup }) => setup,
  fields: [
    { name: 'setup', type: 'string', value: ({ setup }) => setup },
    { name: 'processes', type: 'int32', value: ({ processes }) => processes },
    { name: 'readyMs', type: 'int32', value: ({ readyMs }) => Math.round(readyMs) },
    { name: 'readyRatio', type: 'double', value: ({ readyRatio }) => +readyRatio.toFixed(2) },
    { name: 'rssMb', type: 'int32', value: ({ rssMb }) => Math.round(rssMb) },
    { name: 'pssMb', type: 'int32', value: ({ pssMb }) => Math.round(pssMb) },
  ],
}

export const command = resultCommand('platform', view, benchFormats)
  .description('measure the start time and idle memory of naru dev, with and without --with all')
  .option('--port <n>', 'Kafka port of broker 1', integer('--port', 2048, 65_000), 29_092)
  .option('--rounds <n>', 'rounds; medians are reported', integer('--rounds', 1, 1000), 3)
  .addOption(durationOption('--idle <time>', 'time before the memory is measured', '15s'))
  .addHelpText('after', examples('npm run bench -- platform'))

type PlatformOptions = OptionsOf<typeof command>

/** Starts `naru dev` in an empty directory, alternately with and without the services. */
command.action(async (options) => {
  // Installs the optional packages and fills the compile cache.
  await measure('all', { ...options, idle: 0 })
  const runs: Measurement[] = []
  for (let round = 0; round < options.rounds; round++) {
    runs.push(await measure('brokers', options), await measure('all', options))
  }
  const median = (setup: string, field: Exclude<keyof Measurement, 'setup'>) => {
    const values = runs.filter((entry) => entry.setup === setup).map((entry) => entry[field])
    return quantile(values, 0.5) ?? 0
  }
  const rows = Object.keys(setups).map((setup) => ({
    setup,
    processes: median(setup, 'processes'),
    readyMs: median(setup, 'readyMs'),
    readyRatio: median(setup, 'readyMs') / median('brokers', 'readyMs'),
    rssMb: median(setup, 'rssMb'),
    pssMb: median(setup, 'pssMb'),
  }))
  await printRows(view, rows, options)
})

async function measure(
  setup: keyof typeof setups,
  { port, idle }: PlatformOptions,
): Promise<Measurement> {
  await using stack = new AsyncDisposableStack()
  const { path } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'naru-bench-')))
  const args = ['dev', '--json', `--directory=${path}`, `--port=${port}`, ...setups[setup]]
  const startedAt = performance.now()
  const launcher = spawn(process.execPath, [executable, ...args], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const exited = once(launcher, 'exit')
  stack.defer(async () => {
    launcher.kill()
    await exited
  })
  const ready = new Promise<number>((resolve) => {
    createInterface(launcher.stdout).on('line', (line) => {
      if (JSON.parse(line).event === 'cluster-ready') resolve(performance.now() - startedAt)
    })
  })
  const readyMs = await Promise.race([ready, exited.then(() => undefined)])
  if (readyMs === undefined) throw new Failure('SERVICE_EXITED', 'naru dev exited during startup')
  await sleep(idle)
  const children = readFileSync(`/proc/${launcher.pid}/task/${launcher.pid}/children`, 'utf8')
  const pids = [`${launcher.pid}`, ...children.trim().split(' ')]
  const total = (field: 'Rss' | 'Pss') => pids.reduce((sum, pid) => sum + memoryMb(pid, field), 0)
  return { setup, processes: pids.length, readyMs, rssMb: total('Rss'), pssMb: total('Pss') }
}

/** RSS counts shared pages, such as Node's code, once per process. PSS divides them. */
function memoryMb(pid: string, field: 'Rss' | 'Pss'): number {
  const rollup = readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8')
  return Number(new RegExp(`^${field}: +(\\d+)`, 'm').exec(rollup)?.[1]) / 1024
}
