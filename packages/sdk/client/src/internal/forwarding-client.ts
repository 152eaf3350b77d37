import type { Address } from '@naru/base'
import type { ForwardedIdentity } from '@naru/protocol'
import type { GroupListing } from '../admin/group-views.ts'
import { listGroupsLazily } from '../admin/list-groups.ts'
import { Client } from '../client.ts'
import { Cluster } from '../cluster.ts'
import { type ConnectOptions, resolveOptions } from '../connect.ts'
import {
  type FetchedRecords,
  type FetchFrom,
  type FetchLimits,
  fetchOnce,
} from '../consumer/single-fetch.ts'
import type { LocalAppend } from '../encoded-batch.ts'
import { type GroupConsumerOptions, resolveGroupSettings } from '../groups/group-member.ts'
import type { SubscribeOptions } from '../groups/group-record.ts'
import { GroupSession } from '../groups/group-session.ts'
import type { MemberHost } from '../groups/membership.ts'
import { ShareConsumer, type ShareConsumerOptions } from '../queues/share-consumer.ts'
import type { Security } from '../security/security.ts'

export interface ForwardingOptions extends ConnectOptions {
  readonly forwardedFor: ForwardedIdentity
  readonly security?: Security | undefined
  readonly appendLocal?: LocalAppend | undefined
}

/**
 * The client with which a broker serves a gRPC caller through the Kafka protocol. It *forwards* the
 * caller's identity, so that the caller's ACLs apply. Connects lazily.
 */
export class ForwardingClient extends Client {
  readonly #cluster: Cluster

  constructor(
    broker: Address,
    { forwardedFor, appendLocal, security, ...options }: ForwardingOptions,
  ) {
    const cluster = new Cluster({
      // Tracing would add headers, but records must be stored as the caller sent them.
      ...resolveOptions([broker], { ...options, tracing: false }),
      forwardedFor,
      appendLocal,
      security,
    })
    super(cluster)
    this.#cluster = cluster
  }

  /** Joins a consumer group, whose records are wrappers of runs. The caller must call `leave`. */
  joinGroup(
    topics: readonly string[],
    options: GroupConsumerOptions & SubscribeOptions,
    host: MemberHost,
  ): GroupSession<Buffer, Buffer> {
    const settings = resolveGroupSettings(topics, { ...options, protocol: 'consumer' })
    return new GroupSession(this.#cluster, { ...settings, host, asRuns: true })
  }

  /** Like `fetch`, but the records are wrappers of runs, of which the last may cross `maxBytes`. */
  fetchRuns(from: FetchFrom, limits: FetchLimits, signal: AbortSignal): Promise<FetchedRecords> {
    return fetchOnce(this.#cluster.withSignal(signal), from, limits, { asRuns: true })
  }

  /** The groups of all brokers, unsorted. They can be iterated once, which decodes them. */
  listGroups(signal: AbortSignal): Promise<Iterable<GroupListing>> {
    return listGroupsLazily(this.#cluster.withSignal(signal))
  }

  /** Joins a share group. The caller must close the result. */
  shareConsumer(options: ShareConsumerOptions): ShareConsumer {
    return new ShareConsumer(this.#cluster, options)
  }
}
