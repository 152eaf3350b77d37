/**
 * A Protobuf payload starts with the position of its message type in the file: a count and that
 * many nested indexes, as zigzag varints. A count of zero abbreviates the first message.
 */
import protobuf, { type Reader, type Type, type Writer } from 'protobufjs'
import { messagesIn, type ProtoFile } from './proto-file.ts'

/**
 * The nested indexes of a message in `file`, or undefined if it is declared in an imported file.
 */
export function indexesOf(file: ProtoFile, type: Type): number[] | undefined {
  const { parent } = type
  if (parent instanceof protobuf.Type) {
    return indexesOf(file, parent)?.concat(messagesIn(parent).indexOf(type))
  }
  return file.messages.includes(type) ? [file.messages.indexOf(type)] : undefined
}

/** Writes the count and the indexes, or only a zero count for the first message. */
export function writeIndexes(writer: Writer, indexes: readonly number[]): void {
  const written = indexes.length === 1 && indexes[0] === 0 ? [] : indexes
  writer.sint32(written.length)
  for (const index of written) writer.sint32(index)
}

/** The tag of field 1. As an index count, it would mean a message type nested four levels deep. */
const minTag = 8

/**
 * Reads the indexes at the start of a payload, and returns their message. Also accepts the payloads
 * of `@kafkajs/confluent-schema-registry`, which have no indexes.
 *
 * @throws RangeError if the file has no such message.
 */
export function readMessageType(reader: Reader, file: ProtoFile): Type {
  const mayOmitIndexes = (reader.buf[0] ?? minTag) >= minTag
  try {
    return followIndexes(reader, file)
  } catch (error) {
    if (!mayOmitIndexes) throw error
    reader.pos = 0
    return messageAt(file.messages, 0)
  }
}

function followIndexes(reader: Reader, file: ProtoFile): Type {
  const count = reader.sint32()
  if (count < 0) throw new RangeError(`message index count must be >= 0, got ${count}`)
  let type = messageAt(file.messages, count === 0 ? 0 : reader.sint32())
  for (let depth = 1; depth < count; depth++) type = messageAt(messagesIn(type), reader.sint32())
  return type
}

function messageAt(messages: readonly Type[], index: number): Type {
  const type = messages[index]
  if (type === undefined) throw new RangeError(`the schema has no message at index ${index}`)
  return type
}
