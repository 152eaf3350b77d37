type Rows = readonly [name: string, rows: readonly string[]]

/** Describes the first difference between two multisets of rows. */
export function difference([leftName, left]: Rows, [rightName, right]: Rows): string | undefined {
  const without = (rows: readonly string[], others: readonly string[]) => {
    const rest = [...rows]
    for (const row of others) if (rest.includes(row)) rest.splice(rest.indexOf(row), 1)
    return rest.sort()
  }
  const [onlyLeft, onlyRight] = [without(left, right), without(right, left)]
  if (onlyLeft.length + onlyRight.length === 0) return undefined
  const [a = '(no row)', b = '(no row)'] = [onlyLeft[0], onlyRight[0]]
  let at = 0
  while (a[at] === b[at]) at++
  const excerpt = (row: string) =>
    at < 160 ? row.slice(0, at + 120) : `${row.slice(0, 60)} ... ${row.slice(at - 100, at + 120)}`
  return [
    `${onlyLeft.length} of ${left.length} rows of the ${leftName} and ${onlyRight.length} of ${right.length} rows of the ${rightName} differ`,
    `  ${leftName.padEnd(8)} ${excerpt(a)}`,
    `  ${rightName.padEnd(8)} ${excerpt(b)}`,
  ].join('\n')
}
