import { availableParallelism } from 'node:os'
import { defineConfig } from 'vitest/config'
import { mutate } from './packages/simulator/src/mutations/mutate.ts'
import { mutationNamed } from './packages/simulator/src/mutations/mutations.ts'

const rule = process.env['NARU_MUTATION']

/** The mutation board runs tests with a rule taken away. */
function mutationPlugin(name: string) {
  const mutation = mutationNamed(name)
  return {
    name: 'mutation',
    enforce: 'pre' as const,
    transform: (code: string, id: string) =>
      id.endsWith(`/${mutation.file}`) ? mutate(code, mutation) : undefined,
  }
}

const globalSetup = 'test/support/java-tools-ready.ts'

/** A change of the code may leave a mutation without its place. */
const mutationTests = 'packages/simulator/src/mutations/*.test.ts'

const plugins = rule === undefined ? [] : [mutationPlugin(rule)]

export default defineConfig({
  test: {
    // Most tests wait for other processes: two at a time, on two cores too.
    maxWorkers: Math.max(2, availableParallelism() - 1),
    // A kept module would be one without its rule, or without another.
    fsModuleCache: rule === undefined,
    projects: [
      {
        plugins,
        test: { name: 'unit', include: ['packages/*/src/**/*.test.ts'], exclude: [mutationTests] },
      },
      // What `npm run check` runs.
      { test: { name: 'tidy', include: ['test/*.test.ts', mutationTests] } },
      {
        test: {
          name: 'integration',
          include: ['test/integration/**/*.test.ts'],
          globalSetup,
          testTimeout: 60_000,
          hookTimeout: 60_000,
        },
      },
      {
        test: {
          name: 'compatibility',
          include: ['test/compatibility/**/*.test.ts'],
          globalSetup: [globalSetup, 'test/support/examples-ready.ts'],
          testTimeout: 120_000,
          hookTimeout: 120_000,
        },
      },
      { test: { name: 'fuzz', include: ['test/fuzz/*.test.ts'] } },
      {
        test: {
          name: 'faults',
          include: ['test/faults/**/*.test.ts'],
          globalSetup,
          testTimeout: 60_000,
        },
      },
    ],
  },
})
