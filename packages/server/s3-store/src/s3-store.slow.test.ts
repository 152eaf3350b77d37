/** The responses that a real server does not give on demand. */
import { hash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import type { Worker } from 'node:worker_threads'
import { crc32c } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { afterAll, expect, it, onTestFinished, vi } from 'vitest'
import type { S3Options } from './s3-requests.ts'
import { S3Store } from './s3-store.ts'

type Handler = (response: ServerResponse, request: IncomingMessage, body: Buffer) => unknown

let handle: Handler
const server = createServer(async (request, response) =>
  handle(response, request, await buffer(request)),
)
await once(server.listen(0, '127.0.0.1'), 'listening')
const workers: Worker[] = []
const onWorker = (worker: Worker) => workers.push(worker)
process.on('worker', onWorker)
const clock = new SimulatedClock()
const credentials = { accessKeyId: 'the-access-key', secretAccessKey: 'the-secret-key' }
const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
const location = { bucket: 'bucket', prefix: 'prefix/', endpoint, region: undefined }
const store = new S3Store({ ...location, isPathStyle: true, credentials, timeoutMs: 90_000 }, clock)

afterAll(async () => {
  process.off('worker', onWorker)
  await store[Symbol.asyncDispose]()
  server.close().closeAllConnections()
})

const ok: Handler = (response) => response.writeHead(200, { etag: '"1"' }).end('0123456789')
const failWith =
  (status: number, code: string): Handler =>
  (response) =>
    response
      .writeHead(status)
      .end(`<Error><Code>${code}</Code><Message>No, the-access-key.</Message></Error>`)

it('starts its thread on the first call', async () => {
  expect(workers).toEqual([])
  handle = ok
  expect(await store.get('a')).toEqual({ bytes: Buffer.from('0123456789'), version: '"1"' })
  expect(workers).toHaveLength(1)
})

it('sends a signed Content-MD5 with each attempt, and transfers large parts', async () => {
  const shared = randomBytes(100_000)
  const parts = [randomBytes(200_000).subarray(0, -9), shared.subarray(0, 10)]
  const digest = hash('md5', Buffer.concat(parts), 'base64')
  const attempts: unknown[] = []
  handle = (response, { url, headers }, body) => {
    const isSigned = /SignedHeaders=\S*content-md5/.test(`${headers.authorization}`)
    const digests = [headers['content-md5'], hash('md5', body, 'base64')]
    attempts.push([url?.split('?')[0], isSigned, ...digests])
    response.writeHead(attempts.length === 1 ? 503 : 200).end()
  }
  await store.put('a', parts)
  expect(attempts).toEqual(Array(2).fill(['/bucket/prefix/a', true, digest, digest]))
  expect([parts[0]?.length, shared.length]).toEqual([0, 100_000])
})

it.each([
  [403, 'InvalidAccessKeyId', 'MISCONFIGURED', 's3.access.key.id'],
  [404, 'NoSuchBucket', 'MISCONFIGURED', 'Create the bucket'],
  [404, 'NotFound', 'MISCONFIGURED', 's3.endpoint'],
  [301, 'PermanentRedirect', 'MISCONFIGURED', 's3.region'],
  [501, 'NotImplemented', 'MISCONFIGURED', 'conditional writes'],
  [500, 'InternalError', 'UNAVAILABLE', 'state of the store'],
])('reports %i %s as %s, without the credentials', async (status, name, code, remedy) => {
  handle = failWith(status, name)
  const error = await store.get('a').catch((failure) => failure)
  expect(error).toMatchObject({ name: 'ObjectStoreError', code, cause: undefined })
  expect(error.message).toContain(`Cannot read s3://bucket/prefix/a: ${name}: No, [hidden]`)
  expect(error.message).toContain(remedy)
})

it.each([
  [412, 'PreconditionFailed'],
  [409, 'ConditionalRequestConflict'],
  [404, 'NoSuchKey'],
])('reports %i %s of a conditional write as CONFLICT', async (status, name) => {
  handle = failWith(status, name)
  await expect(store.replace('a', Buffer.of(1), '"1"')).rejects.toMatchObject({ code: 'CONFLICT' })
})

it('fails a deletion in which one key has failed', async () => {
  const error = '<Error><Key>a</Key><Code>InternalError</Code><Message>No</Message></Error>'
  handle = (response) => response.end(`<DeleteResult>${error}</DeleteResult>`)
  await expect(store.delete(['a', 'b'])).rejects.toMatchObject({ code: 'UNAVAILABLE' })
})

it('takes the range from a server that sends the whole object', async () => {
  handle = ok
  expect(String(await store.getRange('a', { position: 3, length: 2 }))).toBe('34')
})

it('rejects a body that is cut short, and a page that is no listing', async () => {
  handle = (response) =>
    response
      .writeHead(200, { etag: '"1"', 'content-length': 9 })
      .write('x', () => response.destroy())
  await expect(store.get('a')).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  handle = (response) => response.end('<html></html>')
  await expect(store.list('')).rejects.toThrow('not a listing')
})

it('applies its deadline to a stalled body, and closes the connection', async () => {
  const stalled = Promise.withResolvers<ServerResponse>()
  handle = (response) => response.writeHead(200).write('x', () => stalled.resolve(response))
  const read = store.get('a')
  const closed = once(await stalled.promise, 'close')
  await expect(clock.drive(read)).rejects.toThrow('no response within 90000 ms')
  await closed
})

it('fails the calls of a thread that exits, and then starts another', async () => {
  handle = () => workers[0]?.terminate()
  await expect(store.get('a')).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  handle = ok
  await expect(store.get('a')).rejects.toThrow('its thread failed')
  await clock.drive(clock.sleep(1_000))
  expect((await store.get('a'))?.version).toBe('"1"')
  expect(workers).toHaveLength(2)
})

/** Returns the access keys of the requests from now on. */
function recordKeyIds(): unknown[] {
  const keyIds: unknown[] = []
  handle = (response, request, body) => {
    keyIds.push(/Credential=([\w-]+)/.exec(`${request.headers.authorization}`)?.[1])
    ok(response, request, body)
  }
  return keyIds
}

it('signs later requests with renewed credentials', async () => {
  await using renewed = new S3Store(
    { ...location, isPathStyle: true, credentials, timeoutMs: 90_000 },
    clock,
  )
  const keyIds = recordKeyIds()
  await renewed.get('a')
  renewed.useCredentials({ accessKeyId: 'the-next-key', secretAccessKey: 'the-next-secret' })
  await renewed.get('a')
  expect(keyIds).toEqual(['the-access-key', 'the-next-key'])
})

it('follows the AWS credentials file', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-aws-'))
  const file = join(directory.path, 'credentials')
  onTestFinished(() => void vi.unstubAllEnvs())
  vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', file)
  vi.stubEnv('AWS_PROFILE', 'naru')
  await using renewed = new S3Store(
    { ...location, isPathStyle: true, credentials: undefined, timeoutMs: 90_000 },
    clock,
  )
  const keyIds = recordKeyIds()
  for (const keyId of ['first', 'the-second']) {
    writeFileSync(file, `[naru]\naws_access_key_id=${keyId}\naws_secret_access_key=secret`)
    await renewed.get('a')
  }
  expect(keyIds).toEqual(['first', 'the-second'])
})

function openStore(options: Partial<S3Options> = {}): S3Store {
  const defaults = { ...location, isPathStyle: true, credentials, timeoutMs: 90_000 }
  return new S3Store({ ...defaults, ...options }, clock)
}

/** Decodes `aws-chunked` as Amazon S3 does. Returns undefined if the checksum is wrong. */
function decodeChunks(body: Buffer): Buffer | undefined {
  const chunks: Buffer[] = []
  let position = 0
  for (;;) {
    const start = body.indexOf('\r\n', position) + 2
    const length = Number(`0x${body.subarray(position, start - 2)}`)
    if (length === 0) break
    expect(chunks.at(-1)?.length ?? 8_192).toBeGreaterThanOrEqual(8_192)
    chunks.push(body.subarray(start, start + length))
    position = start + length + 2
  }
  const trailer = /^0\r\nx-amz-checksum-crc32c:(\S+)\r\n\r\n$/.exec(`${body.subarray(position)}`)
  const content = Buffer.concat(chunks)
  const checksum = Buffer.from(`${trailer?.[1]}`, 'base64').readUInt32BE()
  return checksum === crc32c(content) ? content : undefined
}

it.each([
  { trailers: 'verifies', checksum: 'CRC32C', probes: 2 },
  { trailers: 'ignores', checksum: 'MD5', probes: 1 },
  { trailers: 'rejects', checksum: 'MD5', probes: 2 },
  { trailers: 'forbids', checksum: 'MD5', probes: 1 },
])('sends $checksum to a store that $trailers trailers', async ({ trailers, checksum, probes }) => {
  const objects = new Map<string, string>()
  const checksums: unknown[] = []
  let probeCount = 0
  handle = (response, { method, url = '', headers }, body) => {
    if (method === 'POST') {
      objects.delete(`${/<Key>prefix\/(.*)<\/Key>/.exec(`${body}`)?.[1]}`)
      return response.end('<DeleteResult></DeleteResult>')
    }
    const key = `${/prefix\/([^?]*)/.exec(url)?.[1]}`
    if (key === 'checksum-probe') probeCount++
    else checksums.push(headers['content-md5'] ? 'MD5' : headers['x-amz-sdk-checksum-algorithm'])
    const isDecoded = headers['x-amz-trailer'] !== undefined && trailers !== 'ignores'
    if (isDecoded && trailers !== 'verifies')
      return response.writeHead(trailers === 'rejects' ? 501 : 403).end()
    const content = isDecoded ? decodeChunks(body) : body
    if (content === undefined) return response.writeHead(400).end()
    if (isDecoded) expect(headers['x-amz-decoded-content-length']).toBe(String(content.length))
    objects.set(key, hash('sha1', content))
    return response.end()
  }
  await using probing = openStore()
  const expected = new Map<string, string>()
  for (const sizes of [[1 << 20], [5, 0, 2 << 20, 7], [(1 << 20) - 1, 1, 1 << 20]]) {
    const parts = sizes.map((size) => randomBytes(size))
    expected.set(sizes.join('-'), hash('sha1', Buffer.concat(parts)))
    await probing.put(sizes.join('-'), parts)
  }
  expect(objects).toEqual(expected)
  expect([checksums, probeCount]).toEqual([Array(3).fill(checksum), probes])
})

it('encrypts every write, and fails unless the store confirms that', async () => {
  const name = 'x-amz-server-side-encryption'
  await using encrypting = openStore({ encryption: { algorithm: 'aws:kms', kmsKeyId: 'alias/k' } })
  const sent: unknown[] = []
  handle = (response, { headers }) => {
    sent.push([headers[name], headers[`${name}-aws-kms-key-id`]])
    response.writeHead(200, { etag: '"1"', [name]: 'aws:kms' }).end()
  }
  const writes = () => [
    encrypting.put('a', [Buffer.of(1)]),
    encrypting.replace('b', Buffer.of(1), undefined),
  ]
  await Promise.all(writes())
  await encrypting.get('a')
  const encrypted = ['aws:kms', 'alias/k']
  expect(sent).toEqual([encrypted, encrypted, [undefined, undefined]])
  handle = ok
  const reason = { code: 'MISCONFIGURED', message: expect.stringContaining('aws:kms, got none') }
  expect(await Promise.allSettled(writes())).toMatchObject([{ reason }, { reason }])
})
