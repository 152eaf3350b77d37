/** The length and the seed of a test run. */

/** Whether tests run their longer forms, as they do in `npm run test:extended`. */
export const isExtended = process.env['NARU_EXTENDED'] === '1'

/** The seed of generated input. A test that uses it prints it. */
export const seed = Number(process.env['NARU_SEED'] ?? 1)

/** The number of times that a test repeats its faults. `NARU_ROUNDS` overrides both forms. */
export function roundCount(counts: { short: number; extended: number }): number {
  return Number(process.env['NARU_ROUNDS'] ?? (isExtended ? counts.extended : counts.short))
}
