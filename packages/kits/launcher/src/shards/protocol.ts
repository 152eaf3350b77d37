/**
 * The IPC messages, besides `ready`, between the shards of one host and their supervisor. A shard
 * sends `attached` once it has locked its directories. To respond for the whole host, a shard sends
 * `gather`. The supervisor then sends `request` to every shard, and returns their `report`s in
 * `gathered`.
 */
import type { ShardStatus } from '@naru/base'

/** The kind of report that only shows that a shard's event loop runs. */
export const ping = 'ping'

/** Each side has at most one request of a kind in flight, so the kind identifies the response. */
export type SupervisorMessage =
  | { readonly event: 'configure'; readonly config: unknown }
  | { readonly event: 'request'; readonly kind: string }
  | { readonly event: 'gathered'; readonly kind: string; readonly shards: readonly ShardStatus[] }
  // Carries a socket.
  | { readonly event: 'connection' }

export type ShardMessage =
  | { readonly event: 'attached' }
  | { readonly event: 'report'; readonly kind: string; readonly report?: unknown }
  | { readonly event: 'gather'; readonly kind: string }
