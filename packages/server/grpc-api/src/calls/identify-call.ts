import { X509Certificate } from 'node:crypto'
import type { Metadata, ServerInterceptingCallInterface } from '@grpc/grpc-js'
import type { Result } from '@naru/model'
import type { Authenticator, Identity } from '@naru/pipeline'
import { subjectOf } from '@naru/platform/tls'
import { parsePeer } from './peer-address.ts'

export function identifyCall(
  authenticator: Authenticator,
  call: ServerInterceptingCallInterface,
  metadata: Metadata,
): Promise<Result<Identity>> {
  const certificate = call.getAuthContext().sslPeerCertificate
  return authenticator.identifyRequest({
    clientAddress: parsePeer(call.getPeer()).host,
    certificateSubject: certificate && subjectOf(new X509Certificate(certificate.raw)),
    authorization: metadata.get('authorization')[0]?.toString(),
  })
}
