/**
 * Encodes commands with their name and version, and results with only the version. New fields that
 * older controllers may ignore are tagged. Other changes need a new version, which older
 * controllers reject.
 */
import { assert, type ByteReader, ByteWriter, DecodeError } from '@naru/base'
import { isError, kafkaErrorByCode, kafkaErrors, type Result } from '@naru/model'
import { BoundedReader, type Codec, string, type Type } from '@naru/protocol'
import { type Command, type CommandType, type ResponseOf, schemasOf } from './commands.ts'

/** All commands are still at version 0. */
const version = 0
const stringCodec = resolve(string)

interface CommandCodecs {
  readonly request: Codec<object>
  readonly response: Codec<object>
}

const codecs = new Map<string, CommandCodecs>()

function resolve<T>(type: Type<T>): Codec<T> {
  const codec = type.resolve({ version, isFlexible: true })
  if ('absent' in codec) throw new TypeError(`Command schema must be present in version ${version}`)
  return codec
}

function codecsOf(type: string): CommandCodecs {
  const cached = codecs.get(type)
  if (cached !== undefined) return cached
  const schemas = schemasOf(type)
  if (schemas === undefined) throw new DecodeError(`Unknown command type ${type}`)
  const resolved = {
    request: resolve(schemas.request as Type<object>),
    response: resolve(schemas.response as Type<object>),
  }
  codecs.set(type, resolved)
  return resolved
}

export function encodeCommand(command: Command): Buffer {
  const writer = new ByteWriter(256)
  stringCodec.write(writer, command.type)
  writer.unsignedVarint(version)
  codecsOf(command.type).request.write(writer, command)
  return Buffer.concat(writer.finishChunks())
}

/** Throws DecodeError if the bytes are corrupt or the command type or version is unknown. */
export function decodeCommand(bytes: Buffer): Command {
  const reader = BoundedReader.interBroker(bytes)
  const type = stringCodec.read(reader)
  const { request } = codecsOf(type)
  readVersion(reader, type)
  const value = request.read(reader)
  if (reader.remaining > 0)
    throw new DecodeError(`Command ${type} has ${reader.remaining} trailing bytes`)
  return { type, ...value } as Command
}

/** Encodes a rejection as an error code and message, and a response as code 0 and its fields. */
export function encodeResult(type: CommandType, result: object): Buffer {
  const writer = new ByteWriter(64)
  writer.unsignedVarint(version)
  if (isError(result)) {
    assert(result.code !== kafkaErrors.NONE.code, 'A rejection must have a nonzero error code')
    writer.int16(result.code)
    stringCodec.write(writer, result.message)
  } else {
    writer.int16(kafkaErrors.NONE.code)
    codecsOf(type).response.write(writer, result)
  }
  return Buffer.concat(writer.finishChunks())
}

/** Throws DecodeError if the bytes are corrupt or have a newer version. */
export function decodeResult<T extends CommandType>(type: T, bytes: Buffer): Result<ResponseOf<T>> {
  const reader = BoundedReader.interBroker(bytes)
  readVersion(reader, type)
  const code = reader.int16()
  const isSuccess = code === kafkaErrors.NONE.code
  const result = isSuccess
    ? codecsOf(type).response.read(reader)
    : kafkaErrorByCode(code).withMessage(stringCodec.read(reader))
  if (reader.remaining > 0)
    throw new DecodeError(`Response to ${type} has ${reader.remaining} trailing bytes`)
  return result as Result<ResponseOf<T>>
}

function readVersion(reader: ByteReader, type: string): void {
  const actual = reader.unsignedVarint()
  if (actual !== version)
    throw new DecodeError(`Command ${type} has version ${actual}, expected ${version}`)
}
