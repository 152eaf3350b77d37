// Continues what the baseline commit has left in its topics. `main.ts` makes the recordings.
import * as sql from '@naru/sql'
import * as streams from '@naru/streams'
import { describe, expect, it } from 'vitest'
import { TaskSimulator } from '../../../packages/sdk/streams/src/testing/task-simulator.ts'
import { readRecordings, simulate } from './recording.ts'
import { generateInput } from './scenarios.ts'

describe('after an upgrade from the baseline', () => {
  const rest = generateInput().at(-1)!

  it.each(readRecordings())('$title continues to the same result', async (recording) => {
    for (const seed of [1, 2]) {
      const run = simulate({ sql, streams, TaskSimulator }, recording, { seed })
      using simulator = run.simulator
      expect(run.stores).toMatchObject(recording.stores)
      simulator.load(recording)
      simulator.produce(rest)
      expect(await run.finish()).toEqual(recording.expected)
    }
  })
})
