import { hash } from 'node:crypto'
import { Agent as HttpAgent } from 'node:http'
import { Agent as HttpsAgent } from 'node:https'
import { S3 } from '@aws-sdk/client-s3'
import { fromNodeProviderChain, fromTemporaryCredentials } from '@aws-sdk/credential-providers'
import { awsFilesVersion } from '@naru/platform/config-providers'
import { trustOptions } from '@naru/platform/trust'
import type { S3ConnectionConfig } from './s3-keys.ts'

/** Called again shortly before the `expiration` of its last result. */
export type CredentialsProvider = () => Promise<{
  accessKeyId: string
  secretAccessKey: string
  sessionToken?: string
  expiration?: Date
}>

/** @param provider Replaces the credentials of the config. */
export function createS3Client(config: S3ConnectionConfig, provider?: CredentialsProvider): S3 {
  const endpoint = config['store.url']
  const client = new S3({
    ...transportOf(config),
    region: config['s3.region'],
    ...(endpoint && { endpoint, forcePathStyle: config['s3.path.style.access.enabled'] }),
    credentials: provider ?? credentialsOf(config),
    // The signature already covers the payload, and not every store knows the newer checksums.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
  })
  // A bucket with Object Lock rejects an upload that has no checksum, and every store knows MD5.
  client.middlewareStack.add(
    (next) => (args) => {
      const { headers, body } = args.request as { headers: Record<string, string>; body?: Buffer }
      if (body !== undefined) headers['content-md5'] = hash('md5', body, 'base64')
      return next(args)
    },
    { step: 'build' },
  )
  return client
}

function credentialsOf(config: S3ConnectionConfig) {
  const accessKeyId = config['aws.access.key.id']
  const secretAccessKey = config['aws.secret.access.key']
  const masterCredentials = accessKeyId === '' ? defaultChain() : { accessKeyId, secretAccessKey }
  const RoleArn = config['s3.credentials.provider.sts.role.arn']
  if (RoleArn === '') return masterCredentials
  const endpoint = config['s3.credentials.provider.sts.endpoint']
  return fromTemporaryCredentials({
    masterCredentials,
    params: {
      RoleArn,
      RoleSessionName: config['s3.credentials.provider.sts.role.session.name'],
      ExternalId: config['s3.credentials.provider.sts.role.external.id'] || undefined,
    },
    clientConfig: {
      ...transportOf(config),
      region: config['s3.credentials.provider.sts.region'] || config['s3.region'],
      ...(endpoint && { endpoint }),
    },
  })
}

/** The SDK's default chain, which starts over when its files change. */
export function defaultChain() {
  type Chain = ReturnType<typeof fromNodeProviderChain> & { invalidate?(rejected: unknown): void }
  let current: { readonly version: string; readonly chain: Chain } | undefined
  const provider: Chain = (properties) => {
    const version = awsFilesVersion()
    if (version !== current?.version)
      current = { version, chain: fromNodeProviderChain({ ignoreCache: true }) }
    return current.chain(properties)
  }
  return Object.assign(provider, {
    // The chain has a cache. That of the client would keep keys without an expiration forever.
    memoized: true,
    invalidate: (rejected: unknown) => current?.chain.invalidate?.(rejected),
  })
}

function transportOf(config: S3ConnectionConfig) {
  return {
    // `S3Reader` retries, so that the task's status shows it.
    maxAttempts: 1,
    requestHandler: { connectionTimeout: 10_000, socketTimeout: 60_000, ...agentsOf(config) },
  }
}

function agentsOf(config: S3ConnectionConfig) {
  if (config['s3.proxy.url'] === '') return { httpsAgent: trustOptions() }
  const url = new URL(config['s3.proxy.url'])
  url.username = encodeURIComponent(config['s3.proxy.user'])
  url.password = encodeURIComponent(config['s3.proxy.password'])
  const options = { keepAlive: true, proxyEnv: { HTTP_PROXY: url.href, HTTPS_PROXY: url.href } }
  return {
    httpAgent: new HttpAgent(options),
    httpsAgent: new HttpsAgent({ ...options, ...trustOptions() }),
  }
}
