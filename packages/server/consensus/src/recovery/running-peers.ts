import { type Address, type Clock, type MessageNetwork, silentLogger } from '@naru/base'
import type { PeerHandshake } from '../peers/frame.ts'
import { Peers } from '../peers/peers.ts'

/** A broker of the same cluster that is running with a metadata log. */
export interface RunningPeer {
  readonly nodeId: number
  /** Time of the quorum recovery that its log descends from; 0 if there was none. */
  readonly recoveredAtMs: bigint
}

/**
 * Finds the nodes that still run with a metadata log, which a quorum recovery would supersede. The
 * handshake claims an empty log, so that no peer concludes from it that its own log is outdated.
 */
export async function findRunningPeers(
  { network, clock }: { readonly network: MessageNetwork; readonly clock: Clock },
  self: Omit<PeerHandshake, 'isEmpty' | 'recoveredAtMs'>,
  addresses: readonly Address[],
): Promise<RunningPeer[]> {
  await using peers = new Peers({
    network,
    clock,
    logger: silentLogger,
    self: () => ({ ...self, isEmpty: true, recoveredAtMs: '0' }),
    addressOf: () => undefined,
  })
  const running = new Map<number, RunningPeer>()
  const distinct = new Map(addresses.map((address) => [`${address.host}:${address.port}`, address]))
  for (const peer of await Promise.all(distinct.values().map((it) => peers.handshake(it)))) {
    if (typeof peer !== 'object' || peer.isEmpty) continue
    running.set(peer.nodeId, { nodeId: peer.nodeId, recoveredAtMs: BigInt(peer.recoveredAtMs) })
  }
  return [...running.values()].sort((a, b) => a.nodeId - b.nodeId)
}
