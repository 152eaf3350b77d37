/** Signature Version 4 for requests to AWS services that have no client here. */
import { Sha256 } from '@smithy/core/checksum'
import { SignatureV4 } from '@smithy/signature-v4'
import { type CredentialsProvider, defaultChain } from './s3-client.ts'

export interface UnsignedRequest {
  readonly method: string
  readonly url: string
  /** With names in lower case. */
  readonly headers: Readonly<Record<string, string>>
  readonly body: string | undefined
}

export class RequestSigner {
  readonly #signer: SignatureV4

  /** @param credentials Default: the worker's AWS credentials. */
  constructor(service: string, region: string, credentials: CredentialsProvider = defaultChain()) {
    this.#signer = new SignatureV4({ service, region, credentials, sha256: Sha256 })
  }

  /** Resolves with all the headers to send, except `host`. Rejects if there are no credentials. */
  async sign(request: UnsignedRequest, signingDate: Date): Promise<Record<string, string>> {
    const { protocol, host, hostname, pathname: path, searchParams } = new URL(request.url)
    const { method, body } = request
    const query = Object.fromEntries(searchParams)
    const headers = { ...request.headers, host }
    const signed = await this.#signer.sign(
      { method, protocol, hostname, path, query, headers, body },
      { signingDate },
    )
    const { host: _, ...others } = signed.headers
    return others
  }
}
