/** Compares the lookups of a service with a bare Fastify route that returns a constant. */

import { fileURLToPath } from 'node:url'
import { printRows, quantile, type View } from '@naru/cli-kit'
import { integer, type OptionsOf, resultCommand } from '@naru/cli-kit/program'
import { benchFormats, durationOption } from './bench-commands.ts'
import { type Lookups, repeatLookup } from './lookup-load.ts'
import { cpuSeconds } from './process-usage.ts'
import { startServer } from './server-process.ts'

type Server = Awaited<ReturnType<typeof startServer>>

export function lookupCommand(name: string) {
  return resultCommand(name, view, benchFormats)
    .option('--connections <n>', 'concurrent requests', integer('--connections', 1, 900), 32)
    .option('--rounds <n>', 'measurements of each server', integer('--rounds', 1, 100), 5)
    .addOption(durationOption('--duration <time>', 'length of one measurement', '3s'))
}

type LookupOptions = OptionsOf<typeof lookupCommand>

interface Row {
  readonly server: string
  readonly lookupsPerSecond: number
  /** Relative to the bare route. */
  readonly ratio: number
  readonly cpuMicros: number
  readonly idleMb: number
}

const view: View<Row> = {
  kind: 'LookupReport',
  name: ({ server }) => server,
  fields: [
    { name: 'server', type: 'string', value: (row) => row.server },
    { name: 'lookupsPerSecond', type: 'int32', value: (row) => Math.round(row.lookupsPerSecond) },
    { name: 'ratio', type: 'double', value: (row) => Number(row.ratio.toFixed(2)) },
    { name: 'cpuMicros', type: 'double', value: (row) => Number(row.cpuMicros.toFixed(1)) },
    { name: 'idleMb', type: 'int32', value: (row) => row.idleMb },
  ],
}

/** A count instead of a time, because the JIT compiler goes by the number of calls. */
const warmUpLookups = 50_000

/** Reports the medians of interleaved rounds. The bare route responds with `body`. */
export async function compareLookups(
  subject: Server,
  lookups: Lookups,
  body: string,
  options: LookupOptions,
): Promise<void> {
  await using bare = await startServer(
    'fastify',
    fileURLToPath(new URL('./bare-route/main.ts', import.meta.url)),
    [body],
  )
  const load = (url: string) => repeatLookup(new URL(url), lookups, options)
  for (const { url } of [bare, subject]) {
    for (let count = 0; count < warmUpLookups; ) count += await load(url)
  }
  const sampled = (server: Server) => ({
    ...server,
    rates: [] as number[],
    costs: [] as number[],
  })
  const servers = [sampled(bare), sampled(subject)] as const
  for (let round = 0; round < options.rounds; round++) {
    for (const { url, pid, rates, costs } of servers) {
      const cpuBefore = await cpuSeconds(pid)
      const count = await load(url)
      rates.push((count / options.duration) * 1000)
      costs.push((((await cpuSeconds(pid)) - cpuBefore) / count) * 1e6)
    }
  }
  const median = (samples: readonly number[]) => quantile(samples, 0.5) ?? 0
  const rows = servers.map(({ server, rates, costs, idleMb }) => ({
    server,
    lookupsPerSecond: median(rates),
    ratio: median(rates) / median(servers[0].rates),
    cpuMicros: median(costs),
    idleMb,
  }))
  await printRows(view, rows, options)
}
