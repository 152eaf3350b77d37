/** A gRPC service: its proto definition and a handler for each method. */
import { fileURLToPath } from 'node:url'
import type { Server, UntypedServiceImplementation } from '@grpc/grpc-js'
import { loadSync, type ServiceDefinition } from '@grpc/proto-loader'
import { type DuplexHandler, duplexCall } from './duplex-call.ts'
import { withValidatingDecoder } from './request-decoder.ts'
import { type StreamHandler, type StreamPorts, streamCall } from './stream-call.ts'
import { type UnaryHandler, unaryCall } from './unary-call.ts'

export interface Service {
  /** The fully qualified service name. */
  readonly name: string
  /** The .proto file, relative to `proto/`. */
  readonly file: string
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
  readonly request?: (bytes: Buffer) => object | undefined
  readonly response?: (message: object) => Buffer | undefined
}

const directory = fileURLToPath(new URL('../../../../../proto', import.meta.url))

/** Handlers see 64-bit integers as strings, and unset optional fields as absent. */
export function addService(server: Server, ports: StreamPorts, service: Service): void {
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

function loadDefinition({ name, file, raw = {}, codecs = {} }: Service): ServiceDefinition {
  const options = { includeDirs: [directory], longs: String, enums: String, defaults: true }
  const loaded = loadSync(file, options)
  const methods = Object.entries(loaded[name] as ServiceDefinition)
  return Object.fromEntries(
    methods.map(([method, definition]) => {
      if (method in raw) return [method, definition]
      const { request, response } = codecs[method] ?? {}
      const { responseSerialize: encode } = definition
      const responseSerialize = (message: object) => response?.(message) ?? encode(message)
      return [method, withValidatingDecoder({ ...definition, responseSerialize }, loaded, request)]
    }),
  )
}
