/**
 * Tunnels the Kafka protocol through `naru.v1.KafkaService`, for clients limited to the gRPC port.
 */
import { Client, credentials, Metadata, type StatusObject, status } from '@grpc/grpc-js'
import { type Address, type ByteSocket, type Clock, TransportError } from '@naru/base'
import { MessageSocket } from '@naru/platform'
import { loadService } from '@naru/proto'
import { formatAddress } from '../connection/diagnosis.ts'

const windowBytes = 4 << 20
const unknownAddress: Address = { host: '', port: 0 }

export function connectOverGrpc(
  address: Address,
  { clock, timeoutMs }: { readonly clock: Clock; readonly timeoutMs: number },
): Promise<ByteSocket> {
  const { path, requestSerialize, responseDeserialize } =
    loadService('naru.v1.KafkaService').Connect
  const client = new Client(formatAddress(address), credentials.createInsecure(), {
    'grpc.use_local_subchannel_pool': 1,
    'grpc.enable_retries': 0,
    'grpc-node.flow_control_window': windowBytes,
  })
  const call = client.makeBidiStreamRequest(
    path,
    requestSerialize,
    responseDeserialize,
    new Metadata(),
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
    const timer = clock.setTimer(timeoutMs, () => {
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
      resolve(socket)
    })
    // The `status` event reports the same error.
    call.on('error', () => {})
    call.on('status', (finalStatus: StatusObject) => {
      timer.cancel()
      const error = errorOf(finalStatus)
      reject(error)
      socket.handleClose(finalStatus.code === status.OK ? undefined : error)
      client.close()
    })
  })
}

function errorOf({ code, details }: StatusObject): TransportError {
  if (code === status.UNIMPLEMENTED) {
    return new TransportError(
      'EPROTO',
      `The server does not implement naru.v1.KafkaService: ${details}`,
    )
  }
  const errno = /\b(ECONNREFUSED|ENOTFOUND|ECONNRESET|ETIMEDOUT)\b/.exec(details)?.[1]
  return new TransportError(errno ?? 'ECONNRESET', details)
}
