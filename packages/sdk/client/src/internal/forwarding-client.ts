import type { Address } from '@naru/base'
import type { ForwardedIdentity } from '@naru/protocol'
import type { GroupListing } from '../admin/group-views.ts'
import { listGroupsLazily } from '../admin/list-groups.ts'
import { Client } from '../client.ts'
import { Cluster } from '../cluster.ts'
import { type ConnectOptions, resolveOptions } from '../connect.ts'
import type { LocalAppend } from '../encoded-batch.ts'
import { GroupConsumer } from '../groups/group-consumer.ts'
import type { GroupConsumerOptions, RejoinHook } from '../groups/group-member.ts'
import { ShareConsumer, type ShareConsumerOptions } from '../queues/share-consumer.ts'
import type { Security } from '../security/security.ts'

export interface ForwardingOptions extends ConnectOptions {
  readonly forwardedFor: ForwardedIdentity
  readonly security?: Security | undefined
  readonly appendLocal?: LocalAppend | undefined
}

/** A client inside a broker that acts on behalf of one caller. Connects lazily. */
export class ForwardingClient extends Client {
  readonly #cluster: Cluster

  constructor(
    broker: Address,
    { forwardedFor, appendLocal, security, ...options }: ForwardingOptions,
  ) {
    const cluster = new Cluster({
      // A broker stores records as its caller sent them.
      ...resolveOptions([broker], { ...options, tracing: false }),
      forwardedFor,
      appendLocal,
      security,
    })
    super(cluster)
    this.#cluster = cluster
  }

  override consumer<K = Buffer, V = Buffer>({
    willRejoin,
    ...options
  }: GroupConsumerOptions<K, V> & RejoinHook): GroupConsumer<K, V> {
    return new GroupConsumer(this.#cluster, options, willRejoin && { willRejoin })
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
