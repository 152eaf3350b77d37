import { once } from 'node:events'
import type { Socket } from 'node:net'
import {
  type ChannelCredentials,
  type ChannelOptions,
  Client,
  type ClientDuplexStream,
  credentials,
  Metadata,
  type StatusObject,
  status as statusCodes,
} from '@grpc/grpc-js'
import type { Address, Clock, MessageStream, StreamService } from '@naru/base'
import type { HostLookups } from '@naru/platform'
import { startTls } from '@naru/platform/tls'
import type { FrameCodecs } from './frame-codec.ts'
import { HandshakeCredentials } from './grpc-internals.ts'
import { GrpcStream } from './grpc-stream.ts'
import { resolvedBy } from './host-resolver.ts'
import { lingerTimeoutMs, maxReceivedBytes, streamLimits } from './limits.ts'
import type { PeerSecurity, PeerTls } from './peer-security.ts'
import type { SetupDeadlines } from './setup-deadline.ts'
import { SocketMonitor } from './socket-monitor.ts'

const rejected = 'rejected; see login-failed in the logs of both nodes'

const options: ChannelOptions = {
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_retries': 0,
  // Otherwise a write completes before the connection is established.
  'grpc.per_rpc_retry_buffer_size': 0,
  'grpc.initial_reconnect_backoff_ms': 50,
  'grpc.max_reconnect_backoff_ms': 500,
  'grpc.max_receive_message_length': maxReceivedBytes,
  'grpc.enable_http_proxy': 0,
  'grpc.enable_channelz': 0,
  'grpc.service_config_disable_resolution': 1,
}

/** What the outgoing streams of a process share. */
export interface Dialer {
  readonly clock: Clock
  readonly security: PeerSecurity
  readonly lookups: HostLookups
  readonly deadlines: SetupDeadlines
}

/** Opens a stream on a dedicated connection. */
export function openStream(
  address: Address,
  service: StreamService,
  codecs: FrameCodecs,
  { clock, security, lookups, deadlines }: Dialer,
): MessageStream {
  const limits = streamLimits[service]
  const { tls, peerLogin } = security
  /** The step of the setup that is in progress. Undefined once the peer has accepted the stream. */
  let step: string | undefined = 'name lookup'
  /** The error of that step, which the status of the call obscures. */
  let failure: string | undefined
  const deadline = deadlines.start(address, {
    bytesRead: () => monitor.bytesRead,
    onTimeout: (timeoutMs) => stream.reset(`${step}: no response within ${timeoutMs} ms`),
  })
  const begin = (next: string) => {
    step = next
    deadline.onProgress()
  }
  const fail = (error: Error & { reason?: string }): never => {
    failure = error.reason ?? error.message
    throw error
  }
  const monitor = new SocketMonitor(() => begin('HTTP/2 handshake'))
  const lookup = async () => {
    const addresses = await lookups.addressesOf(address.host).catch(fail)
    begin('TCP connection')
    return addresses
  }
  /** A peer that closes at this stage has rejected our certificate or login, and is alive. */
  let isAwaitingAcceptance = false
  const handshake = async (plain: Socket) => {
    if (tls) begin('TLS handshake')
    const socket = tls ? await secure(plain, address, tls, monitor).catch(fail) : plain
    isAwaitingAcceptance = true
    if (peerLogin) begin('SASL login')
    if ((await peerLogin?.initiate(socket, address)) === false) fail(new Error(rejected))
    begin('HTTP/2 handshake')
    return socket
  }
  const channelCredentials =
    tls || peerLogin ? new HandshakeCredentials(handshake) : credentials.createInsecure()
  const { client, call } = monitor.capture(() =>
    connect(resolvedBy(address, lookup), channelCredentials, codecs.path, limits.windowBytes),
  )
  const stream: GrpcStream = new GrpcStream({
    call,
    encoder: codecs.request,
    decoder: codecs.response,
    limits,
    clock,
    isConnecting: () => step !== undefined,
    receivedBytes: () => monitor.bytesRead,
    abort: () => call.cancel(),
    onClose: () => {
      deadline.cancel()
      closeAfterLinger({ client, call }, monitor, clock)
    },
  })
  call.on('metadata', () => {
    deadline.cancel()
    deadlines.onResponse(address)
    step = undefined
    isAwaitingAcceptance = false
  })
  // The `status` event that follows carries the same error.
  call.on('error', () => {})
  call.on('status', ({ code, details }: StatusObject) => {
    const { isClosedByPeer, lastError } = monitor
    if (isClosedByPeer) deadlines.onResponse(address)
    const isGone = isClosedByPeer && !isAwaitingAcceptance
    const closure = isAwaitingAcceptance ? rejected : 'closed by the peer'
    const cause = failure ?? lastError ?? (isClosedByPeer ? closure : details)
    // Callers take `refused` as evidence that the peer's process has exited, which can start a
    // failover. `lost` leaves its state unknown, and so also covers a peer that has rejected us.
    const reason = code === statusCodes.UNAVAILABLE && isGone ? 'refused' : 'lost'
    stream.close(reason, step && `${step}: ${cause}`)
    client.close()
  })
  return stream
}

/** Gives the peer time to close the connection of a stream that has ended. */
function closeAfterLinger(
  { client, call }: ReturnType<typeof connect>,
  monitor: SocketMonitor,
  clock: Clock,
): void {
  monitor.stopCapturing()
  const linger = clock.setTimer(lingerTimeoutMs, () => {
    call.cancel()
    client.close()
    monitor.destroy()
  })
  monitor.onClose(() => linger.cancel())
}

async function secure(plain: Socket, address: Address, tls: PeerTls, monitor: SocketMonitor) {
  const socket = startTls(plain, { host: address.host, alpn: 'h2' }, tls)
  monitor.watchTls(socket)
  await once(socket, 'secureConnect').catch((error: Error) => {
    tls.onHandshakeFailed?.(address, error)
    throw error
  })
  return socket
}

function connect(
  resolved: ReturnType<typeof resolvedBy>,
  channelCredentials: ChannelCredentials,
  path: string,
  windowBytes: number,
) {
  const client = new Client(resolved.target, channelCredentials, {
    ...options,
    ...resolved.options,
    'grpc-node.flow_control_window': windowBytes,
  })
  const raw = (bytes: Buffer) => bytes
  const call: ClientDuplexStream<Buffer, Buffer> = client.makeBidiStreamRequest(
    path,
    raw,
    raw,
    new Metadata(),
    {},
  )
  return { client, call }
}
