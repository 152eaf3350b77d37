/** Generates Kafka requests from the shapes of their schemas. */
import { maxStringBytes, zeroTopicId } from '@naru/model'
import {
  type Api,
  type Codec,
  consumerAssignment,
  consumerSubscription,
  type Type,
  writeRequestHeader,
} from '@naru/protocol'
import { batchHeaderBytes, compressionTypes, encodeBatch } from '@naru/records'
import { tamper } from '../support/requests.ts'
import { roleOf } from './roles.ts'
import { RawStringWriter, type Values } from './values.ts'

export type AnyApi = Api<unknown, unknown>
type Generator<T = unknown> = (values: Values) => T
type MessageWriter = (writer: RawStringWriter, values: Values) => unknown

const integerBits = { int8: 8, int16: 16, int32: 32, uint16: 16, uint32: 32 }

/** Generators for bytes fields that embed another format, by role. */
const embedded: Record<string, Generator<Buffer>> = { records: recordBatch }
embedded['metadata'] = versionedMessage(consumerSubscription.definition)
embedded['assignment'] = versionedMessage(consumerAssignment.definition)

/** Generates a request and its frame, without the length prefix. */
export function requestGenerator(api: AnyApi, apiVersion: number) {
  const write = messageWriter(
    api.name,
    api.definition.request,
    apiVersion,
    api.isFlexible(apiVersion),
  )
  return (values: Values) => {
    const writer = new RawStringWriter()
    const clientId = values.string('clientId', maxStringBytes)
    writeRequestHeader(writer, api, { apiVersion, correlationId: 1, clientId })
    const request = write(writer, values) as Record<string, unknown>
    return { request, frame: writer.finish() }
  }
}

function messageWriter(
  name: string,
  type: Type<unknown>,
  version: number,
  isFlexible: boolean,
): MessageWriter {
  const codec = type.resolve({ version, isFlexible }) as Codec<unknown>
  const generate = generator(codec, name, isFlexible)
  return (writer, values) => {
    const message = generate(values)
    codec.write(writer, message)
    return message
  }
}

function generator(codec: Codec<unknown>, path: string, isFlexible: boolean): Generator {
  const generate = nonNullGenerator(codec, path, isFlexible)
  const role = roleOf(path)
  if (codec.shape?.isNullable !== true) return generate
  return (values) => (values.isNull(role) ? null : generate(values))
}

function nonNullGenerator({ shape }: Codec<unknown>, path: string, isFlexible: boolean): Generator {
  if (shape === undefined) throw new Error(`The codec of ${path} has no shape`)
  const role = roleOf(path)
  const { kind } = shape
  switch (kind) {
    case 'int8':
    case 'int16':
    case 'int32':
      return (values) => Number(values.integer(role, integerBits[kind]))
    case 'uint16':
    case 'uint32':
      return (values) => Number(BigInt.asUintN(integerBits[kind], values.integer(role, 64)))
    case 'int64':
      return (values) => values.integer(role, 64)
    case 'float64':
      // Division by zero supplies NaN and the infinities.
      return (values) => Number(values.integer(role, 64)) / values.random.below(4)
    case 'boolean':
      return (values) => values.boolean(role)
    case 'uuid':
      return (values) => uuid(values, role)
    case 'string':
      return (values) => values.string(role, isFlexible ? undefined : maxStringBytes)
    case 'bytes':
      return (values) =>
        (values.isExtreme() ? undefined : embedded[role]?.(values)) ?? values.bytes()
    case 'array': {
      const element = generator(shape.element, path, isFlexible)
      return (values) => {
        const known = values.session.plausible(role)
        if (Array.isArray(known) && !values.isExtreme()) return known
        return values.array(role, () => element(values))
      }
    }
    case 'struct': {
      const fields = shape.fields.map((field) => ({
        name: field.name,
        isTagged: 'tag' in field,
        generate: generator(field.codec, `${path}.${field.name}`, isFlexible),
      }))
      return (values) => {
        const struct: Record<string, unknown> = {}
        for (const { name, isTagged, generate } of fields) {
          if (!isTagged || values.random.chance(0.2)) struct[name] = generate(values)
        }
        return struct
      }
    }
  }
}

function uuid(values: Values, role: string): string {
  const { random, session } = values
  const known = session.plausible(role)
  if (typeof known === 'string' && known.length === zeroTopicId.length && !values.isExtreme())
    return known
  return random.chance(0.5) ? zeroTopicId : random.bytes(16).toString('base64url')
}

function versionedMessage(definition: {
  name: string
  versions: readonly [number, number]
  type: Type<unknown>
}): Generator<Buffer> {
  const { name, versions, type } = definition
  const writers = Array.from({ length: versions[1] + 1 }, (_, version) =>
    messageWriter(name, type, version, false),
  )
  return (values) => {
    const writer = new RawStringWriter()
    const version = values.random.below(writers.length)
    writer.int16(values.isExtreme() ? Number(values.integer('version', 16)) : version)
    writers[version]?.(writer, values)
    return writer.finish()
  }
}

/** A batch with a valid CRC, even where its content is corrupt. */
function recordBatch(values: Values): Buffer {
  const { random, session } = values
  const baseTimestamp = values.isExtreme() ? values.integer('timestamp', 64) : BigInt(Date.now())
  const records = values.array('record', () => ({
    key: random.chance(0.1) ? null : values.bytes(),
    value: random.chance(0.1) ? null : values.bytes(),
    headers: values.array('usuallyEmpty', () => ({
      key: values.string('label'),
      value: values.bytes(),
    })),
    timestamp: baseTimestamp ^ BigInt(random.below(1_000)),
  }))
  const producer = random.chance(session.hasProducerId ? 0.9 : 0.1) && {
    isTransactional: !values.isNull('transactionalId'),
    producerId: values.integer('producerId', 64),
    producerEpoch: Number(values.integer('producerEpoch', 16)),
    baseSequence: values.isExtreme()
      ? Number(values.integer('sequence', 32))
      : session.nextSequence(records.length),
  }
  const compression = random.chance(0.7) ? 'none' : random.pick(compressionTypes)
  const batch = encodeBatch(records, { compression, ...producer })
  if (!values.isExtreme()) return batch
  return tamper(batch, (bytes) => {
    const position = random.below(Math.min(bytes.length, 2 * batchHeaderBytes))
    bytes[position] = random.pick([0, 1, 0x7f, 0x80, 0xff, random.below(256)])
  })
}
