import type { Services } from './generated/services.ts'

/** A fully qualified service name, such as `naru.v1.ProducerService`. */
export type ServiceName = keyof Services

export type RpcKind = 'Unary' | 'ServerStreaming' | 'BidiStreaming'

/** The methods of a service, optionally only those of one kind. */
export type MethodName<S extends ServiceName, Kind extends RpcKind = RpcKind> = {
  [M in keyof Services[S]]: Services[S][M] extends { kind: Kind } ? M : never
}[keyof Services[S]]

export type RequestOf<S extends ServiceName, M extends keyof Services[S]> = Services[S][M] extends {
  request: infer Request
}
  ? Request
  : never

export type ResponseOf<
  S extends ServiceName,
  M extends keyof Services[S],
> = Services[S][M] extends {
  response: infer Response
}
  ? Response
  : never
