import { hash } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingHttpHeaders, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { configure } from '@naru/connect-api/testing'
import { foregroundClock } from '@naru/platform'
import { expect, it, onTestFinished, vi } from 'vitest'
import { S3Reader } from './s3-reader.ts'
import { s3Sink } from './s3-sink.ts'
import { s3Source } from './s3-source.ts'
import { S3Store } from './s3-store.ts'

/** A proxy that responds for the token service and the store. Its sessions last one minute. */
async function startProxy(allowsRole: boolean, overrides: Record<string, string> = {}) {
  const requests: { url: string; headers: IncomingHttpHeaders; body: string }[] = []
  const server = createServer(async (request, response) => {
    const { url = '', headers } = request
    requests.push({ url, headers, body: await text(request) })
    if (!url.startsWith('http://sts.invalid')) return response.end('content')
    if (!allowsRole) {
      const error = '<Error><Code>AccessDenied</Code><Message>not trusted</Message></Error>'
      return response.writeHead(403).end(`<ErrorResponse>${error}</ErrorResponse>`)
    }
    return response.end(`<AssumeRoleResponse><AssumeRoleResult><Credentials>
      <AccessKeyId>session${requests.length}</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
      <SessionToken>token</SessionToken>
      <Expiration>${new Date(Date.now() + 60_000).toISOString()}</Expiration>
    </Credentials></AssumeRoleResult></AssumeRoleResponse>`)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const config = configure(s3Source, {
    's3.bucket.name': 'lake',
    'store.url': 'http://s3.invalid',
    'aws.access.key.id': 'user',
    'aws.secret.access.key': 'secret',
    's3.credentials.provider.sts.role.arn': 'arn:aws:iam::1:role/reader',
    's3.credentials.provider.sts.role.external.id': '123',
    's3.credentials.provider.sts.endpoint': 'http://sts.invalid',
    's3.proxy.url': `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    's3.proxy.user': 'me',
    's3.proxy.password': 'p@ss:%',
    ...overrides,
  })
  const reader = new S3Reader(config, {
    clock: foregroundClock,
    signal: new AbortController().signal,
  })
  const dispose = () => {
    reader[Symbol.dispose]()
    server.close().closeAllConnections()
  }
  return { requests, reader, [Symbol.dispose]: dispose }
}

it('assumes a role through a proxy, and renews its session', async () => {
  using proxy = await startProxy(true)
  for (const path of ['a', 'b']) expect(String(await proxy.reader.read(path))).toBe('content')
  const [assumeRole] = proxy.requests
  expect(Object.fromEntries(new URLSearchParams(assumeRole?.body))).toMatchObject({
    RoleArn: 'arn:aws:iam::1:role/reader',
    ExternalId: '123',
  })
  expect(assumeRole?.headers.authorization).toContain('Credential=user/')
  const reads = proxy.requests.filter(({ url }) => url.startsWith('http://s3.invalid/lake/'))
  const keys = reads.map(
    ({ headers }) => /Credential=(session\d+)/.exec(`${headers.authorization}`)?.[1],
  )
  expect(new Set(keys.filter(Boolean)).size).toBe(2)
  expect(reads[0]?.headers).toMatchObject({
    'x-amz-security-token': 'token',
    'proxy-authorization': `Basic ${btoa('me:p@ss:%')}`,
  })
})

it('fails with a hint if the role cannot be assumed', async () => {
  using proxy = await startProxy(false)
  await expect(proxy.reader.read('a')).rejects.toMatchObject({
    name: 'ConnectError',
    message: expect.stringContaining('not trusted'),
    hint: expect.stringContaining('sts:AssumeRole'),
  })
})

it('follows the AWS credentials file', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-aws-'))
  const file = join(directory.path, 'credentials')
  onTestFinished(() => void vi.unstubAllEnvs())
  vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', file)
  vi.stubEnv('AWS_PROFILE', 'naru')
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true')
  using proxy = await startProxy(true, {
    'aws.access.key.id': '',
    'aws.secret.access.key': '',
    's3.credentials.provider.sts.role.arn': '',
    's3.credentials.provider.sts.role.external.id': '',
    's3.credentials.provider.sts.endpoint': '',
  })
  for (const keyId of ['first', 'the-second']) {
    writeFileSync(file, `[naru]\naws_access_key_id=${keyId}\naws_secret_access_key=secret`)
    await proxy.reader.read('a')
    expect(proxy.requests.at(-1)?.headers.authorization).toContain(`Credential=${keyId}/`)
  }
})

/** A store whose worker has no other credentials than those of a provider at `/credentials`. */
async function startStore(listener: RequestListener) {
  const server = createServer(listener)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const home = mkdtempDisposableSync(join(tmpdir(), 'naru-aws-'))
  for (const name of Object.keys(process.env))
    if (name.startsWith('AWS_')) vi.stubEnv(name, undefined)
  vi.stubEnv('HOME', home.path)
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true')
  vi.stubEnv('AWS_CONTAINER_CREDENTIALS_FULL_URI', `${url}/credentials`)
  const config = configure(s3Sink, {
    's3.bucket.name': 'lake',
    'store.url': url,
    'flush.size': '1',
    's3.part.retries': '1',
  })
  const reportRetry = vi.fn()
  const { signal } = new AbortController()
  const store = new S3Store(config, { clock: foregroundClock, signal, reportRetry })
  onTestFinished(() => {
    store[Symbol.dispose]()
    server.close().closeAllConnections()
    vi.unstubAllEnvs()
    home.remove()
  })
  return { store, reportRetry }
}

const session = JSON.stringify({
  AccessKeyId: 'key',
  SecretAccessKey: 'secret',
  Token: 'token',
  Expiration: '2999-01-01T00:00:00Z',
})

it('retries and reports an outage of the credential provider', async () => {
  let isDown = true
  const { store, reportRetry } = await startStore(({ url }, response) => {
    if (url !== '/credentials') response.end('content')
    else response.writeHead(isDown ? 503 : 200).end(isDown ? '' : session)
  })
  const failure = {
    name: 'RetriableError',
    message: expect.stringContaining('CredentialsProviderError'),
  }
  await expect(store.read('a')).rejects.toMatchObject(failure)
  expect(reportRetry.mock.calls.map(([, error]) => error)).toMatchObject([failure, undefined])
  isDown = false
  expect(String(await store.read('a'))).toBe('content')
})

it('sends the checksum that Object Lock requires with each upload', async () => {
  const checksums: unknown[] = []
  const { store } = await startStore(async (request, response) => {
    await text(request)
    if (request.method === 'PUT') checksums.push(request.headers['content-md5'])
    const upload =
      '<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>'
    response.end(request.url === '/credentials' ? session : request.method === 'POST' ? upload : '')
  })
  await store.write('a', Buffer.from('file'))
  await store.createIfAbsent('b', Buffer.from('entry'))
  await (await store.upload('c')).write(Buffer.from('part'))
  expect(checksums).toEqual(['file', 'entry', 'part'].map((body) => hash('md5', body, 'base64')))
})
