/** What lies between tiered storage and the object store. */
import type { ObjectStore } from '@naru/base'
import { copyQuotaKey, fetchQuotaKey, parseThrottleRate } from '@naru/model'
import { CountingStore, RemoteQuota, type RequestCount, throttleUploads } from '@naru/tiering'
import type { DynamicConfig } from './config/dynamic-config.ts'
import type { BrokerContext } from './context.ts'

export interface StoreTraffic {
  /** Undefined unless the broker has a store. */
  readonly store: ObjectStore | undefined
  readonly quotas: Readonly<Record<'copy' | 'fetch', RemoteQuota>>
  /** Empty without a store. */
  requests(): readonly RequestCount[]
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
  const counting = objectStore && new CountingStore(objectStore, clock)
  return {
    store: counting && throttleUploads(counting, quotas.copy),
    quotas,
    requests: () => counting?.requests ?? [],
  }
}
