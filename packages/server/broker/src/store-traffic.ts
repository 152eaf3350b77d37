/** What lies between tiered storage and the object store. */
import type { ObjectStore } from '@naru/base'
import { copyQuotaKey, fetchQuotaKey, parseThrottleRate } from '@naru/model'
import { RemoteQuota, throttleUploads } from '@naru/tiering'
import type { DynamicConfig } from './config/dynamic-config.ts'
import type { BrokerContext } from './context.ts'

export interface StoreTraffic {
  /** Undefined unless the broker has a store. */
  readonly store: ObjectStore | undefined
  readonly quotas: Readonly<Record<'copy' | 'fetch', RemoteQuota>>
}

export function startStoreTraffic(
  { objectStore, clock }: BrokerContext,
  dynamicConfig: DynamicConfig,
  disposables: AsyncDisposableStack,
): StoreTraffic {
  const quotaOf = (name: typeof copyQuotaKey | typeof fetchQuotaKey) => {
    const quota = disposables.use(new RemoteQuota(clock))
    const update = () => quota.setRate(parseThrottleRate(dynamicConfig.text(name)))
    update()
    dynamicConfig.watch([name], update)
    return quota
  }
  const quotas = { copy: quotaOf(copyQuotaKey), fetch: quotaOf(fetchQuotaKey) }
  return { store: objectStore && throttleUploads(objectStore, quotas.copy), quotas }
}
