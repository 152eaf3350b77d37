import type { GroupListing } from '@naru/client'
import { isInternalTopic, schemasTopic } from '@naru/model'
import type { ClusterState } from '@naru/monitoring'
import type { ConnectFacts } from './flow/facts.ts'

/** The default names of the services' stores. */
const reservedTopics = new Set([
  schemasTopic,
  '_idempotency_keys',
  '_mirror-configs',
  '_mirror-offsets',
  '_mirror-state',
  'connect-configs',
  'connect-offsets',
  'connect-status',
  'default_ksql_processing_log',
])

/** SQL and the console, Confluent's services, and the heartbeats of change capture. */
const reservedPrefixes = ['_naru-', '_confluent-', '__debezium-heartbeat.']

/** The groups in which Connect workers, mirror workers and registries coordinate. */
const serviceProtocols = new Set(['connect', 'mirror', 'sr'])

const hasReservedPrefix = (name: string) => reservedPrefixes.some((it) => name.startsWith(it))

/** Whether counts, rates and the timeline cover the topic. Health covers every topic. */
export function isUserTopic(name: string): boolean {
  return !(isInternalTopic(name) || reservedTopics.has(name) || hasReservedPrefix(name))
}

export function withoutInternalTopics<State extends Pick<ClusterState, 'topics'>>(
  state: State,
): State {
  return { ...state, topics: state.topics.filter(({ name }) => isUserTopic(name)) }
}

/**
 * The topics and groups that the pages hide by default. A name is hidden only if it is reserved, or
 * a service reports it as its own. `_staging` and `connect-events` may well belong to a user.
 */
export class InternalNames {
  readonly #topics: ReadonlySet<string>
  readonly #groups: ReadonlySet<string | undefined>

  constructor(connect: ConnectFacts | undefined) {
    this.#topics = new Set(connect?.storageTopics)
    this.#groups = new Set(connect?.connectors.map(({ groupId }) => groupId))
  }

  hasTopic(name: string): boolean {
    return !isUserTopic(name) || this.#topics.has(name)
  }

  hasGroup({ groupId, protocolType }: Pick<GroupListing, 'groupId' | 'protocolType'>): boolean {
    const isReserved = serviceProtocols.has(protocolType) || hasReservedPrefix(groupId)
    return isReserved || this.#groups.has(groupId)
  }
}
