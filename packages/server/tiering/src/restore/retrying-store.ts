import { retry } from '@naru/async'
import { copyBytes, type ObjectStore, ObjectStoreError } from '@naru/base'
import type { Bucket, ClusterPorts } from '../ports.ts'

const maxRetries = 4
const backoff = { initialMs: 100, maxMs: 1_000 }

type Ports = Pick<ClusterPorts, 'clock' | 'signal'> & { readonly bucket: Pick<Bucket, 'store'> }

/**
 * Repeats each request that finds the store unavailable. If a `replace` succeeded but its response
 * was lost, the retry conflicts with that first write, and rejects with CONFLICT.
 */
export function retryingStore({ bucket: { store }, clock, signal }: Ports): ObjectStore {
  const isRetriable = (error: unknown) =>
    error instanceof ObjectStoreError && error.code === 'UNAVAILABLE'
  const repeat = <T>(request: () => Promise<T>) =>
    retry(request, { clock, backoff, maxRetries, signal, isRetriable })
  return {
    location: store.location,
    get: (key) => repeat(() => store.get(key)),
    getRange: (key, range) => repeat(() => store.getRange(key, range)),
    // Unlike `replace`, `put` may detach the buffers that it is given, so each try needs a copy.
    put: (key, parts) => repeat(() => store.put(key, parts.map(copyBytes))),
    replace: (key, bytes, version) => repeat(() => store.replace(key, bytes, version)),
    list: (prefix, startAfter) => repeat(() => store.list(prefix, startAfter)),
    delete: (keys) => repeat(() => store.delete(keys)),
  }
}
