import { type Client, type Metadata, type ServiceError, status } from '@grpc/grpc-js'
import type { Address, Clock } from '@naru/base'
import { type KafkaError, kafkaErrors } from '@naru/model'
import {
  loadService,
  type MethodName,
  type RequestOf,
  type ResponseOf,
  type ServiceName,
  type Services,
} from '@naru/proto'
import { formatAddress } from '../connection/diagnosis.ts'
import { brokerError, closedError, NaruError } from '../errors.ts'
import type { Security } from '../security/security.ts'
import { errorReason } from './error-reason.ts'
import { callMetadata, openChannel } from './grpc-channel.ts'
import { SharedChannels } from './shared-channels.ts'

export interface GrpcCall<S extends ServiceName, M extends keyof Services[S]> {
  readonly service: S
  readonly method: M
  readonly request: RequestOf<S, M>
  /** Names the operation in error messages: "Cannot <operation>". */
  readonly operation: string
  readonly clock: Clock
  readonly timeoutMs: number
  readonly security?: Security | undefined
  /** Cancels the call. */
  readonly signal: AbortSignal
}

interface WatchOptions {
  /** Called when the broker accepts the call. */
  readonly onOpen: () => void
}

/** The channels of each client, by the signal that aborts when it is closed. */
const clientChannels = new WeakMap<AbortSignal, SharedChannels<Client>>()

/**
 * Makes a unary call, and maps gRPC errors to `NaruError`. Calls with the same `signal` share their
 * connections, so they must have the same `security`.
 */
export async function callService<S extends ServiceName, M extends MethodName<S, 'Unary'>>(
  address: Address,
  call: GrpcCall<S, M>,
): Promise<ResponseOf<S, M>> {
  const channels = clientChannels.get(call.signal) ?? new SharedChannels()
  clientChannels.set(call.signal, channels)
  const metadata = await callMetadata(call.security)
  return channels.use(
    address,
    () => openChannel(address, call.security),
    (client) => callUnary({ client, metadata, address }, call),
  )
}

async function callUnary<S extends ServiceName, M extends MethodName<S, 'Unary'>>(
  { client, metadata, address }: { client: Client; metadata: Metadata; address: Address },
  call: GrpcCall<S, M>,
): Promise<ResponseOf<S, M>> {
  const { path, requestSerialize, responseDeserialize } = loadService(call.service)[call.method]
  const options = { deadline: call.clock.now() + call.timeoutMs }
  let cancel = () => {}
  try {
    return await new Promise((resolve, reject) => {
      if (call.signal.aborted) throw closedError('client')
      const callback = (error: ServiceError | null, response?: ResponseOf<S, M>) =>
        error === null
          ? resolve(response as ResponseOf<S, M>)
          : reject(toNaruError(error, address, call))
      const request = client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        call.request,
        metadata,
        options,
        callback,
      )
      cancel = () => {
        reject(closedError('client').withUnknownOutcome())
        request.cancel()
      }
      call.signal.addEventListener('abort', cancel)
    })
  } finally {
    call.signal.removeEventListener('abort', cancel)
  }
}

/**
 * Makes a server-streaming call that ends when the signal aborts. Fails if the response headers or
 * a keepalive ping time out.
 */
export async function* watchService<
  S extends ServiceName,
  M extends MethodName<S, 'ServerStreaming'>,
>(address: Address, call: GrpcCall<S, M> & WatchOptions): AsyncGenerator<ResponseOf<S, M>> {
  const { clock, timeoutMs, signal, onOpen } = call
  const { path, requestSerialize, responseDeserialize } = loadService(call.service)[call.method]
  const metadata = await callMetadata(call.security)
  const client = await openChannel(address, call.security, {
    'grpc.keepalive_time_ms': timeoutMs,
    'grpc.keepalive_timeout_ms': timeoutMs,
  })
  const stream = client.makeServerStreamRequest(
    path,
    requestSerialize,
    responseDeserialize,
    call.request,
    metadata,
  )
  const cancel = () => stream.cancel()
  let isTimedOut = false
  const timer = clock.setTimer(timeoutMs, () => {
    isTimedOut = true
    cancel()
  })
  stream.once('metadata', () => {
    timer.cancel()
    onOpen()
  })
  signal.addEventListener('abort', cancel)
  if (signal.aborted) cancel()
  try {
    for await (const message of stream) yield message
  } catch (error) {
    if (isTimedOut) throw timeoutError(address, timeoutMs, error)
    if (!signal.aborted) throw toNaruError(error as ServiceError, address, call)
  } finally {
    timer.cancel()
    signal.removeEventListener('abort', cancel)
    cancel()
    client.close()
  }
}

function toNaruError(
  error: ServiceError,
  address: Address,
  { operation, timeoutMs }: { readonly operation: string; readonly timeoutMs: number },
): NaruError {
  const [bytes] = error.metadata.get('grpc-status-details-bin')
  const reason = Buffer.isBuffer(bytes) ? errorReason(bytes) : undefined
  const kafka = (kafkaErrors as Readonly<Record<string, KafkaError>>)[reason ?? '']
  const endpoint = `gRPC at ${formatAddress(address)}`
  if (kafka !== undefined) return brokerError(kafka, operation, { message: error.details, address })
  if (error.code === status.DEADLINE_EXCEEDED) return timeoutError(address, timeoutMs, error)
  if (error.code === status.UNIMPLEMENTED) {
    const text = `${endpoint} does not implement the method: ${error.details}`
    return new NaruError('NARU_UNSUPPORTED', text, {
      reason: 'UNSUPPORTED_API',
      address,
      cause: error,
    })
  }
  const isUnsent = error.code === status.UNAVAILABLE && neverConnected.test(error.details)
  const text = `${endpoint} ${isUnsent ? 'cannot be reached' : 'closed the connection'}: ${error.details}`
  const details = isUnsent
    ? ({ reason: 'NO_ROUTE', outcome: 'not-applied' } as const)
    : ({ reason: 'CONNECTION_LOST', outcome: 'unknown' } as const)
  return new NaruError('NARU_UNREACHABLE', text, { ...details, address, cause: error })
}

function timeoutError(address: Address, timeoutMs: number, cause: unknown): NaruError {
  const text = `gRPC at ${formatAddress(address)} did not respond in ${timeoutMs} ms`
  const options = { reason: 'REQUEST_TIMEOUT', address, outcome: 'unknown', cause } as const
  return new NaruError('NARU_TIMEOUT', text, options)
}

/** Matches the grpc-js errors for a connection that was never established. */
const neverConnected = /^(No connection established|Name resolution failed)/
