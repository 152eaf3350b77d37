/**
 * Defines a test that runs a simulation with seeds 1 to `extendedRuns` in the extended tier, and
 * with a fifth of them otherwise. Use `npm run simulate` for more.
 */
import { it } from 'vitest'

export function testSimulation(
  title: string,
  simulate: (seed: number) => Promise<unknown>,
  extendedRuns: number,
): void {
  const runs = process.env['NARU_EXTENDED'] === '1' ? extendedRuns : Math.ceil(extendedRuns / 5)
  it(`${title} (${runs} seeds)`, async () => {
    for (let seed = 1; seed <= runs; seed++) {
      await simulate(seed).catch((cause: unknown) => {
        throw new Error(`Simulation failed with seed ${seed}: ${cause}`, { cause })
      })
    }
  }, 600_000)
}
