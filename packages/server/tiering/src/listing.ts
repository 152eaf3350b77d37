import type { ObjectStore } from '@naru/base'
import { type Root, remoteLogPrefix } from '@naru/remote-log'

/** The next components of the keys below `prefix`. Takes at most about one request for each. */
export async function listDirectories(store: ObjectStore, prefix: string): Promise<string[]> {
  const nameOf = (key: string) => /^([^/]+)\//.exec(key.slice(prefix.length))?.[1]
  const names = new Set<string>()
  let startAfter: string | undefined
  for (;;) {
    const { objects, isTruncated } = await store.list(prefix, startAfter)
    for (const name of objects.flatMap(({ key }) => nameOf(key) ?? [])) names.add(name)
    if (!isTruncated) return [...names]
    const lastKey = objects.at(-1)?.key as string
    const lastName = nameOf(lastKey)
    // A tilde sorts after every name of ours.
    const end = lastName === undefined ? lastKey : `${prefix}${lastName}/~`
    startAfter = end > lastKey ? end : lastKey
  }
}

/** The partitions of a remote log or a backup that have any object. */
export async function listPartitions(
  store: ObjectStore,
  id: string,
  root: Root,
): Promise<number[]> {
  const names = await listDirectories(store, remoteLogPrefix(id, root))
  return names.filter((name) => /^(0|[1-9]\d{0,5})$/.test(name)).map(Number)
}
