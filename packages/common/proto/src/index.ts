export type { Duration, FieldMask, Timestamp } from './generated/google.ts'
export type { Services } from './generated/services.ts'
export {
  loadDefinitions,
  loadService,
  loadStatusCodec,
  protoDirectory,
  readDescriptorSet,
} from './loader.ts'
export type { MethodName, RequestOf, ResponseOf, RpcKind, ServiceName } from './service-types.ts'
