/** The files of one table in S3, with the properties of Iceberg's `S3FileIO`. */
import { ConnectError, RetriableError, type RetryContext } from '@naru/connect-api'
import { parseConfig } from '@naru/connect-api/internal'
import { type CredentialsProvider, S3Store, s3Keys } from '@naru/connector-s3/store'
import { dateOf } from '@naru/platform'
import type { Properties } from '../spec/metadata.ts'
import type { ByteRange, FileIo, FileUpload } from './catalog.ts'

const encryptionNames: Readonly<Record<string, string>> = { none: '', s3: 'AES256', kms: 'aws:kms' }
/** For temporary credentials whose expiry the catalog does not state. */
const assumedLifetimeMs = 10 * 60_000
const hint =
  'Check iceberg.catalog.s3.* and iceberg.catalog.client.region, or what the catalog vends. ' +
  'The sink needs s3:GetObject, s3:PutObject, s3:DeleteObject and s3:AbortMultipartUpload.'

export class S3Files implements FileIo {
  readonly partBytes = 8 << 20
  readonly #propertiesOf: (location: string) => Promise<Properties>
  readonly #context: RetryContext
  /** By directory, because a catalog may vend different credentials for each prefix. */
  readonly #stores = new Map<string, Promise<S3Store>>()
  readonly #opened = new DisposableStack()

  /** @param propertiesOf Asks the catalog, so that each call may yield new credentials. */
  constructor(propertiesOf: (location: string) => Promise<Properties>, context: RetryContext) {
    this.#propertiesOf = propertiesOf
    this.#context = context
  }

  read(location: string, range?: ByteRange): Promise<Buffer | undefined> {
    return this.#call(location, (store, path) => store.read(path, range))
  }

  write(location: string, content: Buffer): Promise<void> {
    return this.#call(location, (store, path) => store.write(path, content))
  }

  async upload(location: string): Promise<FileUpload> {
    const upload = await this.#call(location, (store, path) => store.upload(path))
    return {
      write: (part) => this.#call(location, () => upload.write(part)),
      complete: () =>
        this.#call(location, async (store, path) => {
          if (await store.publish({ path, handle: upload.handle() })) return
          throw new RetriableError(`The upload of ${location} was aborted`)
        }),
      abort: () => upload.abort(),
    }
  }

  delete(location: string): Promise<void> {
    return this.#call(location, (store, path) => store.delete(path))
  }

  [Symbol.dispose](): void {
    this.#opened.dispose()
  }

  async #call<Result>(location: string, action: (store: S3Store, path: string) => Promise<Result>) {
    const [, bucket, path] = /^s3[an]?:\/\/([^/]+)\/(.+)$/.exec(location) ?? []
    if (bucket === undefined || path === undefined)
      throw new ConnectError(`The files of a table must be in S3, got ${location}`)
    const directory = location.slice(0, location.lastIndexOf('/') + 1)
    const opening = this.#stores.get(directory) ?? this.#open(bucket, directory)
    this.#stores.set(directory, opening)
    const store = await opening.catch((error) => {
      this.#stores.delete(directory)
      throw error
    })
    return action(store, path).catch((error: ConnectError) => {
      // The store's hints name the keys of the S3 connector.
      const Failure = error instanceof RetriableError ? RetriableError : ConnectError
      throw new Failure(error.message, { cause: error.cause, hint })
    })
  }

  async #open(bucket: string, directory: string): Promise<S3Store> {
    const properties = await this.#propertiesOf(directory)
    const encryption = properties['s3.sse.type'] ?? 'none'
    const { config, problems } = parseConfig(s3Keys, {
      's3.bucket.name': bucket,
      's3.region':
        properties['client.region'] ??
        properties['s3.region'] ??
        properties['rest.signing-region'] ??
        'us-east-1',
      'store.url': properties['s3.endpoint'] ?? '',
      's3.path.style.access.enabled': properties['s3.path-style-access'] ?? 'true',
      's3.ssea.name': encryptionNames[encryption] ?? encryption,
      's3.sse.kms.key.id': (encryption === 'kms' && properties['s3.sse.key']) || '',
    })
    if (problems.length > 0)
      throw new ConnectError(`The catalog's S3 settings are invalid: ${problems[0]?.message}`)
    const hasKey = properties['s3.access-key-id'] !== undefined
    const credentials = hasKey ? this.#credentials(directory, properties) : undefined
    return this.#opened.use(new S3Store(config, this.#context, credentials))
  }

  /** The SDK calls the provider again shortly before the credentials expire. */
  #credentials(directory: string, initial: Properties): CredentialsProvider {
    let unused: Properties | undefined = initial
    return async () => {
      const properties = unused ?? (await this.#propertiesOf(directory))
      unused = undefined
      const sessionToken = properties['s3.session-token']
      const expiresAtMs =
        Number(properties['s3.session-token-expires-at-ms']) ||
        this.#context.clock.now() + assumedLifetimeMs
      return {
        accessKeyId: properties['s3.access-key-id'] ?? '',
        secretAccessKey: properties['s3.secret-access-key'] ?? '',
        ...(sessionToken && { sessionToken, expiration: dateOf(expiresAtMs) }),
      }
    }
  }
}
