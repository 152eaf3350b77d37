// Continues what earlier commits have left in their topics. `main.ts` makes the recordings.
import * as sql from '@naru/sql'
import * as streams from '@naru/streams'
import { describe, expect, it } from 'vitest'
import { TaskSimulator } from '../../../packages/sdk/streams/src/testing/task-simulator.ts'
import { type Recording, readRecordings, simulate } from './recording.ts'
import { generateInput, partitions } from './scenarios.ts'

/** Appends the commands of a user who replaces each query as its error says. */
async function followErrors(stored: readonly string[]): Promise<string[]> {
  const commands = [...stored]
  const catalog = () =>
    commands.reduce((before, text) => sql.applyCommand(before, JSON.parse(text)), sql.emptyCatalog)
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

describe.each(['baseline', 'version-4'] as const)('after an upgrade from %s', (release) => {
  const rest = generateInput().at(-1)!
  const recordings = readRecordings(release)
  const continues = ({ commands }: Recording) => commands.length === 0 || release === 'version-4'

  it.each(recordings.filter(continues))(
    '$title continues to the same result',
    async (recording) => {
      for (const seed of [1, 2]) {
        const run = simulate({ sql, streams, TaskSimulator }, recording, { seed })
        using simulator = run.simulator
        expect(run.stores).toMatchObject(recording.stores)
        simulator.load(recording, true)
        simulator.produce(rest)
        expect(await run.finish()).toEqual(recording.expected)
      }
    },
  )

  it.each(recordings.filter((it) => !continues(it)))(
    '$title stops, and the statements in its error compute the same result',
    async (recording) => {
      const commands = await followErrors(recording.commands)
      const run = simulate({ sql, streams, TaskSimulator }, { ...recording, commands }, { seed: 1 })
      using simulator = run.simulator
      simulator.produce(generateInput().flat())
      expect(await run.finish()).toEqual(recording.expected)
    },
  )
})
