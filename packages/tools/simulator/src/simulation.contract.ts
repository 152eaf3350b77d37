/**
 * Defines a test that runs a simulation with seeds 1 to `runs`. Use `npm run simulate` for more.
 */
import { it } from 'vitest'

export function testSimulation(
  title: string,
  simulate: (seed: number) => Promise<unknown>,
  runs: number,
): void {
  it(`${title} (${runs} seeds)`, async () => {
    for (let seed = 1; seed <= runs; seed++) {
      await simulate(seed).catch((cause: unknown) => {
        throw new Error(`Simulation failed with seed ${seed}: ${cause}`, { cause })
      })
    }
  }, 600_000)
}
