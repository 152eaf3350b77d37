/**
 * Splits the offsets that a consumer group has not committed into its `lag`, which it can still
 * read, and those that are `deleted`. For example, a group at offset 10 of a log from 20 to 100 has
 * a lag of 80, and 10 deleted offsets. A group without a committed offset is at the log's start.
 */
export function consumerLagOf(
  committed: bigint | undefined,
  log: { readonly start: bigint; readonly end: bigint },
): { lag: bigint; deleted: bigint } {
  const position = committed ?? log.start
  const next = position > log.start ? position : log.start
  return { lag: next < log.end ? log.end - next : 0n, deleted: next - position }
}
