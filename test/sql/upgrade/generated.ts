/** Stops a generated query of an earlier release in the middle of its input, and continues it. */
import { SeededRandom } from '@naru/fakes'
import type {
  SimulatedInput,
  TaskSimulator,
} from '../../../packages/sdk/streams/src/testing/task-simulator.ts'
import type { BatchEngine } from '../differential/batch-engine.ts'
import { generateCase } from '../differential/compare.ts'
import { dayMs, type Source, spanMs, startTime, type Workload } from '../differential/data.ts'
import { differenceOf } from '../differential/difference.ts'
import { Placement } from '../differential/placement.ts'
import type { Query } from '../differential/queries.ts'
import { declaredVersions, register } from '../differential/schemas.ts'
import { recordOf, rowsOf, scriptOf } from '../differential/streaming-engine.ts'
import { simulatedUpstreamOf } from '../simulated-upstream.ts'
import { backlogOf, type Recorder } from './recorder.ts'
import {
  catalogOf,
  current,
  keptStateInPlace,
  layoutOf,
  openRegistry,
  type Recording,
  type Release,
  type Version,
} from './recording.ts'

/** The partition counts that the inputs grow to, and the records that they then get. */
interface Phase {
  readonly counts: readonly (readonly [string, number])[]
  readonly records: readonly SimulatedInput[]
}

interface Run extends Pick<Recording, 'commands' | 'schemas'> {
  readonly seed: number
  readonly query: Pick<Query, 'columns' | 'isAppendOnly' | 'waitsForWindows'>
  readonly counts: ReadonlyMap<string, number>
  readonly now: number
  readonly phaseMs: number
  /** The input that is still to come. */
  readonly phases: readonly Phase[]
}

/** Needs no generator, so that it outlives their changes. */
export interface GeneratedRecording extends Recording, Run {
  /** DuckDB's result for all of the input. */
  readonly expected: unknown[][]
  readonly features: readonly string[]
}

/** Why a case does not count. */
export type Exclusion = 'refused' | 'wrong without an upgrade' | 'never in the middle'

async function start(version: Version, run: Run) {
  const { sql, TaskSimulator } = version
  const { client: registry, schemas } = await openRegistry(version, run.schemas)
  const queries = [...catalogOf(version, run.commands).queries.values()]
  const problems: string[] = []
  const log = ({ stage, message }: { stage: string; message: string }) => {
    if (stage !== 'warning' && stage !== 'hint') problems.push(message)
  }
  const runtime = { functions: sql.builtInFunctions, registry, now: () => startTime, log }
  const compiled = queries.map((query) => sql.compilePersistentQuery(query, runtime))
  const topologies = compiled.map(({ topology }) => topology)
  const random = new SeededRandom(run.seed)
  const simulator = new TaskSimulator(topologies, {
    seed: run.seed,
    partitions: (topic) => run.counts.get(topic) ?? 1,
    killRate: random.pick([0, 0.02]),
    onError: compiled[0]!.onError,
    caching: random.chance(0.5),
    initialWallClockTime: run.now,
    upstreamOf: simulatedUpstreamOf(catalogOf(current, run.commands)),
  })

  /** Feeds the remaining phases, and returns how the result differs from `expected`, if it does. */
  async function finish(expected: unknown[][], onPhase = (_index: number) => {}) {
    for (const [index, { counts, records }] of run.phases.entries()) {
      for (const [topic, count] of counts) simulator.addPartitions(topic, count)
      simulator.produce(records)
      onPhase(index)
      await simulator.advanceWallClockTime(run.phaseMs, true)
    }
    if (run.query.waitsForWindows) await closeWindows(simulator, queries.length)
    const sink = queries.at(-1)!.sink!
    const rows = rowsOf(simulator.records(sink.topic), sink, run.query as Query)
    return problems[0] ?? differenceOf(expected, rows)
  }
  return { simulator, layout: layoutOf(topologies), schemas, finish }
}

async function closeWindows(simulator: TaskSimulator, queryCount: number): Promise<void> {
  // A task that has restarted waits for the whole lag again before it follows the clock.
  simulator.reconfigure({ idleWatermarkLagMs: spanMs, killRate: 0 } as object)
  await simulator.run()
  // The results of one query end the idleness of the next.
  for (let day = 0; day <= queryCount; day++) await simulator.advanceWallClockTime(dayMs)
}

/** Returns the layout of the current release, and how its result differs, if it does. */
export async function continueGenerated(recording: GeneratedRecording, release: Release) {
  const run = await start(current, recording)
  using simulator = run.simulator
  simulator.load(recording, keptStateInPlace(release))
  await simulator.run(true)
  return { layout: run.layout, problem: await run.finish(recording.expected) }
}

function phasesOf(seed: number, sources: readonly Source[], workload: Workload, release: Release) {
  // Version 4 required one partitioner and one partition count of joined topics.
  const common: Source = { name: '', isTable: true, isSnapshot: true, order: 'key' }
  const isUniform = keptStateInPlace(release)
  const placement = new Placement(seed, isUniform ? [common] : sources, workload)
  const countOf = (source: Source, phase: number) =>
    isUniform
      ? workload.partitions + phase * (source.growth ?? 0)
      : placement.countOf(source, phase)
  const random = new SeededRandom(~seed)
  const phases = Array.from(
    { length: workload.phases },
    (_, phase): Phase => ({
      counts: sources.flatMap((it) => (phase && it.growth ? [[it.name, countOf(it, phase)]] : [])),
      records: workload.events.flatMap((event, index) => {
        if (event.phase !== phase) return []
        const { source } = event
        const record = recordOf(random, event, index)
        const count = countOf(source, phase)
        const partition = placement.partitionOf(isUniform ? common : source, record.key, count)
        return { ...record, partition }
      }),
    }),
  )
  return { phases, counts: new Map(sources.map((it) => [it.name, countOf(it, 0)])) }
}

/**
 * Runs the case of `seed` to its end on the recorder's release, and keeps a commit on the way.
 * @param isRegrouped Whether that commit must leave records in a regrouped topic of 3ba5e85d3.
 */
export async function recordGenerated(
  recorder: Recorder,
  batch: BatchEngine,
  seed: number,
  isRegrouped = false,
): Promise<GeneratedRecording | Exclusion> {
  const { version, release } = recorder
  const { query, workload, expected } = await generateCase(batch, seed, (generated) => ({
    ...generated,
    // Which rows are late depends on the schedule, so no recorded result could say.
    events: generated.events.filter(({ anomaly }) => anomaly === undefined),
    // In version 4, no row is joined with a later version.
    ...(release === 'version-4' && { createdAt: 0 }),
  }))
  const sources = [...new Set(query.reads)]
  if (isRegrouped && !sources.some(({ growth }) => growth)) return 'never in the middle'
  const { phases, counts } = phasesOf(seed, sources, workload, release)
  const registry = await openRegistry(version)
  const evolving = sources.filter(({ evolves }) => evolves)
  for (const { name } of evolving) await register(registry.client, name, declaredVersions)
  const title = scriptOf(query, workload)
  const commands = await recorder.plan(title, counts, registry, startTime).catch(() => undefined)
  if (commands === undefined) return 'refused'
  for (const { name } of evolving) await register(registry.client, name)
  const { columns, isAppendOnly, waitsForWindows } = query
  const run: Run = {
    seed,
    commands,
    schemas: registry.schemas,
    query: { columns, isAppendOnly, waitsForWindows },
    counts,
    now: startTime,
    phaseMs: spanMs / workload.phases,
    phases,
  }
  const { simulator, layout, schemas, finish } = await start(version, run)
  using _ = simulator
  const total = workload.events.length
  const goal = total * (0.2 + 0.6 * new SeededRandom(seed).below(100) * 0.01)
  let recording: GeneratedRecording | undefined
  let [phase, recordedAt] = [0, 0]
  recorder.afterCommit = () => {
    const read = readCountOf(recorder, sources)
    if (recordedAt >= goal || read === 0 || read === total) return
    const state = recorder.snapshot()
    if (isRegrouped && backlogOf(state, '-regrouped-repartition') === 0) return
    const rest = { schemas: [...schemas], now: simulator.now, phases: phases.slice(phase + 1) }
    const features = [...query.features]
    recording = { ...run, ...rest, ...layout, ...state, title, expected, features }
    recordedAt = read
  }
  const problem = await finish(expected, (index) => (phase = index)).catch(String)
  recorder.reset()
  if (problem !== undefined) return 'wrong without an upgrade'
  return recording ?? 'never in the middle'
}

/** How many records of `sources` some query has committed. */
function readCountOf({ offsets }: Recorder, sources: readonly Source[]): number {
  const own = offsets.filter(({ topic }) => sources.some(({ name }) => name === topic))
  return Map.groupBy(own, ({ topic, partition }) => `${topic} ${partition}`)
    .values()
    .reduce((sum, all) => sum + Math.max(...all.map(({ offset }) => Number(offset))), 0)
}
