/** Connects through a `socketFactory`, because kafkajs passes `ssl` to Node unchanged. */
import net from 'node:net'
import tls from 'node:tls'
import { type ByteSocket, type ByteTransport, TransportError } from '@naru/base'
import { systemClock, TcpSocket } from '@naru/platform'
import { trustOptions } from '@naru/platform/trust'
import type { ISocketFactory, KafkaConfig } from './types/client.ts'

const keepAliveDelayMs = 60_000

export function createTransport(
  ssl: KafkaConfig['ssl'],
  timeoutMs: number,
  socketFactory: ISocketFactory = openSocket,
): Pick<ByteTransport, 'connect'> {
  const options = (ssl === true ? {} : ssl || null) as tls.ConnectionOptions
  return {
    connect({ host, port }) {
      const { promise, resolve, reject } = Promise.withResolvers<ByteSocket>()
      // A factory may call back before it returns the socket.
      const onConnect = () => queueMicrotask(() => resolve(new FactorySocket(socket)))
      const socket = socketFactory({ host, port, ssl: options, onConnect })
      const timer = systemClock.setTimer(timeoutMs, () => {
        reject(new TransportError('ETIMEDOUT', `No connection after ${timeoutMs} ms`))
        socket.destroy()
      })
      socket.on('error', (error) => reject(transportError(error)))
      socket.once('close', () => reject(new TransportError('ECONNRESET', 'Connection closed')))
      return promise.finally(() => timer.cancel())
    },
  }
}

/** An application that sets `allowPartialTrustChain` itself gets Node's behavior. */
function trustOf(ssl: tls.ConnectionOptions) {
  return ssl.allowPartialTrustChain === undefined ? trustOptions(ssl.ca) : {}
}

const openSocket: ISocketFactory = ({ host, port, ssl, onConnect }) => {
  // RFC 6066 §3 forbids an IP address as the server name.
  const serverName = net.isIP(host) === 0 && { servername: host }
  const socket = ssl
    ? tls.connect({ host, port, ...serverName, ...ssl, ...trustOf(ssl) }, onConnect)
    : net.connect({ host, port }, onConnect)
  return socket.setNoDelay(true).setKeepAlive(true, keepAliveDelayMs)
}

/** A socket that need not be TCP, and so cannot send a reset. */
class FactorySocket extends TcpSocket {
  readonly #socket: net.Socket

  constructor(socket: net.Socket) {
    super(socket)
    this.#socket = socket
  }

  override reset(): void {
    this.#socket.destroy()
  }
}

/** An error without an errno name comes from TLS, such as an untrusted certificate. */
function transportError(error: NodeJS.ErrnoException): TransportError {
  const { code = 'ECONNRESET', message } = error
  return new TransportError(/^E(?!RR_|PROTO$)/.test(code) ? code : 'ETLS', message, error)
}
