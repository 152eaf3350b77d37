import type { Address } from '@naru/base'

/**
 * Listener name under which a broker registers its inter-broker address. Not a valid Kafka listener
 * name, so it cannot collide.
 */
export const internalListener = 'naru.internal'

export interface QuorumSettings {
  /**
   * `controller.quorum.voters`: the initial voters. If empty, this node is the only voter unless it
   * joins an existing cluster.
   */
  readonly voters: ReadonlyMap<number, Address>
  /** `controller.quorum.bootstrap.servers`: where to look for an existing quorum. */
  readonly bootstrapServers: readonly Address[]
  readonly electionTimeoutMs: number
  /**
   * `naru.quorum.await.survivors`: whether a node that is not among `voters` may hold a metadata
   * log, so that forming a new cluster has to wait for its contact. Default: true.
   */
  readonly awaitsSurvivors?: boolean
  /** The internal listener. Undefined for a single broker. */
  readonly listen: Address | undefined
  /** The address advertised to peers. Port 0 means the bound port. */
  readonly advertised: Address
  /** Per-node overrides of advertised addresses. */
  readonly peerAddresses: ReadonlyMap<number, Address>
}
