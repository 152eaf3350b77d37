/** What the baseline commit left in the cluster, and how a test runs to the end from there. */
import { readFileSync, writeFileSync } from 'node:fs'
import { deserialize, serialize } from 'node:v8'
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib'
import type * as Sql from '@naru/sql'
import type * as Streams from '@naru/streams'
import type {
  ClusterState,
  SimulationOptions,
  TaskSimulator,
} from '../../../packages/sdk/streams/src/testing/task-simulator.ts'
import { applications, dayMs, partitions, startTime } from './scenarios.ts'

export interface Recording extends ClusterState {
  readonly title: string
  /** The JSON of each command. A Streams application has none. */
  readonly commands: readonly string[]
  /** The kind and window size of each changelog's store, which the manifest checks. */
  readonly stores: Readonly<Record<string, string>>
  /** The result of the baseline without an interruption. */
  readonly expected: readonly string[]
}

/** The packages of one version. */
export interface Version {
  readonly sql: typeof Sql
  readonly streams: typeof Streams
  readonly TaskSimulator: typeof TaskSimulator
}

/** The baseline commit has state version 3, and commit 3ba5e85d3 has version 4. */
export type Release = 'baseline' | 'version-4'

const pathOf = (release: Release) => new URL(`${release}.v8.br`, import.meta.url)

export const readRecordings = (release: Release): Recording[] =>
  deserialize(brotliDecompressSync(readFileSync(pathOf(release))))

export const writeRecordings = (release: Release, recordings: readonly Recording[]) =>
  writeFileSync(pathOf(release), brotliCompressSync(serialize(recordings)))

/** Starts the queries of `commands`, or else the application. */
export function simulate(
  { sql, streams, TaskSimulator }: Version,
  { title, commands }: Pick<Recording, 'title' | 'commands'>,
  options: Pick<SimulationOptions, 'seed' | 'idleWatermarkLagMs'>,
) {
  const fail = (problem: object) => {
    throw new Error(`${title}: ${Object.values(problem).join(' ')}`)
  }
  const catalog = commands.reduce(
    (before, command) => sql.applyCommand(before, JSON.parse(command)),
    sql.emptyCatalog,
  )
  const now = startTime + 60_000
  // A lookup that precedes the first version of its row logs a warning. A miss logs a hint.
  const log = (entry: { stage: string; message: string }) =>
    entry.stage === 'warning' || entry.message.includes('has no match for the key') || fail(entry)
  const runtime = { functions: sql.builtInFunctions, now: () => now, log }
  const topologies = [...catalog.queries.values()].map(
    (query) => sql.compilePersistentQuery(query, runtime).topology,
  )
  if (title in applications) {
    const builder = new streams.StreamsBuilder()
    applications[title]!(builder)
    topologies.push(builder.build())
  }
  const simulator = new TaskSimulator(topologies, {
    partitions,
    onLateRecord: fail,
    idleWatermarkLagMs: dayMs / 2,
    initialWallClockTime: now,
    ...options,
  })
  const stores = topologies
    .flatMap((topology, index) => topology.plan(`test${index || ''}`).subtopologies)
    .flatMap(({ stores }) => stores)
    .map((store) => [store.topic, `${store.kind} ${store.windowSizeMs}`])
  const { kind, topic = 'R' } = [...catalog.queries.values()].at(-1)?.sink ?? {}
  const isTable = kind === 'TABLE'
  const isUpdated = isTable && !commands.at(-1)!.includes('EMIT FINAL')

  /** Closes the last windows, and returns the rows of the last sink. */
  async function finish(): Promise<string[]> {
    await simulator.run()
    for (const _ of topologies) await simulator.advanceWallClockTime(dayMs)
    const rows = simulator.records(topic).map(({ partition, key, value, timestamp }) => {
      const id = `${partition} ${key?.toString('hex')}`
      return [id, value && `${id} ${value}${isTable ? '' : ` ${timestamp}`}`] as const
    })
    return [...(isUpdated ? new Map(rows) : rows)].flatMap(([, row]) => row ?? []).sort()
  }
  return { simulator, stores: Object.fromEntries(stores), finish }
}
