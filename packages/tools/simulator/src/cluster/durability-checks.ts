/**
 * Intercepts outgoing Raft messages and checks that the state they report is already durable (R1,
 * R5). The numbered rules are in docs/internals/REPLICATION.md.
 */
import type { MessageNetwork, MessageStream } from '@naru/base'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { RaftDisk } from './raft-disk.ts'

/** The wire form of a Raft message. */
interface WireMessage {
  readonly from: string
  readonly to: string
  readonly term: string
  readonly vote?: object
  readonly voteReply?: { readonly granted: boolean }
  readonly appendReply?: { readonly matchIndex: string; readonly rejected?: object }
  readonly heartbeatReply?: object
}

export function withDurabilityChecks(network: MessageNetwork, disk: RaftDisk): MessageNetwork {
  const intercept = (stream: MessageStream): MessageStream => ({
    get isConnecting() {
      return stream.isConnecting === true
    },
    get receivedBytes() {
      return stream.receivedBytes ?? 0
    },
    handle: (events) => stream.handle(events),
    send(message) {
      const { raft = [] } = message as { raft?: readonly WireMessage[] }
      for (const raftMessage of raft) checkDurable(raftMessage, disk)
      return stream.send(message)
    },
    end: () => stream.end(),
    reset: () => stream.reset(),
  })
  return {
    open: (address, service) => intercept(network.open(address, service)),
    listen: (address, accept) =>
      network.listen(address, (stream, service) => accept(intercept(stream), service)),
  }
}

function checkDurable(message: WireMessage, disk: RaftDisk): void {
  const { from, to, vote, voteReply, appendReply, heartbeatReply } = message
  const term = BigInt(message.term)
  const { hardState } = disk
  // A message from an earlier term may have been queued while the durable term advanced.
  if (hardState.term > term) return
  const isTermDurable = hardState.term === term
  if (voteReply?.granted === true) {
    checkInvariant(
      isTermDurable && hardState.vote === to,
      'vote is durable before it is granted',
      () => `${from} to ${to}`,
    )
  }
  if (vote !== undefined) {
    checkInvariant(
      isTermDurable && hardState.vote === from,
      'self-vote is durable before campaigning',
      () => from,
    )
  }
  if (appendReply !== undefined || heartbeatReply !== undefined) {
    checkInvariant(isTermDurable, 'term is durable before responding', () => from)
  }
  if (appendReply === undefined || appendReply.rejected !== undefined) return
  const { matchIndex } = appendReply
  checkInvariant(
    disk.lastIndex >= BigInt(matchIndex),
    'entries are durable before they are acknowledged',
    () => `${from} acknowledged ${matchIndex}, but its durable index is ${disk.lastIndex}`,
  )
}
