export {
  createInjector,
  handleOf,
  internalsOf,
  isLeftByPeer,
  isReceivingMessage,
  onDataFrame,
  readWhenFlowing,
  resetStream,
  type SocketHandle,
  type StreamGate,
} from './grpc-internals.ts'
export { createGrpcNetwork } from './grpc-network.ts'
export { withWindow } from './server-window.ts'
export type { Message } from './wire/message-codec.ts'
export { decoder, encoder } from './wire/message-codec.ts'
export { countElements, findInvalidUtf8, shapeOf } from './wire/message-scan.ts'
export type { Field } from './wire/wire-fields.ts'
export { bool, bytes, encoded, int32, int64, optional, repeated, text } from './wire/wire-fields.ts'
export type { Kind } from './wire/wire-kinds.ts'
export { bytesKind, int32Kind, int64Kind } from './wire/wire-kinds.ts'
export type { WireReader } from './wire/wire-reader.ts'
export { varintSize } from './wire/wire-writer.ts'
