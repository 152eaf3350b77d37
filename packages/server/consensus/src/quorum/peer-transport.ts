import type { Message } from '@naru/raft'

/** Best-effort transport between replicas: messages may be dropped silently. */
export interface PeerTransport {
  send(message: Message): void
}
