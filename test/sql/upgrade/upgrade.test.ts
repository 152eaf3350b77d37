// Continues what earlier commits have left in their topics. `main.ts` makes the recordings.
import * as sql from '@naru/sql'
import { describe, expect, it } from 'vitest'
import { continueGenerated, type GeneratedRecording } from './generated.ts'
import {
  catalogOf,
  current,
  keptStateInPlace,
  type layoutOf,
  type Recording,
  type Release,
  readRecordings,
} from './recording.ts'
import { type ScenarioRecording, simulate } from './scenario-runs.ts'
import { inputOf, partitions } from './scenarios.ts'

/** Appends the commands of a user who replaces each query as its error says. */
async function followErrors(stored: readonly string[]): Promise<string[]> {
  const commands = [...stored]
  const catalog = () => catalogOf(current, commands)
  const environment = {
    functions: sql.builtInFunctions,
    properties: {} as Record<string, unknown>,
    describeTopic: async () => ({ partitions, replicas: 1 }),
    now: () => 0,
    log() {},
  }
  for (const query of catalog().queries.values()) {
    const error = await Promise.try(sql.compilePersistentQuery, query, environment).catch(
      (it) => it,
    )
    expect(error.code).toBe('INCOMPATIBLE_UPGRADE')
    const hint: string = error.message.slice(error.message.indexOf('\n'))
    const termination = hint.includes('START_FROM') ? '' : `TERMINATE ${query.id};`
    // The reader in the chain moves to the new stream, and keeps the 0 of its sums without values.
    const moved = hint.replace('FROM LINK ', 'FROM LINK_V6 ').replace("'standard'", "'ksqldb'")
    const script = termination + (hint.includes('FROM LINK ') ? moved : hint)
    for (const statement of sql.parseScript(script)) {
      if (statement.kind === 'set') environment.properties[statement.name] = statement.value
      if (!sql.changesCatalog(statement)) continue
      const { command } = await sql.planStatement(statement, catalog(), environment)
      commands.push(JSON.stringify(command))
    }
  }
  return commands
}

/**
 * If this fails, a change of the planner or the DSL would orphan stored state. Make it depend on
 * a new decision (catalog/decisions.ts in @naru/sql). Never record a released version again.
 */
function expectLayout(actual: ReturnType<typeof layoutOf>, recorded: Recording, release: Release) {
  const { stores, repartitionTopics = [] } = recorded
  if (!keptStateInPlace(release)) return expect(actual).toEqual({ stores, repartitionTopics })
  // The migration adds repartition topics, and the stores that order the updates of tables.
  expect(actual.stores).toMatchObject(stores)
  expect(actual.repartitionTopics).toEqual(expect.arrayContaining([...repartitionTopics]))
}

async function expectToContinue(recording: ScenarioRecording, release: Release) {
  const run = await simulate(current, recording, { seed: 1 })
  using simulator = run.simulator
  expectLayout(run.layout, recording, release)
  simulator.load(recording, keptStateInPlace(release))
  simulator.produce(inputOf(recording.title).at(-1)!)
  expect(await run.finish()).toEqual(recording.expected)
}

describe.each(['version-4', 'version-5', 'version-6'] as const)('the state of %s', (release) => {
  it.each(readRecordings<ScenarioRecording>(release))(
    'of $title continues to the same result',
    (recording) => expectToContinue(recording, release),
  )

  it.each(readRecordings<GeneratedRecording>(`${release}.generated`))(
    "of generated query $seed continues to DuckDB's result",
    async (recording) => {
      const { layout, problem } = await continueGenerated(recording, release)
      expectLayout(layout, recording, release)
      expect(problem, recording.title).toBeUndefined()
    },
  )
})

describe('the records that version-4 has left', () => {
  it.each(readRecordings<GeneratedRecording>('version-4.regrouped'))(
    "in a regrouped topic of generated query $seed continue to DuckDB's result",
    async (recording) => {
      const { problem } = await continueGenerated(recording, 'version-4')
      expect(problem, recording.title).toBeUndefined()
    },
  )

  it.each(readRecordings<ScenarioRecording>('version-4.aligned'))(
    'in $title continue to the same result',
    async (recording) => {
      const run = await simulate(current, recording, { seed: 1 })
      using simulator = run.simulator
      simulator.load(recording, true)
      simulator.produce(inputOf(recording.title).at(-1)!)
      expect(await run.finish()).toEqual(recording.expected)
    },
  )
})

describe('after an upgrade from the baseline', () => {
  const recordings = readRecordings<ScenarioRecording>('baseline')

  it.each(recordings.filter(({ commands }) => commands.length === 0))(
    '$title continues to the same result',
    (recording) => expectToContinue(recording, 'baseline'),
  )

  it.each(recordings.filter(({ commands }) => commands.length > 0))(
    '$title stops, and the statements in its error compute the same result',
    async (recording) => {
      const commands = await followErrors(recording.commands)
      const run = await simulate(current, { ...recording, commands }, { seed: 1 })
      using simulator = run.simulator
      simulator.produce(inputOf(recording.title).flat())
      expect(await run.finish()).toEqual(recording.expected)
    },
  )
})
