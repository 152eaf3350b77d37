/** The requests of an `S3Store`. Methods reject with the errors of the AWS SDK. */
import { hash } from 'node:crypto'
import type { Readable } from 'node:stream'
import type {
  GetObjectCommandOutput,
  PutObjectCommandOutput,
  S3,
  StorageClass,
} from '@aws-sdk/client-s3'
import { type ByteRange, maxKeysPerRequest, maxObjectBytes, type ObjectListing } from '@naru/base'
import { trustOptions } from '@naru/platform/trust'
import { statusOf } from './s3-errors.ts'
import {
  type HttpRequest,
  minTrailerBytes,
  type Payload,
  putCommand,
  sizeOf,
  type TrailerSupport,
  withMd5,
  withTrailer,
} from './s3-upload.ts'

/** Remote reads take up to 128. The rest keeps uploads from waiting behind them. */
const maxSockets = 160
const maxAttempts = 3
/** Exists only during a probe, or until the next one if that was interrupted. */
const probeKey = 'checksum-probe'

export interface S3Options {
  readonly bucket: string
  /** Empty, or ends with a slash. */
  readonly prefix: string
  /** Undefined for Amazon S3. */
  readonly endpoint: string | undefined
  /** Defaults to that of the AWS environment or profile, otherwise to `us-east-1`. */
  readonly region: string | undefined
  /** Applies only with `endpoint`. */
  readonly isPathStyle: boolean
  /** Undefined selects the SDK's credential chain. */
  readonly credentials: { accessKeyId: string; secretAccessKey: string } | undefined
  /** Undefined leaves the encryption to the bucket's default. */
  readonly encryption?:
    | { algorithm: 'AES256' | 'aws:kms'; kmsKeyId?: string | undefined }
    | undefined
  /** The class of the objects that `put` writes below `prefix` with at least `minBytes`. */
  readonly storageClass?: { name: string; prefix: string; minBytes: number } | undefined
  /** The deadline of a call, including its retries and its body. */
  readonly timeoutMs: number
}

/** Loads the SDK. Sends no request to the store. */
export async function createClient(options: S3Options): Promise<S3> {
  const { endpoint, isPathStyle, credentials, timeoutMs } = options
  const { S3 } = await import('@aws-sdk/client-s3')
  const ignore = () => {}
  const client = new S3({
    region: options.region ?? (await new S3().config.region().catch(() => 'us-east-1')),
    ...(endpoint && { endpoint, forcePathStyle: isPathStyle }),
    // The credential chain gets these options, and would otherwise reuse files read earlier.
    ...(credentials ? { credentials } : { ignoreCache: true }),
    maxAttempts,
    // Not every store knows the newer checksums. See s3-upload.ts.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    // With `Expect: 100-continue`, each upload would open a connection.
    expectContinueHeader: false,
    requestHandler: {
      socketTimeout: Math.ceil(timeoutMs / maxAttempts),
      httpAgent: { maxSockets },
      httpsAgent: { maxSockets, ...trustOptions() },
      logger: { debug: ignore, info: ignore, warn: ignore, error: ignore },
    },
  })
  client.middlewareStack.add(
    (next) => (args) => {
      const { headers, body } = args.request as HttpRequest
      if (body !== undefined) headers['content-md5'] = hash('md5', body, 'base64')
      return next(args)
    },
    { step: 'build' },
  )
  return client
}

export class S3Requests {
  readonly #client: S3
  readonly #bucket: string
  readonly #prefix: string
  readonly #options: { readonly abortSignal: AbortSignal }
  readonly #trailers: TrailerSupport
  readonly #encryption: S3Options['encryption']
  readonly #storageClass: S3Options['storageClass']

  constructor(
    client: S3,
    { bucket, prefix, encryption, storageClass }: S3Options,
    abortSignal: AbortSignal,
    trailers: TrailerSupport,
  ) {
    this.#client = client
    this.#trailers = trailers
    this.#encryption = encryption
    this.#storageClass = storageClass
    this.#bucket = bucket
    this.#prefix = prefix
    this.#options = { abortSignal }
  }

  async get(key: string): Promise<{ bytes: Uint8Array; version: string } | undefined> {
    const response = await this.#getObject(key, undefined)
    return response && { bytes: await bodyOf(response), version: versionOf(response) }
  }

  async getRange(key: string, { position, length }: ByteRange): Promise<Uint8Array | undefined> {
    try {
      const response = await this.#getObject(key, `bytes=${position}-${position + length - 1}`)
      if (response === undefined) return undefined
      const bytes = await bodyOf(response)
      // HTTP allows a server to ignore the range.
      const { ContentRange: range = 'bytes 0-' } = response
      const skipped = position - Number(/^bytes (\d+)-/.exec(range)?.[1])
      if (skipped >= 0) return bytes.subarray(skipped, skipped + length)
      throw new Error(`Content-Range must start at ${position}, got ${range}`)
    } catch (error) {
      if (statusOf(error) === 416) return new Uint8Array()
      throw error
    }
  }

  async put(key: string, parts: readonly Uint8Array[]): Promise<void> {
    const sizeBytes = sizeOf(parts)
    const hasTrailer =
      sizeBytes >= minTrailerBytes && (await this.#trailers.check(() => this.#probeTrailers()))
    const payload = hasTrailer ? withTrailer(parts) : withMd5(parts)
    const { $metadata } = await this.#upload(key, payload, this.#classOf(key, sizeBytes))
    // Frees the parts before this thread's next garbage collection. The socket of a failed attempt
    // may still be reading them.
    if ($metadata.attempts === 1)
      for (const { buffer } of parts) (buffer as ArrayBuffer).transfer(0)
  }

  async replace(key: string, Body: Uint8Array, version: string | undefined): Promise<string> {
    const condition = version === undefined ? { IfNoneMatch: '*' } : { IfMatch: version }
    const request = { ...this.#newObject(key), ...condition, Body }
    return versionOf(this.#checkEncrypted(await this.#client.putObject(request, this.#options)))
  }

  async list(prefix: string, startAfter: string | undefined): Promise<ObjectListing> {
    const request = {
      Bucket: this.#bucket,
      Prefix: this.#prefix + prefix,
      StartAfter: startAfter === undefined ? undefined : this.#prefix + startAfter,
      MaxKeys: maxKeysPerRequest,
    }
    let ContinuationToken: string | undefined
    for (;;) {
      const page = await this.#client.listObjectsV2(
        { ...request, ContinuationToken },
        this.#options,
      )
      const objects = (page.Contents ?? []).map(({ Key = '', Size = 0 }) => ({
        key: Key.slice(this.#prefix.length),
        sizeBytes: Size,
      }))
      const isTruncated = page.IsTruncated
      // A web server that is no object store must not look like an empty one.
      if (isTruncated === undefined) throw new Error('The response is not a listing')
      if (objects.length > 0 || !isTruncated) return { objects, isTruncated }
      ContinuationToken = page.NextContinuationToken
    }
  }

  async delete(keys: readonly string[]): Promise<void> {
    if (keys.length === 0) return
    const Objects = keys.map((key) => ({ Key: this.#prefix + key }))
    const request = { Bucket: this.#bucket, Delete: { Objects, Quiet: true } }
    const { Errors = [] } = await this.#client.deleteObjects(request, this.#options)
    const failure = Errors.find(({ Code }) => Code !== 'NoSuchKey')
    if (failure === undefined) return
    throw Object.assign(new Error(failure.Message), { name: failure.Code ?? 'Error' })
  }

  /** A bucket whose versioning is suspended still has its earlier versions. */
  async keepsVersions(): Promise<boolean> {
    try {
      const request = { Bucket: this.#bucket }
      return Boolean((await this.#client.getBucketVersioning(request, this.#options)).Status)
    } catch (error) {
      if (statusOf(error) === 501) return false
      throw error
    }
  }

  async #upload(key: string, payload: Payload, StorageClass?: StorageClass) {
    const command = await putCommand({ ...this.#newObject(key), StorageClass }, payload)
    return this.#checkEncrypted(await this.#client.send(command, this.#options))
  }

  #classOf(key: string, sizeBytes: number): StorageClass | undefined {
    const rule = this.#storageClass
    const applies = rule !== undefined && key.startsWith(rule.prefix) && sizeBytes >= rule.minBytes
    return applies ? (rule.name as StorageClass) : undefined
  }

  /** A store that ignores the header would otherwise keep all records in plain text, unnoticed. */
  #checkEncrypted(response: PutObjectCommandOutput): PutObjectCommandOutput {
    const expected = this.#encryption?.algorithm
    const { ServerSideEncryption: actual = 'none' } = response
    if (expected === undefined || actual === expected) return response
    const message = `The store must confirm the encryption ${expected}, got ${actual}`
    throw Object.assign(new Error(message), { name: 'NotEncrypted' })
  }

  /** Whether the store rejects a wrong trailer and accepts a right one. Rejects in an outage. */
  async #probeTrailers(): Promise<boolean> {
    const parts = [Buffer.from(probeKey)]
    const isAccepted = (payload: Payload) =>
      this.#upload(probeKey, payload).then(
        () => this.delete([probeKey]).then(() => true),
        (error: unknown) => {
          if ([400, 501].includes(statusOf(error) ?? 0)) return false
          throw error
        },
      )
    return !(await isAccepted(withTrailer(parts, 0))) && isAccepted(withTrailer(parts))
  }

  async #getObject(key: string, Range: string | undefined) {
    try {
      return await this.#client.getObject({ ...this.#object(key), Range }, this.#options)
    } catch (error) {
      // A missing bucket and a wrong endpoint have the status 404 too.
      if ((error as Error).name === 'NoSuchKey') return undefined
      throw error
    }
  }

  #newObject(key: string) {
    const { algorithm, kmsKeyId } = this.#encryption ?? {}
    return { ...this.#object(key), ServerSideEncryption: algorithm, SSEKMSKeyId: kmsKeyId }
  }

  #object(key: string) {
    return { Bucket: this.#bucket, Key: this.#prefix + key }
  }
}

/** The result has memory of its own, which can be transferred. */
async function bodyOf({ Body, ContentLength = 0 }: GetObjectCommandOutput): Promise<Uint8Array> {
  // Chunks are copied as they arrive, so that they are collected young.
  let bytes = new Uint8Array(Math.min(ContentLength, maxObjectBytes))
  let sizeBytes = 0
  for await (const chunk of Body as Readable) {
    const end = sizeBytes + chunk.length
    if (end > maxObjectBytes) throw new Error(`The object exceeds ${maxObjectBytes} bytes`)
    if (end > bytes.length) bytes = new Uint8Array(bytes.buffer.transfer(2 * end))
    bytes.set(chunk, sizeBytes)
    sizeBytes = end
  }
  return new Uint8Array(bytes.buffer.transfer(sizeBytes))
}

function versionOf({ ETag }: { ETag?: string | undefined }): string {
  if (ETag === undefined) throw new Error('The response has no ETag')
  return ETag
}
