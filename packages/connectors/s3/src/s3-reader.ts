import type { S3 } from '@aws-sdk/client-s3'
import { RetriableError, type RetryContext, retryInTask } from '@naru/connect-api'
import { systemRandom } from '@naru/platform'
import type { FileSource, StoredFile } from '@naru/storage-sink'
import { type CredentialsProvider, createS3Client } from './s3-client.ts'
import { describeFailure, isWorthRepeating, unless } from './s3-errors.ts'
import type { S3ConnectionConfig } from './s3-keys.ts'

const backoff = { initialMs: 100, maxMs: 20_000, random: systemRandom }

/** Lists and reads the objects of a bucket. */
export class S3Reader implements FileSource, Disposable {
  protected readonly client: S3
  protected readonly options: { readonly abortSignal: AbortSignal }
  readonly #bucket: string
  readonly #maxRetries: number
  readonly #context: RetryContext

  constructor(
    config: S3ConnectionConfig,
    context: RetryContext,
    credentials?: CredentialsProvider,
  ) {
    this.client = createS3Client(config, credentials)
    this.options = { abortSignal: context.signal }
    this.#context = context
    this.#maxRetries = config['s3.part.retries']
    this.#bucket = config['s3.bucket.name']
  }

  /** @param range The start and the exclusive end. Default: the whole object. */
  read(path: string, range?: readonly [number, number]): Promise<Buffer | undefined> {
    return this.attempt('Reading', path, async (object) => {
      const request = { ...object, Range: range && `bytes=${range[0]}-${range[1] - 1}` }
      const response = await unless([404], this.client.getObject(request, this.options))
      return response?.Body && Buffer.from(await response.Body.transformToByteArray())
    })
  }

  async readRange({ path, version }: StoredFile, start: number, end: number): Promise<Buffer> {
    const content = await this.attempt('Reading', path, async (object) => {
      const request = { ...object, Range: `bytes=${start}-${end - 1}`, IfMatch: version }
      const response = await unless([404, 412], this.client.getObject(request, this.options))
      return await response?.Body?.transformToByteArray()
    })
    if (content?.length === end - start)
      return Buffer.from(content.buffer, content.byteOffset, content.length)
    throw new RetriableError(`s3://${this.#bucket}/${path} changed while it was being read`)
  }

  walk(directory: string): AsyncIterable<StoredFile> {
    return this.listObjects(directory)
  }

  /** @param Delimiter Leaves out the subdirectories. */
  protected async *listObjects(directory: string, Delimiter?: '/'): AsyncGenerator<StoredFile> {
    const Prefix = directory && `${directory}/`
    let ContinuationToken: string | undefined
    do {
      const page = await this.attempt('Listing', Prefix, ({ Bucket }) =>
        this.client.listObjectsV2({ Bucket, Prefix, Delimiter, ContinuationToken }, this.options),
      )
      for (const { Key = '', Size = 0, ETag = '', LastModified } of page.Contents ?? [])
        yield { path: Key, size: Size, version: ETag, modifiedAt: LastModified?.getTime() ?? 0 }
      ContinuationToken = page.NextContinuationToken
    } while (ContinuationToken)
  }

  [Symbol.dispose](): void {
    this.client.destroy()
  }

  /** Repeats `request` after a transient failure. */
  protected attempt<Result>(
    action: string,
    path: string,
    request: (object: { Bucket: string; Key: string }) => Promise<Result>,
  ): Promise<Result> {
    const once = () =>
      request({ Bucket: this.#bucket, Key: path }).catch((error: Error) => {
        throw describeFailure(`${action} s3://${this.#bucket}/${path}`, error)
      })
    return retryInTask(this.#context, once, {
      backoff,
      maxRetries: this.#maxRetries,
      isRetriable: isWorthRepeating,
    })
  }
}
