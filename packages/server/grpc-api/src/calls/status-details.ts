/** Encodes `google.rpc.Status` and its details. */
import { loadStatusCodec } from '@naru/proto'
import type { PartialWrite } from '@naru/proto/v1'
import { bytes, encoder } from '@naru/rpc'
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

export function encodeStatus(
  code: number,
  message: string,
  details: readonly StatusDetail[],
): Buffer {
  const packed = details.map((detail) => ({
    type_url: `type.googleapis.com/${detail.type === 'PartialWrite' ? 'naru.v1' : 'google.rpc'}.${detail.type}`,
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
