// The Python and Go libraries of an earlier commit, with their own stubs, against today's brokers.
import { beforeAll, describe, it } from 'vitest'
import {
  type ExampleTree,
  exampleTree,
  isPrepared,
  prepareExamples,
} from '../support/example-programs.ts'
import { hasGitHistory, sourcesOf } from '../upgrades/installed-commit.ts'
import { checkFaults } from './fault-matrix/scenario.ts'

/** Its libraries read `Record` messages, as programs with bare stubs do. */
const commit = '10996fde5'
const installed = (['python', 'go'] as const).filter(isPrepared)

describe.runIf(hasGitHistory && installed.length > 0)(`the libraries of ${commit}`, () => {
  let tree: ExampleTree

  beforeAll(async () => {
    tree = exampleTree(await sourcesOf(commit), `examples-${commit}`)
    await prepareExamples(tree)
  }, 900_000)

  // Killing each broker in turn ends every leader and every stream, so each tail has to resume.
  it('produce, consume, tail and work a queue while the leaders are killed', () =>
    checkFaults(installed, 'direct', 'plain', ['killed'], tree))
})
