/**
 * Reads the reason of a failed gRPC call from `grpc-status-details-bin`: a `google.rpc.Status` with
 * an ErrorInfo.
 */
import { ByteReader, DecodeError } from '@naru/base'

const errorInfo = 'type.googleapis.com/google.rpc.ErrorInfo'
const domain = 'naru.dev'

const varintType = 0
const bytesType = 2

/** Returns the Kafka error name, or undefined if the status has none or is malformed. */
export function errorReason(statusBytes: Buffer): string | undefined {
  try {
    const details = fieldsOf(statusBytes).get(3) ?? []
    const infos = details
      .map(fieldsOf)
      .filter((any) => String(any.get(1)?.[0]) === errorInfo)
      .map((any) => fieldsOf(any.get(2)?.[0] ?? Buffer.alloc(0)))
    const naruInfo = infos.find((info) => String(info.get(2)?.[0]) === domain)
    return naruInfo?.get(1)?.[0]?.toString('utf8')
  } catch (error) {
    if (error instanceof DecodeError) return undefined
    throw error
  }
}

/** Returns the length-delimited fields of a protobuf message by field number. */
function fieldsOf(message: Buffer): Map<number, Buffer[]> {
  const reader = new ByteReader(message)
  const fields = new Map<number, Buffer[]>()
  while (reader.remaining > 0) {
    const tag = reader.unsignedVarint()
    const type = tag & 7
    if (type === varintType) reader.unsignedVarint()
    else if (type === bytesType) {
      const from = reader.advance(reader.unsignedVarint())
      const number = tag >>> 3
      fields.set(number, [...(fields.get(number) ?? []), message.subarray(from, reader.position)])
    } else
      throw new DecodeError(`Unexpected wire type ${type} in google.rpc.Status, expected 0 or 2`)
  }
  return fields
}
