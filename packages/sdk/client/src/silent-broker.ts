import type { Address } from '@naru/base'
import type { Cluster } from './cluster.ts'
import { NaruError } from './errors.ts'

/** Long enough for the handshake with a busy broker. */
const timeoutMs = 5000

/**
 * Whether a new connection gets no response, as from a host that hangs, is cut off or is gone.
 * A client with a request to that broker then waits for its own timeout. A refused connection or a
 * failed login counts as a response.
 */
export async function isSilent(cluster: Cluster, address: Address): Promise<boolean> {
  const connections = cluster.dedicatedConnections()
  const timer = cluster.clock.setTimer(timeoutMs, () => void connections.close())
  try {
    await connections.get(address)
    return false
  } catch (error) {
    if (!NaruError.is(error)) throw error
    const isUnreachable = error.reason === 'NO_ROUTE' || error.reason === 'UNKNOWN_HOST'
    return isUnreachable || error.code === 'NARU_TIMEOUT' || error.code === 'NARU_CLOSED'
  } finally {
    timer.cancel()
    await connections.close()
  }
}
