/**
 * Tunnels the Kafka protocol through `naru.v1.KafkaService`, for clients limited to the gRPC port.
 */
import { type StatusObject, status } from '@grpc/grpc-js'
import { type Address, type ByteSocket, type Clock, TransportError } from '@naru/base'
import { MessageSocket } from '@naru/platform'
import { loadService } from '@naru/proto'
import { formatAddress } from '../connection/diagnosis.ts'
import { NaruError } from '../errors.ts'
import type { Security } from '../security/security.ts'
import { callMetadata, openChannel } from './grpc-channel.ts'

const windowBytes = 4 << 20
/** How long a broker has to end a call that the client has ended. */
const lingerMs = 1_000
const unknownAddress: Address = { host: '', port: 0 }

export async function connectOverGrpc(
  address: Address,
  { clock, timeoutMs, security }: { clock: Clock; timeoutMs: number; security?: Security },
): Promise<ByteSocket> {
  const { path, requestSerialize, responseDeserialize } =
    loadService('naru.v1.KafkaService').Connect
  const metadata = await callMetadata(security)
  const client = await openChannel(address, security, {
    'grpc-node.flow_control_window': windowBytes,
  })
  const call = client.makeBidiStreamRequest(
    path,
    requestSerialize,
    responseDeserialize,
    metadata,
    {},
  )
  const reset = () => call.cancel()
  const socket = new MessageSocket({
    messages: call,
    remote: address,
    local: unknownAddress,
    reset,
  })
  return new Promise((resolve, reject) => {
    let timer = clock.setTimer(timeoutMs, () => {
      reject(
        new TransportError(
          'ETIMEDOUT',
          `Connection to ${formatAddress(address)} timed out after ${timeoutMs} ms`,
        ),
      )
      call.cancel()
    })
    call.once('metadata', () => {
      timer.cancel()
      resolve(Object.assign(socket, { isAuthenticated: true }))
    })
    // The open call of a hung broker would keep the process alive.
    call.once('finish', () => {
      timer = clock.setTimer(lingerMs, reset)
    })
    // The `status` event reports the same error.
    call.on('error', () => {})
    call.on('status', (finalStatus: StatusObject) => {
      timer.cancel()
      const error = errorOf(finalStatus)
      reject(finalStatus.code === status.UNAUTHENTICATED ? loginError(address, error) : error)
      socket.handleClose(finalStatus.code === status.OK ? undefined : error)
      client.close()
    })
  })
}

function loginError(address: Address, { message }: Error): NaruError {
  const text = `${formatAddress(address)} rejected the login: ${message}`
  return new NaruError('NARU_AUTHENTICATION', text, { reason: 'AUTHENTICATION_FAILED', address })
}

function errorOf({ code, details }: StatusObject): TransportError {
  if (code === status.UNIMPLEMENTED) {
    return new TransportError(
      'EPROTO',
      `The server does not implement naru.v1.KafkaService: ${details}`,
    )
  }
  if (/certificate|SSL routines/.test(details)) return new TransportError('ETLS', details)
  const errno = /\b(ECONNREFUSED|ENOTFOUND|ECONNRESET|ETIMEDOUT)\b/.exec(details)?.[1]
  return new TransportError(errno ?? 'ECONNRESET', details)
}
