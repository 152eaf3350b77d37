/** The messages of `Produce` as plain objects, converted through their wire format. */
import type { RecordHeader } from '@naru/records'
import {
  bool,
  bytesKind,
  decoder,
  encoder,
  type Field,
  int32,
  int32Kind,
  int64,
  int64Kind,
  optional,
  repeated,
  text,
} from '@naru/rpc'
import type * as types from '../data/codec-types.ts'
import type { ProducerRecord } from '../data/produced-records.ts'
import { producerCodecs } from '../data/record-codecs.ts'

export type PlainProduceRequest = Omit<types.ProduceRequest, 'records' | 'fingerprint'> & {
  readonly records: readonly ProducerRecord[]
}
export type PlainProduceResponse = Omit<types.ProduceResponse, 'records'> & Locations

interface Location {
  readonly partition: number
  readonly offset: bigint
}
interface Locations {
  readonly records: readonly Location[]
}

const nullableBytes = (number: number): Field<Buffer | null, unknown> => {
  const field = optional(number, bytesKind)
  return {
    ...field,
    size: (value) => field.size(value ? [value] : undefined),
    write: (writer, value) => field.write(writer, value ? [value] : undefined),
  }
}

const request = encoder<PlainProduceRequest>({
  topic: text(1),
  partition: optional(2, int32Kind),
  records: repeated(
    3,
    encoder<ProducerRecord>({
      timestamp: optional(2, int64Kind),
      key: nullableBytes(3),
      value: nullableBytes(4),
      headers: repeated(
        5,
        encoder<Omit<RecordHeader, 'rawKey'>>({ key: text(1), value: nullableBytes(2) }),
      ),
    }),
  ),
  idempotencyKey: text(4),
  acks: int32(5),
  compression: int32(6),
  isReplacement: bool(7),
})

const locations = decoder<Locations>({
  records: repeated(1, decoder<Location>({ partition: int32(1), offset: int64(2) })),
})

export function receivedRequest(message: PlainProduceRequest): types.ProduceRequest {
  return producerCodecs.Produce.request(request.encode(message, Buffer.allocUnsafe))
}

export function receivedResponse(response: types.ProduceResponse): PlainProduceResponse {
  return { ...response, ...locations.decode(response.records) }
}
