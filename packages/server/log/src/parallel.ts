/**
 * Runs `task` for each item, at most `limit` at a time. Rejects with the first failure once all
 * workers have finished.
 */
export async function forEachParallel<T>(
  items: readonly T[],
  limit: number,
  task: (item: T) => Promise<void>,
): Promise<void> {
  let next = 0
  const worker = async () => {
    while (next < items.length) await task(items[next++] as T)
  }
  const results = await Promise.allSettled(
    Array.from({ length: Math.min(limit, items.length) }, worker),
  )
  for (const result of results) if (result.status === 'rejected') throw result.reason
}
