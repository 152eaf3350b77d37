import { mapConcurrently } from '@naru/async'

const maxConcurrentCalls = 8

/** Maps a few items at a time. After a failure, rejects once the running calls have settled. */
export function callForEach<Item, Result>(
  items: Iterable<Item>,
  call: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  return mapConcurrently(items, maxConcurrentCalls, call, { stopsOnFailure: true })
}
