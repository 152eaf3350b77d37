import type { ObjectStore } from '@naru/base'
import type { RemoteQuota } from './remote-quota.ts'

/**
 * Delays each upload of records until `quota` admits it. The store's timeout starts only then. The
 * lists of segments (pages and manifests) never wait. They have no records, and a new leader may
 * have to write its manifest before it can lead.
 */
export function throttleUploads(store: ObjectStore, quota: RemoteQuota): ObjectStore {
  const upload = (key: string, parts: readonly Buffer[]) =>
    new Promise<void>((resolve) => {
      const attempt = () => {
        if (!quota.admit(attempt)) return
        quota.spend(parts.reduce((sum, part) => sum + part.length, 0))
        resolve(store.put(key, parts))
      }
      attempt()
    })
  return {
    location: store.location,
    get: (key) => store.get(key),
    getRange: (key, range) => store.getRange(key, range),
    put: (key, parts) => (key.endsWith('.page') ? store.put(key, parts) : upload(key, parts)),
    replace: (key, bytes, version) => store.replace(key, bytes, version),
    list: (prefix, startAfter) => store.list(prefix, startAfter),
    delete: (keys) => store.delete(keys),
  }
}
