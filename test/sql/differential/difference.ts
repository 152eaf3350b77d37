/** Subtracts multisets. Doubles may differ in their last digits. */
export function missingFrom(present: unknown[][], wanted: unknown[][]): string[] {
  const rounded = (value: unknown) =>
    typeof value === 'number' && !Number.isInteger(value) ? Number(value.toPrecision(12)) : value
  const textOf = (row: unknown[]) => JSON.stringify(row.map(rounded))
  const unmatched = Map.groupBy(present, textOf)
  return wanted.map(textOf).filter((row) => unmatched.get(row)?.pop() === undefined)
}

export const describe = (rows: readonly string[], label: string) =>
  `${rows.length} ${label}, such as ${rows.slice(0, 3).join(' ')}`

export function differenceOf(expected: unknown[][], actual: unknown[][]): string | undefined {
  const [missing, unexpected] = [missingFrom(actual, expected), missingFrom(expected, actual)]
  const differences = [
    missing.length > 0 ? describe(missing, 'missing') : [],
    unexpected.length > 0 ? describe(unexpected, 'unexpected') : [],
  ].flat()
  return differences.length === 0
    ? undefined
    : `of ${expected.length} rows, ${differences.join('; ')}`
}
