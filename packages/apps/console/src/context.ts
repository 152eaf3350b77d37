import type { Access, ServiceContext } from '@naru/service-kit'
import type { Site } from './api-types.ts'
import type { Monitors } from './cluster/monitor.ts'
import type { consoleKeys } from './config.ts'
import type { EventStreams } from './http/event-streams.ts'
import type { RecordMemory } from './records/record-memory.ts'
import type { Trends } from './trends/recorder.ts'

export interface BrokerExit {
  readonly nodeId: number
  /** Epoch milliseconds. */
  readonly atMs: number
}

/** The launcher of a local cluster, which owns the brokers' processes. */
export interface Supervisor {
  status(): Promise<{
    readonly nodeIds: readonly number[]
    readonly running: readonly number[]
    readonly exits: readonly BrokerExit[]
  }>
  kill(nodeId: number): Promise<unknown>
  restart(nodeId: number): Promise<void>
}

/**
 * What the routes of one cluster share. It has no client, so that no route can use the console's
 * own permissions by accident.
 */
export interface ConsoleContext
  extends Pick<
    ServiceContext<typeof consoleKeys>,
    'anonymousFetch' | 'app' | 'config' | 'clock' | 'random' | 'resources'
  > {
  readonly site: Pick<Site, 'cluster' | 'clusters'>
  /** Covers the whole cluster, so a route must filter it by the caller's permissions. */
  readonly trends: Trends
  readonly memory: RecordMemory
  readonly monitors: Monitors
  readonly streams: EventStreams
  readonly supervisor: Supervisor | undefined
}

/** The route options for each kind of access. */
export const requires = {
  /** The brokers or the called service authorize each request, or filter its result. */
  user: { access: { operation: 'describe', resources: [] } satisfies Access },
  cluster: (operation: Access['operation']) => ({
    access: { operation, resources: [{ type: 'cluster' }] },
  }),
  topic: (operation: Access['operation']) => ({
    access: { operation, resources: [{ type: 'topic', param: 'topic' }] },
  }),
}
