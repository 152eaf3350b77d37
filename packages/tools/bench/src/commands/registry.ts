import { launchTemporaryCluster } from '@naru/cli/temporary-cluster'
import { entryPoint, type Format, printRows, quantile, type View } from '@naru/cli/toolkit'
import { serviceFlags } from '@naru/platform/v8-flags'
import { repeatLookup } from '../lookup-load.ts'
import { cpuSeconds } from '../process-usage.ts'
import { startServer } from '../server-process.ts'

interface RegistryOptions {
  readonly connections: number
  readonly duration: number
  readonly rounds: number
  readonly format: Format
}

interface Row {
  readonly server: string
  readonly lookupsPerSecond: number
  /** Relative to the bare route. */
  readonly ratio: number
  readonly cpuMicros: number
  readonly idleMb: number
}

export const view: View<Row> = {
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

const fields = Array.from({ length: 10 }, (_, index) => ({ name: `field${index}`, type: 'string' }))
const schema = JSON.stringify({ type: 'record', name: 'Order', fields })
const body = JSON.stringify({ schema })

/** Reports the medians of interleaved rounds. */
export async function run(options: RegistryOptions): Promise<void> {
  await using cluster = await launchTemporaryCluster({ brokers: 1 })
  await using bare = await startServer(
    'fastify',
    new URL('../bare-route/main.ts', import.meta.url),
    [schema],
  )
  await using registry = await startServer(
    'registry',
    entryPoint,
    ['registry', 'start', '--port=0', `--bootstrap=${cluster.bootstrap}`],
    serviceFlags,
  )
  await fetch(`${registry.url}/subjects/orders/versions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body,
  })
  const load = (url: string) => repeatLookup(new URL('/schemas/ids/1', url), body, options)
  for (const { url } of [bare, registry]) {
    for (let lookups = 0; lookups < warmUpLookups; ) lookups += await load(url)
  }
  const sampled = (server: typeof bare) => ({
    ...server,
    rates: [] as number[],
    costs: [] as number[],
  })
  const servers = [sampled(bare), sampled(registry)] as const
  for (let round = 0; round < options.rounds; round++) {
    for (const { url, pid, rates, costs } of servers) {
      const cpuBefore = await cpuSeconds(pid)
      const lookups = await load(url)
      rates.push((lookups / options.duration) * 1000)
      costs.push((((await cpuSeconds(pid)) - cpuBefore) / lookups) * 1e6)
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
