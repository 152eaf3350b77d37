import { printRows, type View } from '@naru/cli-kit'
import { examples, integer, resultCommand } from '@naru/cli-kit/program'
import { benchFormats, durationOption, nameList, partitionsOption } from '../bench-commands.ts'
import { type Summary, summarize } from '../compare/statistics.ts'
import { startBullmq } from '../queues/bullmq.ts'
import { measureHandlers, measureIdle, measureSends } from '../queues/loads.ts'
import { startNaru } from '../queues/naru.ts'
import type { BenchQueue, QueueSystem } from '../queues/queue-system.ts'

const loads = ['5ms', '50ms', 'sends', 'idle'] as const
type Load = (typeof loads)[number]

interface Row extends Summary {
  readonly load: Load
  readonly system: string
  /** Naru's rate divided by this one. */
  readonly ratio: number | null
}

const rates = {
  '5ms': (queue: BenchQueue, durationMs: number) => measureHandlers(queue, 5, durationMs),
  '50ms': (queue: BenchQueue, durationMs: number) => measureHandlers(queue, 50, durationMs),
  sends: measureSends,
}

const rounded = (value: number, digits = 1) => Number(value.toFixed(digits))

const view: View<Row> = {
  kind: 'BullmqComparison',
  name: ({ load, system }) => `${load}/${system}`,
  fields: [
    { name: 'load', type: 'string', value: ({ load }) => load },
    { name: 'system', type: 'string', value: ({ system }) => system },
    { name: 'median', type: 'double', value: ({ median }) => rounded(median) },
    { name: 'min', type: 'double', value: ({ min }) => rounded(min) },
    { name: 'max', type: 'double', value: ({ max }) => rounded(max) },
    {
      name: 'unit',
      type: 'string',
      value: ({ load }) => (load === 'idle' ? '% of a core' : 'jobs/s'),
    },
    { name: 'naruRatio', type: 'double', value: ({ ratio }) => ratio && rounded(ratio, 2) },
  ],
}

export const command = resultCommand('bullmq', view, benchFormats)
  .description('compare queues on a temporary cluster with BullMQ on redis-server')
  .argument('<directory>', 'project in which bullmq and ioredis are installed')
  .option('--loads <names>', `loads to run, of ${loads.join(', ')}`, nameList('--loads', loads))
  .addOption(partitionsOption(6))
  .addOption(durationOption('--duration <time>', 'duration of each round', '3s'))
  .option('--rounds <n>', 'rounds after the one of warm-up', integer('--rounds', 1, 1000), 3)
  .addHelpText('after', examples('npm run bench -- bullmq ../bullmq --loads sends'))

command.action(async (directory, options) => {
  await using stack = new AsyncDisposableStack()
  const always = await startBullmq(stack, directory, 'always')
  const everysec = await startBullmq(stack, directory, 'everysec')
  const systems = [await startNaru(stack, options.partitions), always, everysec]
  const rows: Row[] = []
  for (const load of loads.filter((name) => options.loads?.includes(name) ?? true)) {
    const summaries = (await sample(systems, load, options)).map(summarize) as Summary[]
    const naru = summaries[0] as Summary
    for (const [index, { name }] of systems.entries()) {
      const summary = summaries[index] as Summary
      const ratio = summary === naru || load === 'idle' ? null : naru.median / summary.median
      rows.push({ ...summary, load, system: name, ratio })
    }
  }
  await printRows(view, rows, options)
})

/** Returns the samples of each system. The systems take turns, except when they are idle. */
async function sample(
  systems: readonly QueueSystem[],
  load: Load,
  { rounds, duration }: Record<'rounds' | 'duration', number>,
): Promise<number[][]> {
  // CPU time advances in ticks of 10 ms, so one long sample is better than several short ones.
  if (load === 'idle')
    return Promise.all(
      systems.map(async (system) => [await measureIdle(system, rounds * duration)]),
    )
  const queues = await Promise.all(systems.map((system) => system.createQueue(load)))
  const runs = queues.map((queue) => ({ queue, samples: [] as number[] }))
  for (let round = 0; round <= rounds; round++)
    for (const { queue, samples } of runs) samples.push(await rates[load](queue, duration))
  return runs.map(({ samples }) => samples.slice(1))
}
