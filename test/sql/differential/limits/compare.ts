/** At its default settings, a chain must end with DuckDB's rows, or stop where DuckDB fails too. */
import { SeededRandom } from '@naru/fakes'
import { ProcessingError } from '@naru/streams'
import { TaskSimulator } from '../../../../packages/sdk/streams/src/testing/task-simulator.ts'
import { simulatedUpstreamOf } from '../../simulated-upstream.ts'
import type { BatchEngine } from '../batch-engine.ts'
import { startTime } from '../data.ts'
import { differenceOf } from '../difference.ts'
import { Disk } from '../disk.ts'
import { planScript } from '../planning.ts'
import { latestOf } from '../streaming-engine.ts'
import { type Chain, generateChain, type Link } from './chains.ts'
import { batchTextOf, canonical, jsonOf } from './types.ts'

export interface ChainOutcome {
  /** The statements and the records. */
  readonly script: string
  readonly conditions: readonly string[]
  readonly problem: string | undefined
}

type Rows = (string | null)[][]

export async function compareAtLimits(batch: BatchEngine, seed: number): Promise<ChainOutcome> {
  const random = new SeededRandom(seed ^ 0x11317)
  const chain = generateChain(random)
  const { links } = chain
  const { key, values } = links.at(-1)!
  const columns = [...key, ...values]
  const canonicalRows = (rows: Rows) =>
    rows.map((row) => row.map((text, at) => canonical(columns[at]!.type, text)))
  const expected = await batch.runScript([
    ...links.map(({ statement }) => statement.batch),
    `SELECT ${columns.map(({ name, type }) => batchTextOf(type, name))} FROM RESULT`,
  ])
  await using disk = random.chance(0.15) ? new Disk(random.split()) : undefined
  const actual = await run(chain, random, disk).catch((error: Error) => error)
  const problem = () => {
    if (actual instanceof Error)
      return actual instanceof ProcessingError && expected instanceof Error
        ? undefined
        : `${actual}`
    if (expected instanceof Error) return `no query has stopped, but DuckDB fails: ${expected}`
    return differenceOf(canonicalRows(expected as Rows), canonicalRows(actual))
  }
  const conditions = [
    expected instanceof Error ? 'stop' : 'result',
    ...links.flatMap(({ features }) => features),
    ...(disk?.conditions ?? []),
  ]
  return {
    script: [scriptOf(chain), ...recordsOf(chain)].join('\n'),
    conditions: [...new Set(conditions)].map((condition) => `limits: ${condition}`),
    problem: problem(),
  }
}

const scriptOf = ({ links }: Chain) => links.map(({ statement }) => `${statement.naru};`).join('\n')

function recordsOf({ links, rows }: Chain): string[] {
  const { values } = links[0]!
  return rows.map(
    (row) => `{${values.map(({ name, type }, at) => `"${name}":${jsonOf(type, row[at]!)}`)}}`,
  )
}

async function run(chain: Chain, random: SeededRandom, disk: Disk | undefined): Promise<Rows> {
  const partitions = random.pick([1, 1, 2, 3])
  const planned = await planScript(scriptOf(chain), [['SOURCE', partitions]])
  const { catalog, compiled, counts } = planned
  using simulator = new TaskSimulator(
    compiled.map(({ topology }) => topology),
    {
      seed: random.uint32(),
      partitions: (topic) => counts.get(topic) ?? 1,
      onError: compiled[0]!.onError,
      caching: random.chance(0.5),
      initialWallClockTime: startTime,
      upstreamOf: simulatedUpstreamOf(catalog),
      bytesOf: disk?.bytesOf,
    },
  )
  const records = recordsOf(chain).map((text, index) => ({
    topic: 'SOURCE',
    key: null,
    value: Buffer.from(text),
    timestamp: startTime - 100 + index,
  }))
  // After a restart, the second half meets the state as it was stored.
  simulator.produce(records.splice(0, records.length >> 1))
  await simulator.run()
  await disk?.damage()
  simulator.reconfigure({})
  simulator.produce(records)
  await simulator.run()
  const result = chain.links.at(-1)!
  const written = simulator.records(planned.sink.topic)
  return (result.isTable ? latestOf(written).filter(({ value }) => value !== null) : written).map(
    ({ key, value }) => rowOf(result, key, value),
  )
}

function rowOf({ key, values }: Link, keyData: Buffer | null, valueData: Buffer | null): Rows[0] {
  const parse = (data: Buffer | null) =>
    JSON.parse(String(data), (_, value, context?: { source?: string }) =>
      typeof value === 'number' || typeof value === 'boolean' ? context?.source : value,
    )
  const keyFields = key.length === 1 ? { [key[0]!.name]: parse(keyData) } : parse(keyData)
  const fields = { ...keyFields, ...parse(valueData) }
  return [...key, ...values].map(({ name }) => fields[name] ?? null)
}
