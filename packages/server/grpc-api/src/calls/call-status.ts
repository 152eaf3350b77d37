/** gRPC response headers and trailers. */
import { Metadata, type StatusObject } from '@grpc/grpc-js'
import type { KafkaError } from '@naru/model'
import { statusOf } from './error-map.ts'

export function callMetadata(requestId: string): Metadata {
  const metadata = new Metadata()
  metadata.set('naru-request-id', requestId)
  return metadata
}

export function statusWithDetails(reason: KafkaError, requestId: string): StatusObject {
  const { code, message, detailsBytes } = statusOf(reason, requestId)
  const metadata = callMetadata(requestId)
  metadata.set('grpc-status-details-bin', detailsBytes)
  return { code, details: message, metadata }
}
