import type { MethodDefinition, PackageDefinition } from '@grpc/proto-loader'
import { type KafkaError, kafkaErrors } from '@naru/model'
import { countElements, findInvalidUtf8, shapeOf } from '@naru/rpc'
import { invalidField } from './rejection.ts'

/** Limit on the strings, nested messages and packed numbers in one request. */
const maxElements = 100_000

type Method = MethodDefinition<object, object>

/**
 * Validates requests while decoding them. A malformed request decodes to a rejection, because
 * grpc-js would report a thrown error as INTERNAL. A custom `decode` must throw on invalid UTF-8.
 */
export function withValidatingDecoder(
  method: Method,
  definitions: PackageDefinition,
  decode?: (bytes: Buffer) => object | undefined,
): Method {
  const { requestDeserialize, requestType, path } = method
  const type = `${path.slice(1, path.lastIndexOf('.'))}.${(requestType.type as { name: string }).name}`
  const shape = shapeOf(definitions, type)
  const malformed = () => malformedRequest(`The request is not a valid ${type}`)
  const validateUtf8 = (bytes: Buffer) => {
    const field = findInvalidUtf8(bytes, shape)
    return field === undefined ? undefined : invalidField(field, `${field} is not valid UTF-8`)
  }
  const read = (bytes: Buffer): object => {
    // Each element occupies at least two bytes.
    if (bytes.length > 2 * maxElements && countElements(bytes, shape) > maxElements) {
      return malformedRequest(
        `The request has more than ${maxElements} elements; split it into smaller requests`,
      )
    }
    try {
      const decoded = decode?.(bytes)
      if (decoded !== undefined) return decoded
    } catch {
      return validateUtf8(bytes) ?? malformed()
    }
    // protobufjs substitutes invalid UTF-8 sequences, which could silently change a topic name.
    return validateUtf8(bytes) ?? requestDeserialize(bytes)
  }
  return {
    ...method,
    requestDeserialize(bytes) {
      try {
        return read(bytes)
      } catch {
        return malformed()
      }
    },
  }
}

function malformedRequest(message: string): KafkaError {
  return kafkaErrors.INVALID_REQUEST.withMessage(message)
}
