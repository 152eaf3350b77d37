// Which test files a CI run includes. test/dev/ci.test.ts tests the script that runs them.
import { readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { componentsOf, inTime, secondsOf, testsOf } from '../dev/ci/changes.ts'
import { divide, maxShardedSeconds, planShards, shardCount } from '../dev/ci/shards.ts'
import { stepsOf } from './readme/steps.ts'
import { readDurations } from './support/durations.ts'
import { run } from './support/run.ts'
import { root, sourceFiles } from './support/sources.ts'

describe('the plan of this checkout', () => {
  it('has each test file once, unless it is in `npm test`, the README tests or the pod tests', async () => {
    const vitest = join(root, 'node_modules/.bin/vitest')
    const list = await run(process.execPath, [vitest, 'list', '-r', root, '--filesOnly', '--json'])
    const listed: { file: string; projectName: string }[] = JSON.parse(list)
    const pathsOf = (files: typeof listed) => files.map(({ file }) => relative(root, file)).sort()
    const onDisk = sourceFiles().flatMap(({ path }) => (/\.test\.tsx?$/.test(path) ? path : []))
    expect(pathsOf(listed)).toEqual(onDisk.sort())

    const slow = listed.filter(
      ({ projectName }) => !/^(tidy|unit.*|readme|pods)$/.test(projectName),
    )
    const { fixed, shards } = planShards()
    expect([...fixed, ...shards.flat()].sort()).toEqual(pathsOf(slow))
  })

  it('starts with the unit tests and the static checks, as steps of the README', () => {
    const steps = stepsOf(readFileSync(join(root, 'README.md'), 'utf8'))
    expect([steps[1], steps.at(-1)]).toMatchObject([
      { command: expect.stringMatching(/^npm test +#/) },
      { command: expect.stringMatching(/^npm run check +#/) },
    ])
  })

  it.each(['ci.yml', 'nightly.yml'])('has the shards that the workflow %s runs', (name) => {
    const numbers = Array.from({ length: shardCount }, (_, index) => index + 1)
    const workflow = readFileSync(join(root, '.github/workflows', name), 'utf8')
    expect(workflow).toContain(`shard: [${numbers.join(', ')}]`)
  })
})

describe('the tests of a change', () => {
  it.each([
    ['packages/server/tiering/src/index.ts', ['tiering', 'broker']],
    ['packages/apps/sql-batch/src/index.ts', ['sql']],
    ['packages/connectors/s3/src/index.ts', ['connectors']],
    ['clients/go/client.go', ['examples']],
    ['test/mirror/support.ts', ['mirror']],
    ['CHANGELOG.md', []],
  ])('of %s are those of %j', (path, names) => {
    expect(componentsOf(path)).toEqual(names)
  })

  it('follow the order of the changes, and start with a changed file itself', () => {
    const files = ['cli/a', 'mirror/a', 'sql/a', 'sql/b'].map((name) => `test/${name}.test.ts`)
    expect(testsOf([files[3]!, 'packages/apps/cli/a.ts'], files)).toEqual(
      [3, 2, 0].map((index) => files[index]),
    )
  })

  it.each([
    ['as fast as recorded', 40, 1500, ['a', 'b', 'c', 'd']],
    ['faster than recorded', 47, 100, ['b', 'c', 'd']],
    ['half as fast as recorded', 44, 3000, ['c', 'd']],
    ['out of time', 60, 1500, []],
  ])('are those that a run can finish which is %s', (_, minutes, actualSeconds, expected) => {
    const durations = { a: 600, b: 300, c: 200, d: 100 }
    const progress = { elapsedSeconds: 60 * minutes, recordedSeconds: 4500, actualSeconds }
    expect(inTime(Object.keys(durations), progress, durations)).toEqual(expected)
  })

  it('have room for any one component beside any shard', () => {
    const { shards } = planShards()
    for (const shard of shards) {
      for (const component of Map.groupBy(shards.flat(), (file) => file.split('/')[1]).values()) {
        const files = [...new Set([...shard, ...component])]
        expect(secondsOf(files, readDurations()), 'raise shardCount').toBeLessThan(
          maxShardedSeconds,
        )
      }
    }
  })
})

describe('divide', () => {
  const recorded = fc.dictionary(fc.uuid(), fc.integer({ min: 1, max: 900 }), {
    minKeys: 1,
    maxKeys: 300,
    size: 'max',
  })
  const counts = fc.integer({ min: 1, max: 6 })

  it('gives each shard its share of the time, to within the longest file', async () => {
    await fc.assert(
      fc.property(recorded, counts, (durations, count) => {
        const files = Object.keys(durations)
        const sum = (paths: string[]) => paths.reduce((total, path) => total + durations[path]!, 0)
        const longest = Math.max(...Object.values(durations))
        for (const shard of divide(files, durations, count))
          expect(Math.abs(sum(shard) - sum(files) / count)).toBeLessThanOrEqual(longest)
      }),
    )
  })

  it('moves no other file when one is deleted', async () => {
    await fc.assert(
      fc.property(recorded, counts, (durations, count) => {
        const [deleted, ...remaining] = Object.keys(durations)
        const before = divide(Object.keys(durations), durations, count)
        expect(divide(remaining, durations, count)).toEqual(
          before.map((shard) => shard.filter((file) => file !== deleted)),
        )
      }),
    )
  })

  it('puts each new file into one shard, and moves no other file', async () => {
    await fc.assert(
      fc.property(recorded, counts, fc.uniqueArray(fc.nat()), (durations, count, ids) => {
        const files = Object.keys(durations)
        const all = [...ids.map((id) => `new-${id}`), ...files]
        const shards = divide(all, durations, count)
        expect(shards.flat().sort()).toEqual(all.sort())
        expect(shards.map((shard) => shard.filter((file) => file in durations))).toEqual(
          divide(files, durations, count),
        )
      }),
    )
  })
})
