import { inspect, isDeepStrictEqual } from 'node:util'

export interface Check {
  readonly category: string
  readonly name: string
  /** Reported, but not part of the total. */
  readonly isInformational?: boolean
  readonly expected: unknown
  /** May return a promise. An exception is a mismatch. */
  readonly actual: () => unknown
}

export type Suite = (directory: string) => Iterable<Check>

/** Prints the results and returns the exit code. */
export async function runSuite(
  suite: Suite,
  directory: string,
  print: (line: string) => void,
): Promise<number> {
  const results: (Check & { hasPassed: boolean })[] = []
  const show = (value: unknown) => inspect(value, { breakLength: Infinity })
  for (const check of suite(directory)) {
    const actual = await Promise.try(check.actual).catch(String)
    const hasPassed = isDeepStrictEqual(actual, check.expected)
    results.push({ ...check, hasPassed })
    if (hasPassed) continue
    print(`${check.isInformational ? 'NOTE' : 'FAIL'} ${check.category}: ${check.name}`)
    print(`  expected ${show(check.expected)}, got ${show(actual)}`)
  }
  if (results.length === 0) {
    print(`No cases found in ${directory}`)
    return 2
  }
  const passed = (group: typeof results) => group.filter(({ hasPassed }) => hasPassed).length
  for (const [category, group] of Map.groupBy(results, (result) => result.category)) {
    print(`${category}: ${passed(group)} of ${group.length}`)
  }
  const counted = results.filter(({ isInformational }) => !isInformational)
  const failed = counted.length - passed(counted)
  print(`${passed(counted)} passed, ${failed} failed`)
  return failed === 0 ? 0 : 1
}
