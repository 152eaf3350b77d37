/** A gRPC service: its proto definition and a handler for each method. */
import type { handleBidiStreamingCall, Server, UntypedServiceImplementation } from '@grpc/grpc-js'
import type { ServiceDefinition } from '@grpc/proto-loader'
import {
  loadDefinitions,
  type MethodName,
  type RequestOf,
  type ResponseOf,
  type ServiceName,
  type Services,
} from '@naru/proto'
import { type DuplexHandler, duplexCall } from './duplex-call.ts'
import { withValidatingDecoder } from './request-decoder.ts'
import { type StreamHandler, type StreamPorts, streamCall } from './stream-call.ts'
import { decodedInTurn } from './turn-gate.ts'
import { type UnaryHandler, unaryCall } from './unary-call.ts'

/**
 * The implementation of service `S`, with one handler for each of its methods. Messages have their
 * generated types, unless `Codecs` has a custom codec for them.
 */
export type Service<S extends ServiceName, Codecs = unknown> = Omit<
  AnyService,
  'unary' | 'streams' | 'duplex' | 'raw' | 'codecs'
> & { readonly name: S } & Section<'codecs', Codecs> &
  Section<'unary', UnaryHandlers<S, Codecs>> &
  Section<'streams', StreamHandlers<S, Codecs>> &
  (Section<'duplex', DuplexHandlers<S, Codecs>> | Section<'raw', RawHandlers<S>>)

/** A property that is required unless it would be empty. */
type Section<Name extends string, T> = keyof T extends never ? unknown : Readonly<Record<Name, T>>

export type UnaryHandlers<S extends ServiceName, C = unknown> = {
  [M in MethodName<S, 'Unary'>]: UnaryHandler<Request<S, M, C>, Response<S, M, C>>
}
type StreamHandlers<S extends ServiceName, C> = {
  [M in MethodName<S, 'ServerStreaming'>]: StreamHandler<Request<S, M, C>, Response<S, M, C>>
}
type DuplexHandlers<S extends ServiceName, C> = {
  [M in MethodName<S, 'BidiStreaming'>]: DuplexHandler<Request<S, M, C>, Response<S, M, C>>
}
type RawHandlers<S extends ServiceName> = {
  [M in MethodName<S, 'BidiStreaming'>]: handleBidiStreamingCall<RequestOf<S, M>, ResponseOf<S, M>>
}

type Request<S extends ServiceName, M extends keyof Services[S], Codecs> =
  Codecs extends Record<M, { request(bytes: Buffer): infer T }> ? NonNullable<T> : RequestOf<S, M>
type Response<S extends ServiceName, M extends keyof Services[S], Codecs> =
  Codecs extends Record<M, { response(message: infer T): unknown }> ? T : ResponseOf<S, M>

/** A {@link Service} with its message types erased, as the server registers it. */
export interface AnyService {
  readonly name: ServiceName
  /** {@link UnaryHandler} by method. */
  readonly unary?: object
  /** {@link StreamHandler} by method. */
  readonly streams?: object
  /** {@link DuplexHandler} by method. */
  readonly duplex?: object
  /** Plain grpc-js handlers, registered without a wrapper. */
  readonly raw?: object
  /** Custom codecs by method. */
  readonly codecs?: Readonly<Record<string, MethodCodecs>>
  /** Disables the stall timeout of server streams, so a client may stop reading indefinitely. */
  readonly allowsSlowClients?: boolean
}

/** A codec returns undefined to fall back to the proto-loader codec. */
export interface MethodCodecs {
  /** Throws on malformed messages and invalid UTF-8. */
  request?(bytes: Buffer): object | undefined
  response?(message: object): Buffer | undefined
}

/** Handlers see 64-bit integers as strings, and unset optional fields as absent. */
export function addService(server: Server, ports: StreamPorts, service: AnyService): void {
  const { unary = {}, streams = {}, duplex = {}, allowsSlowClients = false } = service
  const implementation: UntypedServiceImplementation = { ...service.raw }
  for (const [method, handler] of Object.entries(unary)) {
    implementation[method] = unaryCall(ports, handler as UnaryHandler<object, object>)
  }
  for (const [method, handler] of Object.entries(streams)) {
    implementation[method] = streamCall(
      ports,
      handler as StreamHandler<object, object>,
      allowsSlowClients,
    )
  }
  for (const [method, handler] of Object.entries(duplex)) {
    implementation[method] = duplexCall(ports, handler as DuplexHandler<object, object>)
  }
  server.addService(loadDefinition(service), implementation)
}

function loadDefinition({ name, raw = {}, codecs = {} }: AnyService): ServiceDefinition {
  const loaded = loadDefinitions(name)
  const methods = Object.entries(loaded[name] as ServiceDefinition)
  return Object.fromEntries(
    methods.map(([method, definition]) => {
      if (method in raw) return [method, definition]
      const { request, response } = codecs[method] ?? {}
      const { responseSerialize: encode } = definition
      const responseSerialize = (message: object) => response?.(message) ?? encode(message)
      const { requestDeserialize } = withValidatingDecoder(definition, loaded, request)
      const codec = { responseSerialize, requestDeserialize: decodedInTurn(requestDeserialize) }
      return [method, { ...definition, ...codec }]
    }),
  )
}
