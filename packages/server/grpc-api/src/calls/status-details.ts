/** Encodes `google.rpc.Status` and its details. */
import type { Gap } from '@naru/client'
import { loadStatusCodec } from '@naru/proto'
import type { PartialWrite } from '@naru/proto/v1'
import { bytes, encoder, int32, int64, text } from '@naru/rpc'
import { durationOf } from './proto-time.ts'

export type StatusDetail =
  | {
      readonly type: 'ErrorInfo'
      readonly reason: string
      readonly domain: string
      readonly metadata: Readonly<Record<string, string>>
    }
  | { readonly type: 'RetryInfo'; readonly retryAfterMs: number }
  | {
      readonly type: 'BadRequest'
      readonly violations: readonly { readonly field: string; readonly description: string }[]
    }
  | {
      readonly type: 'Help'
      readonly links: readonly { readonly description: string; readonly url: string }[]
    }
  | { readonly type: 'RequestInfo'; readonly requestId: string }
  | ({ readonly type: 'PartialWrite' } & PartialWrite)
  | { readonly type: 'Gap'; readonly gap: Gap }

// Loaded up front, so that reporting an error needs no file descriptor.
const status = loadStatusCodec('Status')
const badRequest = loadStatusCodec('BadRequest')
const errorInfo = loadStatusCodec('ErrorInfo')
const help = loadStatusCodec('Help')
const requestInfo = loadStatusCodec('RequestInfo')
const retryInfo = loadStatusCodec('RetryInfo')
const partialWrite = encoder<Record<keyof PartialWrite, readonly Buffer[]>>({
  written: bytes(1),
  unknown: bytes(2),
})
const gap = encoder<Omit<Gap, 'kind'> & { kind: number }>({
  topic: text(1),
  partition: int32(2),
  kind: int32(3),
  offset: int64(4),
  nextOffset: int64(5),
})
/** The values of `naru.v1.GapKind`. */
const gapKinds = { deleted: 1, truncated: 2, recreated: 3 }
const ownTypes = new Set(['PartialWrite', 'Gap'])

export function encodeStatus(
  code: number,
  message: string,
  details: readonly StatusDetail[],
): Buffer {
  const packed = details.map((detail) => ({
    type_url: `type.googleapis.com/${ownTypes.has(detail.type) ? 'naru.v1' : 'google.rpc'}.${detail.type}`,
    value: encodeDetail(detail),
  }))
  return status.serialize({ code, message, details: packed })
}

function encodeDetail(detail: StatusDetail): Buffer {
  switch (detail.type) {
    case 'ErrorInfo':
      return errorInfo.serialize(detail)
    case 'RetryInfo':
      return retryInfo.serialize({ retryDelay: durationOf(detail.retryAfterMs) })
    case 'BadRequest':
      return badRequest.serialize({ fieldViolations: detail.violations })
    case 'Gap':
      return gap.encode({ ...detail.gap, kind: gapKinds[detail.gap.kind] }, Buffer.alloc)
    case 'Help':
      return help.serialize(detail)
    case 'PartialWrite':
      return partialWrite.encode(
        { written: [detail.written], unknown: [detail.unknown] },
        Buffer.alloc,
      )
    case 'RequestInfo':
      return requestInfo.serialize(detail)
  }
}
