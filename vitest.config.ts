import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { type Component, components } from './test/components.ts'
// Workers inherit the location of the cache.
import './test/support/compile-cache.ts'
import { hostFeatures } from './test/support/host-features.ts'
import { isExtended } from './test/support/run-length.ts'
import { Sequencer } from './test/support/sequencer.ts'
import { componentTests, mutationTests, simulationTests } from './test/support/test-patterns.ts'

/** Unit tests that mock a module, or depend on which modules their process has loaded. */
const isolatedTests = 'packages/*/*/src/**/*.isolated.test.ts'

const setupFiles = [
  'test/support/compile-cache.ts',
  'test/support/quiet-clients.ts',
  'test/support/restore-globals.ts',
  'test/support/seed-properties.ts',
]
const mutationHook = join(import.meta.dirname, 'packages/tools/simulator/src/mutations/apply.ts')
const isMutated = process.env['NARU_MUTATION'] !== undefined
const bundleHook = join(import.meta.dirname, 'test/support/bundle/preload.cjs')

/**
 * Node loads the sources, as it does in production. Vite would transform each module, and turn
 * every use of an import into the call of a getter.
 */
function project(options: TestProjectInlineConfiguration['test'], { canMockModules = false } = {}) {
  return {
    test: {
      experimental: { viteModuleRunner: false, nodeLoader: canMockModules },
      execArgv: isMutated ? ['--import', mutationHook] : [],
      setupFiles,
      tags: hostFeatures,
      // The default of one second would make each `expect.poll` a timed assertion.
      expect: { poll: { timeout: 20_000 } },
      ...options,
    },
  }
}

function componentProject(name: string, { setup = [] }: Component) {
  // A mutation patches a source file, and the packaging tests run their own build.
  const usesBundle = !isExtended && !isMutated && name !== 'packaging'
  const setups = ['support/java-tools-ready.ts', ...setup]
  if (usesBundle) setups.push('support/bundle/setup.ts')
  // These keep two cores busy, and fail if the cluster is slow to recover. Beside two other files,
  // a broker gets a tenth of a core and misses those deadlines.
  const needsMachine = ['endurance', 'routine'].includes(name) || (isExtended && name === 'faults')
  const nodeOptions = `${process.env['NODE_OPTIONS'] ?? ''} --require=${JSON.stringify(bundleHook)}`
  return project({
    name,
    include: [componentTests(name)],
    globalSetup: setups.map((path) => `test/${path}`),
    ...(usesBundle && {
      env: { NODE_OPTIONS: nodeOptions },
      setupFiles: ['test/support/quick-imports.ts', ...setupFiles],
    }),
    ...(needsMachine && { fileParallelism: false }),
    testTimeout: isExtended ? 1_800_000 : 300_000,
    // The first run downloads the servers.
    hookTimeout: 1_200_000,
  })
}

export default defineConfig({
  test: {
    // Most tests wait on other processes, so run at least three workers even on two cores.
    maxWorkers: Math.max(3, availableParallelism() - 1),
    sequence: { sequencer: Sequencer },
    coverage: {
      include: ['packages/*/*/src/**/*.ts'],
      exclude: ['**/*.{test,contract}.ts', '**/src/{generated,testing}/**', 'packages/tools/**'],
      reportOnFailure: true,
    },
    projects: [
      project({
        name: 'unit',
        include: ['packages/*/*/src/**/*.test.ts'],
        exclude: [...simulationTests.include, isolatedTests],
        // A process for each file would spend more time on imports than on tests.
        isolate: false,
        testTimeout: 120_000,
      }),
      project(
        { name: 'unit-isolated', include: [isolatedTests], testTimeout: 120_000 },
        { canMockModules: true },
      ),
      project({ name: 'simulation', ...simulationTests, testTimeout: 300_000 }),
      project({ name: 'tidy', include: ['test/*.test.ts', mutationTests], testTimeout: 120_000 }),
      // Run alone, because it uses the default ports. One step is `npm test` in a fresh clone.
      project({
        name: 'readme',
        include: ['test/readme/*.test.ts'],
        testTimeout: 1_800_000,
        hookTimeout: 300_000,
      }),
      // Run by `npm run test:pods`, one release at a time, so that a small cluster suffices.
      project({
        name: 'pods',
        include: ['test/pods/*.test.ts'],
        fileParallelism: false,
        testTimeout: 1_800_000,
        hookTimeout: 1_800_000,
      }),
      ...Object.entries(components).map(([name, component]) => componentProject(name, component)),
    ],
  },
})
