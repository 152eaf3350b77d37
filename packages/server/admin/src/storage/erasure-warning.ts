/**
 * Tells whether erased objects are really gone. In a versioned bucket, a deletion only hides an
 * object. Brokers leave its versions alone: they are the operator's protection against the brokers.
 */
import { type Clock, type ObjectStore, ObjectStoreError } from '@naru/base'

/** An outage of the store must not hold up the deletion of a topic. */
const timeoutMs = 3000
const remedy = 'until a lifecycle rule expires their noncurrent versions, or you delete those'

/** Resolves with a sentence for the operator, or with '' if a deletion in the store is final. */
export async function erasureWarning(
  store: Pick<ObjectStore, 'location' | 'keepsVersions'> | undefined,
  clock: Clock,
): Promise<string> {
  if (store?.keepsVersions === undefined) return ''
  const { promise: late, reject } = Promise.withResolvers<never>()
  const timer = clock.setTimer(timeoutMs, () =>
    reject(new ObjectStoreError('UNAVAILABLE', `No response within ${timeoutMs} ms`)),
  )
  try {
    if (!(await Promise.race([store.keepsVersions(), late]))) return ''
    return `The bucket of ${store.location} is versioned, so erased objects stay readable in it ${remedy}`
  } catch (error) {
    if (!(error instanceof ObjectStoreError)) throw error
    const cause =
      error.code === 'MISCONFIGURED' ? 'allow s3:GetBucketVersioning' : 'the store is unavailable'
    return `Cannot tell whether the bucket of ${store.location} is versioned (${cause}). If it is, erased objects stay readable in it ${remedy}`
  } finally {
    timer.cancel()
  }
}
