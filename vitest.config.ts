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

/** Connector tests whose servers take minutes to download and restart. */
const extendedConnectorTests = [
  'test/connectors/{activemq,elasticsearch,ftp,hdfs,mongodb,s3}.test.ts',
  'test/connectors/relational/{mysql,postgres-debezium}.test.ts',
]

/** Benchmarks, fault injection, large data sets, and long comparisons with Java programs. */
const longTests = [
  'test/integration/{bench,demo-pipeline}.test.ts',
  'test/faults/**/{faults,exactly-once}.test.ts',
  'test/compatibility/{avro-schemas,quorum-tools,sql-flights,streams-flights}.test.ts',
]

const serverTimeouts = {
  testTimeout: 300_000,
  // The first run downloads the servers.
  hookTimeout: 1_200_000,
}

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
      {
        test: {
          name: 'integration',
          include: ['test/integration/**/*.test.ts'],
          exclude: longTests,
          globalSetup,
          testTimeout: 60_000,
          hookTimeout: 60_000,
        },
      },
      {
        test: {
          name: 'compatibility',
          include: ['test/compatibility/**/*.test.ts'],
          exclude: longTests,
          globalSetup: [
            globalSetup,
            'test/faults/clients/librdkafka-consumer.ts',
            'test/support/examples-ready.ts',
            'test/support/shared-kafka.ts',
          ],
          testTimeout: 120_000,
          hookTimeout: 120_000,
        },
      },
      {
        test: {
          name: 'packaging',
          include: ['test/packaging/*.test.ts'],
          testTimeout: 120_000,
          hookTimeout: 240_000,
        },
      },
      {
        test: {
          name: 'connectors',
          include: ['test/connectors/**/*.test.ts'],
          exclude: extendedConnectorTests,
          ...serverTimeouts,
        },
      },
      {
        test: {
          name: 'extended',
          include: ['test/extended/**/*.test.ts', ...extendedConnectorTests, ...longTests],
          globalSetup,
          ...serverTimeouts,
        },
      },
      { test: { name: 'fuzz', include: ['test/fuzz/*.test.ts'] } },
      {
        test: {
          name: 'faults',
          include: ['test/faults/**/*.test.ts'],
          exclude: longTests,
          globalSetup,
          testTimeout: 60_000,
        },
      },
    ],
  },
})
