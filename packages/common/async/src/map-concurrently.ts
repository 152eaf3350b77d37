import { assert } from '@naru/base'

/**
 * Calls `task` for a snapshot of `items`, at most `concurrency` at a time, and resolves with the
 * results in the order of the items. Unlike with `pLimit`, the first tasks start before this call
 * returns, and a waiting item costs no promise.
 *
 * Rejects with the first failure, but only when no task is running. Each failure lowers the
 * concurrency by one, so the other items still get their turn unless the failure is general. With
 * `stopsOnFailure`, no task starts after a failure.
 */
export async function mapConcurrently<Item, Result>(
  items: Iterable<Item>,
  concurrency: number,
  task: (item: Item) => Promise<Result>,
  { stopsOnFailure = false } = {},
): Promise<Result[]> {
  assert(concurrency >= 1, `concurrency must be >= 1, got ${concurrency}`)
  const snapshot = [...items]
  const results: Result[] = new Array(snapshot.length)
  const errors: unknown[] = []
  let next = 0
  const work = async () => {
    try {
      while (next < snapshot.length && !(stopsOnFailure && errors.length > 0)) {
        const index = next++
        results[index] = await task(snapshot[index] as Item)
      }
    } catch (error) {
      errors.push(error)
    }
  }
  await Promise.all(Array.from({ length: Math.min(concurrency, snapshot.length) }, work))
  if (errors.length > 0) throw errors[0]
  return results
}
