/** Runs and records the scenarios of scenarios.ts. */
import assert from 'node:assert/strict'
import type { SimulationOptions } from '../../../packages/sdk/streams/src/testing/task-simulator.ts'
import { backlogOf, type Recorder } from './recorder.ts'
import { catalogOf, layoutOf, openRegistry, type Recording, type Version } from './recording.ts'
import {
  applications,
  dayMs,
  declarations,
  inputOf,
  lenientScripts,
  partitions,
  startTime,
} from './scenarios.ts'

export interface ScenarioRecording extends Recording {
  /** The result of the recorded release without an interruption. */
  readonly expected: readonly string[]
}

type Scenario = Pick<Recording, 'title' | 'commands' | 'schemas'>

/** Starts the queries of `commands`, or else the application. */
export async function simulate(
  version: Version,
  { title, commands, schemas }: Scenario,
  options: Pick<SimulationOptions, 'seed' | 'idleWatermarkLagMs'>,
) {
  const { sql, streams, TaskSimulator } = version
  const report = (problem: object) => {
    if (!(title in lenientScripts)) throw new Error(`${title}: ${Object.values(problem).join(' ')}`)
  }
  const catalog = catalogOf(version, commands)
  const registry = await openRegistry(version, schemas)
  const now = startTime + 60_000
  // A lookup that precedes the first version of its row logs a warning. A miss logs a hint.
  const log = (entry: { stage: string; message: string }) =>
    ['warning', 'hint'].includes(entry.stage) || report(entry)
  const runtime = {
    functions: sql.builtInFunctions,
    registry: registry.client,
    now: () => now,
    log,
  }
  const compiled = [...catalog.queries.values()].map((query) =>
    sql.compilePersistentQuery(query, runtime),
  )
  const topologies = compiled.map(({ topology }) => topology)
  if (title in applications) {
    const builder = new streams.StreamsBuilder()
    applications[title]!(builder)
    topologies.push(builder.build())
  }
  const simulator = new TaskSimulator(topologies, {
    partitions,
    onError: compiled[0]?.onError ?? (() => 'fail'),
    onLateRecord: report,
    idleWatermarkLagMs: dayMs / 2,
    initialWallClockTime: now,
    ...options,
  })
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
  return { simulator, layout: layoutOf(topologies), schemas: registry.schemas, finish }
}

/** @param script Undefined for a Streams application. */
export async function recordScenario(
  recorder: Recorder,
  title: string,
  script?: string,
): Promise<ScenarioRecording> {
  const { version } = recorder
  const input = inputOf(title)
  const counts = new Map([...'ABTU'].map((topic) => [topic, partitions]))
  const registry = await openRegistry(version)
  const commands = script ? await recorder.plan(declarations + script, counts, registry, 0) : []
  const scenario = { title, commands, schemas: registry.schemas }
  const resultOf = async (seed: number) => {
    const { simulator, finish } = await simulate(version, scenario, { seed })
    simulator.produce(input.flat())
    return await finish()
  }
  const expected = await resultOf(0)
  assert(expected.length > 1, `${title} has ${expected.length} rows`)
  assert.deepEqual(await resultOf(1), expected, `${title} depends on the schedule`)
  for (let seed = 1; seed <= 200; seed++) {
    recorder.reset()
    const run = await simulate(version, scenario, { seed, idleWatermarkLagMs: undefined })
    const { simulator, layout, schemas } = run
    let recording: ScenarioRecording | undefined
    simulator.produce(input[0]!)
    await simulator.run()
    simulator.produce(input[1]!)
    recorder.afterCommit = () => {
      if (recording !== undefined) return
      const state = recorder.snapshot()
      const endOf = (topic: string, partition: number) =>
        state.logs.find((log) => log.topic === topic && log.partition === partition)!.endOffset
      const unread = state.offsets
        .filter(({ topic }) => 'ABTU'.includes(topic))
        .reduce((sum, at) => sum + Number(endOf(at.topic, at.partition) - at.offset), 0)
      const suffix = title.includes('aligned') ? '-aligned-repartition' : undefined
      const hasBacklog = layout.repartitionTopics.length === 0 || backlogOf(state, suffix) > 3
      if (unread > 0 && unread < 16 && hasBacklog)
        recording = { ...scenario, ...layout, ...state, schemas: [...schemas], expected }
    }
    await simulator.advanceWallClockTime(5000)
    recorder.reset()
    if (recording) return recording
  }
  throw new Error(`${title} was never stopped with a backlog`)
}
