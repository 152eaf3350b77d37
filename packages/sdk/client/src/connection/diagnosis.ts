/** Diagnoses why an address does not respond like a Kafka broker. */
import { type Address, type ByteTransport, type Clock, TransportError } from '@naru/base'
import type { NaruErrorName } from '@naru/model'
import { NaruError } from '../errors.ts'

const excerptBytes = 48
const maxProbeTimeoutMs = 1_000

/** A minimal TLS 1.2 ClientHello. Every TLS server responds to it, if only with an alert. */
const clientHello = Buffer.concat([
  Buffer.from('160301002d010000290303', 'hex'),
  Buffer.alloc(32, 0x6e),
  Buffer.from('000002002f0100', 'hex'),
])
const httpRequest = Buffer.from('GET / HTTP/1.0\r\n\r\n')

interface ProbeOptions {
  readonly transport: Pick<ByteTransport, 'connect'>
  readonly clock: Clock
  readonly requestTimeoutMs: number
}

/** Builds the error for a failed connection attempt. */
export function unreachableError(address: Address, cause: unknown): NaruError {
  if (NaruError.is(cause)) return cause
  const hostPort = formatAddress(address)
  const code = cause instanceof TransportError ? cause.code : String(cause)
  if (code === 'ETLS') return tlsError(address, cause as TransportError)
  const [reason, text] = ((): [NaruErrorName, string] => {
    switch (code) {
      case 'ECONNREFUSED':
        return ['CONNECTION_REFUSED', `${hostPort} refused the connection`]
      case 'ENOTFOUND':
      case 'EAI_AGAIN':
        return ['UNKNOWN_HOST', `the host name ${address.host} cannot be resolved`]
      case 'ECONNRESET':
        return ['CLOSED_WITHOUT_RESPONSE', `${hostPort} closed the connection`]
      case 'ETIMEDOUT':
        return ['NO_ROUTE', `${hostPort} did not accept the connection in time`]
      default:
        return ['NO_ROUTE', `${hostPort} cannot be reached`]
    }
  })()
  return new NaruError('NARU_UNREACHABLE', `${text} (${code})`, { reason, address, cause })
}

export function tlsError(address: Address, cause: Error): NaruError {
  const text = `the TLS handshake with ${formatAddress(address)} failed: ${cause.message}`
  const reason = 'TLS_HANDSHAKE_FAILED'
  return new NaruError('NARU_AUTHENTICATION', text, { reason, address, cause })
}

/** Builds the error for a non-Kafka server from the first bytes it sent. */
export function notKafkaError(address: Address, received: Buffer, cause?: unknown): NaruError {
  const hostPort = formatAddress(address)
  if (isTls(received)) {
    const text = `${hostPort} speaks TLS (first byte 0x${received.toString('hex', 0, 1)}), and this connection is plaintext`
    return new NaruError('NARU_NOT_KAFKA', text, { reason: 'TLS_ON_PORT', address, cause })
  }
  if (isHttp(received)) {
    const text = `${hostPort} is an HTTP server, not a Kafka broker`
    return new NaruError('NARU_NOT_KAFKA', text, { reason: 'HTTP_ON_PORT', address, cause })
  }
  const text = `${hostPort} does not speak the Kafka protocol: it responded with ${excerpt(received)}`
  return new NaruError('NARU_NOT_KAFKA', text, { reason: 'NOT_KAFKA', address, cause })
}

/** Builds the error for an unreachable advertised address. */
export function advertisedAddressError(
  nodeId: number,
  address: Address,
  cause: NaruError,
): NaruError {
  const text = `broker ${nodeId} advertises ${formatAddress(address)}, and ${cause.message}`
  const hint = `Start broker ${nodeId} if it is down; if it runs, set its advertised.listeners to an address that this machine can reach`
  const reason = 'ADVERTISED_ADDRESS'
  return new NaruError('NARU_UNREACHABLE', text, { reason, address, hint, cause })
}

/** Probes a server with TLS and HTTP. Resolves with the first bytes of a recognized response. */
export async function probeOtherProtocols(
  address: Address,
  options: ProbeOptions,
): Promise<Buffer | undefined> {
  for (const probe of [clientHello, httpRequest]) {
    const received = await firstBytes(address, probe, options)
    if (received !== undefined && (isTls(received) || isHttp(received))) return received
  }
  return undefined
}

/** Formats an address as `host:port`, with brackets around an IPv6 host. */
export function formatAddress({ host, port }: Address): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}

async function firstBytes(
  address: Address,
  probe: Buffer,
  { transport, clock, requestTimeoutMs }: ProbeOptions,
): Promise<Buffer | undefined> {
  const timeoutMs = Math.min(maxProbeTimeoutMs, requestTimeoutMs)
  const socket = await transport.connect(address, timeoutMs).catch(() => undefined)
  if (socket === undefined) return undefined
  const received = await new Promise<Buffer | undefined>((resolve) => {
    const timer = clock.setTimer(timeoutMs, () => resolve(undefined))
    const finish = (bytes: Buffer | undefined) => {
      timer.cancel()
      resolve(bytes)
    }
    socket.handle({ data: finish, drain() {}, close: () => finish(undefined) })
    socket.write([probe])
  })
  socket.reset()
  return received
}

/** A TLS record begins with its type (alert 0x15 or handshake 0x16) and a major version of 3. */
function isTls(received: Buffer): boolean {
  return (received[0] === 0x15 || received[0] === 0x16) && received[1] === 3
}

/** A status line, or the page that some servers send without one. */
function isHttp(received: Buffer): boolean {
  return /^(HTTP\/|\s*<(!doctype )?html)/i.test(received.toString('latin1', 0, excerptBytes))
}

function excerpt(received: Buffer): string {
  const bytes = received.subarray(0, excerptBytes)
  const ellipsis = received.length > excerptBytes ? '…' : ''
  const text = bytes.toString('latin1').trimEnd()
  const isText = /^[\x20-\x7e\r\n\t]+$/.test(text)
  return isText ? `${JSON.stringify(text)}${ellipsis}` : `0x${bytes.toString('hex')}${ellipsis}`
}

export function isSameAddress(a: Address, b: Address): boolean {
  return a.host === b.host && a.port === b.port
}
