import { type Clock, TimeSlicer } from '@naru/base'
import type { Partitions } from '@naru/replicas'
import type { BrokerOperations } from '@naru/rpc/operations'
import { memoize } from '../memoize.ts'
import type { Samples } from '../samples.ts'
import { backlogOperation, boundedBacklogOperation } from './backlog-protocol.ts'
import { BacklogService } from './backlog-service.ts'
import { ConsumerLag, type ConsumerLagOptions, collectLag } from './consumer-lag.ts'
import { collectShareBacklog, ShareBacklog, type ShareBacklogOptions } from './share-backlog.ts'

/** Measuring lag costs other brokers reads, so it is repeated less often than a scrape. */
const maxAgeMs = 3_000

export interface LagCollectorOptions
  extends Omit<ConsumerLagOptions & ShareBacklogOptions, 'slicer'> {
  readonly partitions: Partitions
  readonly operations: BrokerOperations
  readonly clock: Clock
}

/** Serves the backlog operations, and collects the lag of this broker's groups. */
export function lagCollector(sources: LagCollectorOptions): (samples: Samples) => Promise<void> {
  const { clock, operations } = sources
  const options = { ...sources, slicer: new TimeSlicer(clock) }
  const service = new BacklogService(options)
  operations.register(backlogOperation, async ({ queries }) => ({
    backlogs: await service.describe(queries),
  }))
  operations.register(boundedBacklogOperation, async ({ queries }) => ({
    backlogs: await service.describe(queries),
  }))
  const consumers = new ConsumerLag(options)
  const shares = new ShareBacklog(options)
  const measure = memoize(clock, maxAgeMs, () =>
    Promise.all([consumers.measure(), shares.measure()]),
  )
  return async (samples) => {
    const [lag, backlog] = await measure()
    collectLag(samples, lag)
    collectShareBacklog(samples, backlog)
  }
}
