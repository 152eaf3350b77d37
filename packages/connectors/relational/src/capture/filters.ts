/** Splits at commas, except escaped ones and those in a quantifier such as `{1,3}`. */
export function splitPatterns(list: string): string[] {
  return list
    .split(/(?<!\\|\{\d+),/)
    .map((pattern) => pattern.trim())
    .filter((pattern) => pattern !== '')
}

/** Debezium matches the whole name and ignores case. */
export function anchored(pattern: string): RegExp {
  return new RegExp(`^(?:${pattern})$`, 'i')
}

/** An empty include list includes everything. */
export function nameFilter(include: string, exclude: string): (name: string) => boolean {
  const included = splitPatterns(include).map(anchored)
  const excluded = splitPatterns(exclude).map(anchored)
  return (name) =>
    (included.length === 0 || included.some((pattern) => pattern.test(name))) &&
    !excluded.some((pattern) => pattern.test(name))
}

/** Parses `message.key.columns`. */
export function parseKeyColumns(value: string): { table: RegExp; columns: RegExp[] }[] {
  const entries = value.split(';').filter((entry) => entry.trim() !== '')
  return entries.map((entry) => {
    const [table = '', columns, ...rest] = entry.split(':')
    if (columns === undefined || rest.length > 0) {
      throw new Error(`expected TABLE:COLUMN[,COLUMN], got ${entry}`)
    }
    return { table: anchored(table.trim()), columns: splitPatterns(columns).map(anchored) }
  })
}
