import { ConnectError, type RetryContext } from '@naru/connect-api'
import type { FileStore, StagedFile, Upload } from '@naru/storage-sink'
import type { CredentialsProvider } from './s3-client.ts'
import { unless } from './s3-errors.ts'
import type { S3Config } from './s3-keys.ts'
import { S3Reader } from './s3-reader.ts'

/** The upload id and part ETags that are needed to complete a multipart upload. */
interface Handle {
  readonly uploadId: string
  readonly etags: string[]
}

const abortTimeoutMs = 3000

/** Stages files as multipart uploads, which are invisible until they are completed. */
export class S3Store extends S3Reader implements FileStore {
  readonly partBytes: number
  readonly #encryption

  constructor(config: S3Config, context: RetryContext, credentials?: CredentialsProvider) {
    super(config, context, credentials)
    this.partBytes = config['s3.part.size']
    this.#encryption = {
      ServerSideEncryption: config['s3.ssea.name'] || undefined,
      SSEKMSKeyId: config['s3.sse.kms.key.id'] || undefined,
    }
  }

  async upload(path: string): Promise<Upload> {
    const { UploadId = '' } = await this.attempt('Writing', path, (object) =>
      this.client.createMultipartUpload({ ...object, ...this.#encryption }, this.options),
    )
    const handle: Handle = { uploadId: UploadId, etags: [] }
    return {
      write: (Body) =>
        this.attempt('Writing', path, async (object) => {
          const part = { ...object, UploadId, PartNumber: handle.etags.length + 1, Body }
          handle.etags.push((await this.client.uploadPart(part, this.options)).ETag ?? '')
        }),
      handle: () => JSON.stringify(handle),
      abort: () =>
        this.attempt('Aborting', path, async (object) => {
          // The task's signal is already aborted if the task is stopping.
          const abortSignal = AbortSignal.timeout(abortTimeoutMs)
          await this.client.abortMultipartUpload({ ...object, UploadId }, { abortSignal })
        }),
    }
  }

  publish({ path, handle }: StagedFile): Promise<boolean> {
    const { uploadId, etags }: Handle = JSON.parse(handle)
    const Parts = etags.map((ETag, index) => ({ ETag, PartNumber: index + 1 }))
    return this.attempt('Completing', path, async (object) => {
      const upload = { ...object, UploadId: uploadId, MultipartUpload: { Parts } }
      const result =
        (await unless([404], this.client.completeMultipartUpload(upload, this.options))) ??
        (await unless([404], this.client.headObject(object, this.options)))
      return result !== undefined
    })
  }

  /** Creates or replaces a file in one request. */
  async write(path: string, Body: Buffer): Promise<void> {
    await this.attempt('Writing', path, (object) =>
      this.client.putObject({ ...object, ...this.#encryption, Body }, this.options),
    )
  }

  createIfAbsent(path: string, Body: Buffer): Promise<boolean> {
    return this.attempt('Writing', path, async (object) => {
      const request = { ...object, ...this.#encryption, Body, IfNoneMatch: '*' }
      return (await unless([409, 412], this.client.putObject(request, this.options))) !== undefined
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

  async list(directory: string): Promise<string[]> {
    const files = await Array.fromAsync(this.listObjects(directory, '/'))
    return files.map(({ path }) => path.slice(directory.length + 1))
  }

  async delete(path: string): Promise<void> {
    await this.attempt('Deleting', path, (object) => this.client.deleteObject(object, this.options))
  }
}
