import type { ListedObject, ObjectStore } from '@naru/base'

/** Yields the listing of `prefix`, one request at a time. */
export async function* listObjects(
  store: ObjectStore,
  prefix: string,
): AsyncGenerator<readonly ListedObject[]> {
  let startAfter: string | undefined
  for (;;) {
    const { objects, isTruncated } = await store.list(prefix, startAfter)
    yield objects
    if (!isTruncated) return
    startAfter = objects.at(-1)?.key
  }
}
