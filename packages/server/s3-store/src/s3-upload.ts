/** The request that uploads an object, and the choice of its checksum. */
import { createHash } from 'node:crypto'
import { Readable } from 'node:stream'
import type { PutObjectCommandInput } from '@aws-sdk/client-s3'
import { crc32c } from '@naru/base'

/** Amazon S3 requires at least 8 KiB of all chunks but the last, and MinIO at most 16 MiB. */
const chunkBytes = 1 << 20
const trailerName = 'x-amz-checksum-crc32c'
/** The MD5 of a smaller object costs less than its request. */
export const minTrailerBytes = 256 << 10
/** After a probe without a result, this many large uploads precede the next one. */
const uploadsPerProbe = 100

export interface HttpRequest {
  readonly headers: Record<string, string>
  readonly body?: string | Uint8Array
}

/** An object as it is sent, with a checksum that the store verifies. */
export interface Payload {
  readonly headers: Readonly<Record<string, string>>
  readonly body: readonly Uint8Array[]
}

export function sizeOf(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, part) => sum + part.length, 0)
}

/** Every store verifies MD5, but it takes about 2 CPU seconds per GB. */
export function withMd5(parts: readonly Uint8Array[]): Payload {
  const digest = parts.reduce((md5, part) => md5.update(part), createHash('md5')).digest('base64')
  // The signature covers Content-MD5, so a second digest would add only CPU time.
  const headers = { 'content-md5': digest, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' }
  return { headers, body: parts }
}

/**
 * Frames the parts as `aws-chunked`, without copying them, and appends their CRC-32C. SeaweedFS
 * verifies a checksum in a trailer, but ignores one in a header.
 */
export function withTrailer(
  parts: readonly Uint8Array[],
  checksum = parts.reduce((previous, part) => crc32c(part, previous), 0),
): Payload {
  const sizeBytes = sizeOf(parts)
  const body: Uint8Array[] = []
  let position = 0
  for (const part of parts) {
    for (let rest = part; rest.length > 0;) {
      const usedBytes = position % chunkBytes
      if (usedBytes === 0) {
        const length = Math.min(chunkBytes, sizeBytes - position).toString(16)
        body.push(Buffer.from(`${position === 0 ? '' : '\r\n'}${length}\r\n`))
      }
      const piece = rest.subarray(0, chunkBytes - usedBytes)
      body.push(piece)
      position += piece.length
      rest = rest.subarray(piece.length)
    }
  }
  const digest = Buffer.alloc(4)
  digest.writeUInt32BE(checksum)
  body.push(Buffer.from(`\r\n0\r\n${trailerName}:${digest.toString('base64')}\r\n\r\n`))
  const headers = {
    'content-encoding': 'aws-chunked',
    'x-amz-content-sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER',
    'x-amz-decoded-content-length': String(sizeBytes),
    'x-amz-sdk-checksum-algorithm': 'CRC32C',
    'x-amz-trailer': trailerName,
  }
  return { headers, body }
}

/** Sends the payload as a stream, which saves a copy of each segment. */
export async function putCommand(object: PutObjectCommandInput, { headers, body }: Payload) {
  const { PutObjectCommand } = await import('@aws-sdk/client-s3')
  const command = new PutObjectCommand({ ...object, ContentLength: sizeOf(body) })
  command.middlewareStack.add(
    (next) => (args) => {
      Object.assign((args.request as HttpRequest).headers, headers)
      return next(args)
    },
    { step: 'build' },
  )
  // The SDK does not retry a request with a stream. This step runs later, once for each attempt.
  command.middlewareStack.add(
    (next) => (args) =>
      next({ ...args, request: { ...(args.request as HttpRequest), body: Readable.from(body) } }),
    { step: 'deserialize' },
  )
  return command
}

/**
 * Remembers whether a store verifies trailers. One that does not know them may accept the upload,
 * and keep the framing as part of the object, so they are used only after a probe.
 */
export class TrailerSupport {
  #isSupported: boolean | undefined
  #uploadsUntilProbe = 0

  /** Calls `probe` if one is due. Resolves with false while the outcome is unknown. */
  async check(probe: () => Promise<boolean>): Promise<boolean> {
    if (this.#isSupported === undefined && this.#uploadsUntilProbe-- === 0) {
      this.#uploadsUntilProbe = uploadsPerProbe
      this.#isSupported = await probe().catch(() => undefined)
    }
    return this.#isSupported ?? false
  }
}
