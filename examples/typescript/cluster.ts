/** The connection to a cluster: addresses, TLS, login and failover, for one call at a time. */
import { randomInt } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client, credentials, Metadata, type ServiceError, status } from '@grpc/grpc-js'

const { NARU_GRPC, NARU_GRPC_CA, NARU_GRPC_USERNAME, NARU_GRPC_PASSWORD = '' } = process.env
const addresses = (NARU_GRPC || 'localhost:9192,localhost:9193,localhost:9194').split(',')
const transport = NARU_GRPC_CA
  ? credentials.createSsl(readFileSync(NARU_GRPC_CA))
  : credentials.createInsecure()

/** The metadata of every call. */
export const login = new Metadata()
if (NARU_GRPC_USERNAME) {
  const secret = Buffer.from(`${NARU_GRPC_USERNAME}:${NARU_GRPC_PASSWORD}`).toString('base64')
  login.set('authorization', `Basic ${secret}`)
}

const stop = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, function onSignal() {
    stop.abort()
    // Under `npm run`, one Ctrl-C arrives twice: from the terminal and from npm.
    setTimeout(() => process.off(signal, onSignal), 500).unref()
  })
}
/** Aborted by the first Ctrl-C. The second one ends the process at once. */
export const stopping: AbortSignal = stop.signal

const retriable = [
  status.UNAVAILABLE,
  status.DEADLINE_EXCEEDED,
  status.RESOURCE_EXHAUSTED,
  status.ABORTED,
  // What proxies make of a broken stream.
  status.INTERNAL,
  status.UNKNOWN,
  status.CANCELLED,
]

let current = randomInt(addresses.length)
let client = connect()
let hasReachedBroker = false
let failures = 0

function connect(): Client {
  return new Client(addresses[current] as string, transport, {
    // Without this, a new client could inherit the half-open connection of the last one.
    'grpc.use_local_subchannel_pool': 1,
    // For a DNS name with several addresses.
    'grpc.service_config': JSON.stringify({ loadBalancingConfig: [{ round_robin: {} }] }),
    'grpc.max_reconnect_backoff_ms': 1_000,
    'grpc.keepalive_time_ms': 10_000,
    'grpc.max_receive_message_length': -1,
  })
}

/** Notes whether headers or trailers have come from a broker, rather than from a proxy. */
export function noteResponse(metadata?: Metadata): void {
  if (metadata?.get('naru-request-id').length) hasReachedBroker = true
}

/** Resets the backoff and the timeouts. */
export function noteProgress(): void {
  failures = 0
}

/** Stretches a timeout up to fourfold after consecutive failures, so that a slow link works. */
export function stretched(timeoutMs: number): number {
  return timeoutMs * Math.min(1 + failures / 4, 4)
}

/** Repeats an attempt, each time on a new connection to the next address. */
export async function retry<T>(
  limitMs: number,
  attempt: (client: Client) => Promise<T>,
): Promise<T> {
  const startMs = Date.now()
  for (;;) {
    try {
      return await attempt(client)
    } catch (error) {
      const { code, message, metadata } = error as ServiceError
      if (!retriable.includes(code) || stopping.aborted) throw error
      noteResponse(metadata)
      if (failures % 10 === 0) console.error(`${addresses[current]}: ${message}; retrying`)
      client.close()
      current = (current + 1) % addresses.length
      client = connect()
      await sleep(Math.min(100 * 2 ** failures++, 1_000) * (0.5 + Math.random() / 2))
      // If no broker has ever responded, an address or a certificate is probably wrong.
      if (Date.now() - startMs > (hasReachedBroker ? limitMs : 10_000)) throw error
    }
  }
}
