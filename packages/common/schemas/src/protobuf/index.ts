/** The Protobuf type model, for code that reads and writes data. */
export { camelCase } from './model.ts'
export { renumber } from './renumber.ts'
export {
  type EnumType,
  entryOf,
  isMessageType,
  type MessageField,
  type MessageType,
  type ResolvedFile,
  type ScalarType,
} from './resolved.ts'
export { fieldParameter, resolveFile, wellKnownTypes } from './resolver.ts'
