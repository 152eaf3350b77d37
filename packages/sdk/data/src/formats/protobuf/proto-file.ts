import type { ResolvedReference } from '@naru/schemas'
import { flattenReferences, memoize } from '@naru/serdes/internal'
import {
  allMessages,
  indexesOf,
  loadProtoFile,
  readMessageType,
  writeIndexes,
} from '@naru/serdes/internal/protobuf'
import protobuf, { type Type } from 'protobufjs'
import type { MappingOptions } from '../options.ts'
import { bindMessage } from './from-protobuf.ts'

/** Binds the message to write, and on demand the others that records may hold. */
export function bindProtoFile(
  text: string,
  references: readonly ResolvedReference[],
  messageName: string | undefined,
  options: MappingOptions,
) {
  const file = loadProtoFile(text, flattenReferences(references))
  const named = allMessages(file.root).find(({ fullName }) => fullName === `.${messageName}`)
  // Compiling the codec has verified that the message exists.
  const type = named ?? (file.messages[0] as Type)
  const bindingOf = memoize((message: Type) => bindMessage(message, options))
  const writer = protobuf.Writer.create()
  writeIndexes(writer, indexesOf(file, type) ?? [0])
  return {
    root: bindingOf(type),
    prefix: writer.finish(),
    select: (payload: Buffer) => bindingOf(readMessageType(protobuf.Reader.create(payload), file)),
  }
}
