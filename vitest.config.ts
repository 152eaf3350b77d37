import { globSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { defineConfig } from 'vitest/config'
import { mutate } from './packages/tools/simulator/src/mutations/mutate.ts'
import { mutationNamed } from './packages/tools/simulator/src/mutations/mutations.ts'

const mutationName = process.env['NARU_MUTATION']

/** Applies one source mutation, for mutation testing. */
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

/** Checks that every mutation still matches the source text. */
const mutationTests = 'packages/tools/simulator/src/mutations/*.test.ts'

const simulatorTests = 'packages/tools/simulator/src/**/*.test.ts'

const kafkaSetup = 'test/support/shared-kafka.ts'

/** What a component's tests need beyond Kafka's tools. */
const componentSetup: Readonly<Record<string, readonly string[]>> = {
  client: [kafkaSetup],
  compatibility: [kafkaSetup, 'test/faults/clients/librdkafka-consumer.ts'],
  examples: ['test/support/examples-ready.ts'],
  registry: [kafkaSetup],
  'rest-proxy': [kafkaSetup],
  sql: [kafkaSetup],
  streams: [kafkaSetup],
  transactions: [kafkaSetup, 'test/faults/clients/librdkafka-consumer.ts'],
}

/** Each folder of `test/` that has tests is a component. */
const components = new Set(
  globSync('*/**/*.test.ts', {
    cwd: new URL('test', import.meta.url),
    exclude: ['**/node_modules'],
  }).map((path) => path.split('/')[0] as string),
)

const plugins = mutationName === undefined ? [] : [mutationPlugin(mutationName)]

export default defineConfig({
  test: {
    // Most tests wait on other processes, so run at least two workers even on two cores.
    maxWorkers: Math.max(2, availableParallelism() - 1),
    // A cached module could contain the wrong mutation.
    fsModuleCache: mutationName === undefined,
    projects: [
      {
        plugins,
        test: {
          name: 'unit',
          include: ['packages/*/*/src/**/*.test.ts'],
          exclude: [simulatorTests],
          testTimeout: 30_000,
        },
      },
      {
        plugins,
        test: { name: 'simulation', include: [simulatorTests], exclude: [mutationTests] },
      },
      // Run by `npm run check`.
      { test: { name: 'tidy', include: ['test/*.test.ts', mutationTests], testTimeout: 60_000 } },
      ...[...components].map((name) => ({
        test: {
          name,
          include: [`test/${name}/**/*.test.ts`],
          globalSetup: [globalSetup, ...(componentSetup[name] ?? [])],
          testTimeout: 300_000,
          // The first run downloads the servers.
          hookTimeout: 1_200_000,
        },
      })),
    ],
  },
})
