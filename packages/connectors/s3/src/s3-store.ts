import { S3 } from '@aws-sdk/client-s3'
import { ConnectError } from '@naru/connect-api'
import type { FileStore, StagedFile, Upload } from '@naru/storage-sink'
import { describeFailure, statusOf } from './s3-errors.ts'
import type { S3Config } from './s3-keys.ts'

/** The upload id and part ETags that are needed to complete a multipart upload. */
interface Handle {
  readonly uploadId: string
  readonly etags: string[]
}

const abortTimeoutMs = 3000

/** Stages files as multipart uploads, which are invisible until they are completed. */
export class S3Store implements FileStore, Disposable {
  readonly partBytes: number
  readonly #client: S3
  readonly #bucket: string
  readonly #encryption
  readonly #options: { readonly abortSignal: AbortSignal }

  constructor(config: S3Config, signal: AbortSignal) {
    const endpoint = config['store.url']
    const accessKeyId = config['aws.access.key.id']
    const secretAccessKey = config['aws.secret.access.key']
    this.partBytes = config['s3.part.size']
    this.#bucket = config['s3.bucket.name']
    this.#options = { abortSignal: signal }
    this.#encryption = {
      ServerSideEncryption: config['s3.ssea.name'] || undefined,
      SSEKMSKeyId: config['s3.sse.kms.key.id'] || undefined,
    }
    this.#client = new S3({
      region: config['s3.region'],
      ...(endpoint && { endpoint, forcePathStyle: config['s3.path.style.access.enabled'] }),
      ...(accessKeyId && { credentials: { accessKeyId, secretAccessKey } }),
      maxAttempts: config['s3.part.retries'] + 1,
      // The signature already covers the payload, and not every store knows the newer checksums.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      requestHandler: { connectionTimeout: 10_000, socketTimeout: 60_000 },
    })
  }

  async upload(path: string): Promise<Upload> {
    const { UploadId = '' } = await this.#attempt('Writing', path, (object) =>
      this.#client.createMultipartUpload({ ...object, ...this.#encryption }, this.#options),
    )
    const handle: Handle = { uploadId: UploadId, etags: [] }
    return {
      write: (Body) =>
        this.#attempt('Writing', path, async (object) => {
          const part = { ...object, UploadId, PartNumber: handle.etags.length + 1, Body }
          handle.etags.push((await this.#client.uploadPart(part, this.#options)).ETag ?? '')
        }),
      handle: () => JSON.stringify(handle),
      abort: () =>
        this.#attempt('Aborting', path, async (object) => {
          // The task's signal is already aborted if the task is stopping.
          const abortSignal = AbortSignal.timeout(abortTimeoutMs)
          await this.#client.abortMultipartUpload({ ...object, UploadId }, { abortSignal })
        }),
    }
  }

  publish({ path, handle }: StagedFile): Promise<boolean> {
    const { uploadId, etags }: Handle = JSON.parse(handle)
    const Parts = etags.map((ETag, index) => ({ ETag, PartNumber: index + 1 }))
    return this.#attempt('Completing', path, async (object) => {
      const upload = { ...object, UploadId: uploadId, MultipartUpload: { Parts } }
      const result =
        (await unless([404], this.#client.completeMultipartUpload(upload, this.#options))) ??
        (await unless([404], this.#client.headObject(object, this.#options)))
      return result !== undefined
    })
  }

  createIfAbsent(path: string, Body: Buffer): Promise<boolean> {
    return this.#attempt('Writing', path, async (object) => {
      const request = { ...object, ...this.#encryption, Body, IfNoneMatch: '*' }
      return (
        (await unless([409, 412], this.#client.putObject(request, this.#options))) !== undefined
      )
    })
  }

  /** Fails unless the store honors `If-None-Match`. Some ignore it, which would defeat fencing. */
  async checkConditionalWrites(path: string): Promise<void> {
    const create = () => this.createIfAbsent(path, Buffer.from('\n'))
    if (!(await create()) || !(await create())) return
    throw new ConnectError('The store ignores If-None-Match, which exactly-once delivery needs', {
      hint: 'Use a store, or a version of it, with conditional writes.',
    })
  }

  read(path: string): Promise<Buffer | undefined> {
    return this.#attempt('Reading', path, async (object) => {
      const response = await unless([404], this.#client.getObject(object, this.#options))
      return response?.Body && Buffer.from(await response.Body.transformToByteArray())
    })
  }

  list(directory: string): Promise<string[]> {
    return this.#attempt('Listing', `${directory}/`, async ({ Bucket, Key: Prefix }) => {
      const names: string[] = []
      let ContinuationToken: string | undefined
      do {
        const request = { Bucket, Prefix, Delimiter: '/', ContinuationToken }
        const page = await this.#client.listObjectsV2(request, this.#options)
        for (const { Key = '' } of page.Contents ?? []) names.push(Key.slice(Prefix.length))
        ContinuationToken = page.NextContinuationToken
      } while (ContinuationToken)
      return names
    })
  }

  async delete(path: string): Promise<void> {
    await this.#attempt('Deleting', path, (object) =>
      this.#client.deleteObject(object, this.#options),
    )
  }

  [Symbol.dispose](): void {
    this.#client.destroy()
  }

  async #attempt<Result>(
    action: string,
    path: string,
    request: (object: { Bucket: string; Key: string }) => Promise<Result>,
  ): Promise<Result> {
    try {
      return await request({ Bucket: this.#bucket, Key: path })
    } catch (error) {
      throw describeFailure(`${action} s3://${this.#bucket}/${path}`, error as Error)
    }
  }
}

/** Resolves with undefined if the request fails with one of the statuses. */
async function unless<Result>(statuses: readonly number[], request: Promise<Result>) {
  try {
    return await request
  } catch (error) {
    if (statuses.includes(statusOf(error) ?? 0)) return undefined
    throw error
  }
}
