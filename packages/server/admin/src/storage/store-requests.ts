/** The requests that all brokers have sent to the object store. */
import type { NodeId } from '@naru/model'
import { array, int64, string, struct, type ValueOf } from '@naru/protocol'
import { defineOperation } from '@naru/rpc/operations'
import type { RemoteQuota, RequestCount } from '@naru/tiering'
import type { StorageSources } from './storage-status.ts'

const numbers = ['count', 'failures', 'bytes', 'perMonth', 'throttledMs'] as const

const requestsOfKind = struct({
  kind: string,
  count: int64,
  failures: int64,
  bytes: int64,
  perMonth: int64,
  throttledMs: int64,
})

export const storeRequestsOperation = defineOperation({
  name: 'storeRequests',
  request: struct({}),
  response: struct({ requests: array(requestsOfKind) }),
  timeoutMs: 4_000,
})

type StoreRequests = ValueOf<typeof requestsOfKind>

export interface ClusterRequests {
  /** The sums by kind. */
  readonly requests: readonly StoreRequests[]
  /** The brokers that did not respond, for example because their version does not count. */
  readonly uncountedBrokerIds: readonly NodeId[]
}

/** Attributes the delays of the copy quota to PUT, and those of the fetch quota to GET. */
export function toStoreRequests(
  counts: readonly RequestCount[],
  { copy, fetch }: Readonly<Record<'copy' | 'fetch', Pick<RemoteQuota, 'throttledMs'>>>,
): StoreRequests[] {
  const delays: Record<string, number> = { PUT: copy.throttledMs, GET: fetch.throttledMs }
  return counts.map((count) => {
    const values = { ...count, throttledMs: Math.ceil(delays[count.kind] ?? 0) }
    return withNumbers(count.kind, (name) => BigInt(values[name]))
  })
}

export async function fetchStoreRequests({
  metadata,
  operations,
}: StorageSources): Promise<ClusterRequests> {
  const brokers = [...metadata.image.brokers].sort(([a], [b]) => a - b)
  const reports = await Promise.all(
    brokers.map(async ([nodeId, { isFenced }]) =>
      isFenced ? undefined : operations.call(nodeId, storeRequestsOperation, {}),
    ),
  )
  const all = reports.flatMap((report) => report?.requests ?? [])
  return {
    requests: Array.from(
      Map.groupBy(all, ({ kind }) => kind),
      ([kind, group]) => withNumbers(kind, (name) => group.reduce((sum, it) => sum + it[name], 0n)),
    ),
    uncountedBrokerIds: brokers.flatMap(([nodeId], index) => (reports[index] ? [] : [nodeId])),
  }
}

function withNumbers(kind: string, numberOf: (name: (typeof numbers)[number]) => bigint) {
  const entries = numbers.map((name) => [name, numberOf(name)])
  return { kind, ...Object.fromEntries(entries) } as StoreRequests
}
