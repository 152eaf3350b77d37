import type { Address } from '@naru/base'
import type { TlsAcceptor, TlsClientOptions } from '@naru/platform/tls'

/** Mutual TLS between brokers. Both sides reject a certificate that is not a broker's. */
export interface PeerTls extends TlsClientOptions {
  readonly acceptor: Pick<TlsAcceptor, 'accept'>
  /** Reports why a connection to a peer failed, which its stream does not. */
  onHandshakeFailed?(peer: Address, error: Error): void
}
