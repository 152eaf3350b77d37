/** The patterns of test files that both Vitest's projects and the shards of CI are built from. */

/** Checks that every mutation still matches the source text. */
export const mutationTests = 'packages/tools/simulator/src/mutations/*.test.ts'

export const simulationTests = {
  include: [
    'packages/tools/simulator/src/**/*.test.ts',
    // Tests beside the code that are too slow for `npm test`, such as a crash at every step.
    'packages/*/*/src/**/*.slow.test.ts',
  ],
  exclude: [mutationTests],
}

export const componentTests = (name: string): string => `test/${name}/**/*.test.ts`
