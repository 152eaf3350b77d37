/** JSON for source partitions and offsets that keeps 64-bit integers exact. */

const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown }

/** Writes JSON with exact bigints and sorted keys, so that equal positions have equal text. */
export function stringifyPositions(value: unknown): string {
  return JSON.stringify(value, (_, item: unknown) => {
    if (typeof item === 'bigint') return rawJSON(String(item))
    if (typeof item !== 'object' || item === null || Array.isArray(item)) return item
    return Object.fromEntries(Object.entries(item).sort(([a], [b]) => (a < b ? -1 : 1)))
  })
}

/** Parses JSON, or throws a `SyntaxError`. Integers beyond the safe range become bigints. */
export function parsePositions(text: string): unknown {
  return JSON.parse(text, (_, item: unknown, { source = '' }: { source?: string } = {}) =>
    typeof item === 'number' && !Number.isSafeInteger(item) && /^-?\d+$/.test(source)
      ? BigInt(source)
      : item,
  )
}
