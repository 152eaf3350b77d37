const maxConcurrency = 8

/** Maps a few items at a time. After a failure, rejects once the running calls have settled. */
export async function mapConcurrently<Item, Result>(
  items: Iterable<Item>,
  map: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const queue = [...items].entries()
  const results: Result[] = []
  const errors: unknown[] = []
  const work = async () => {
    for (const [index, item] of queue) {
      if (errors.length > 0) return
      results[index] = await map(item)
    }
  }
  const workers = Array.from({ length: maxConcurrency }, work)
  await Promise.all(workers.map((worker) => worker.catch((error) => errors.push(error))))
  if (errors.length > 0) throw errors[0]
  return results
}
