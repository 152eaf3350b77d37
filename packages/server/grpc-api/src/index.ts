export { type ForwardingLogin, type LocalAppend, loadLoginParser } from './forwarding.ts'
export type { GrpcApi, GrpcApiOptions } from './grpc-api.ts'
export { createGrpcApi } from './grpc-api.ts'
export { grpcListener, grpcListenerFor } from './grpc-listener.ts'
