import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import {
  type AddressInfo,
  connect,
  createServer as createTcpServer,
  type Server,
  type Socket,
} from 'node:net'
import { pipeline } from 'node:stream'
import { text } from 'node:stream/consumers'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { issueCertificate } from '../tls/index.ts'
import { createFetch, parseBaseUrl, sendRequest } from './index.ts'

const timeoutMs = 60_000

async function listen(server: Server, protocol = 'http') {
  const sockets: Socket[] = []
  server.on('connection', (socket) => sockets.push(socket))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return { url: `${protocol}://127.0.0.1:${(server.address() as AddressInfo).port}`, sockets }
}

const serve = (listener: RequestListener) => listen(createServer(listener))

const echo: RequestListener = async (request, response) => {
  const { method, url, headers } = request
  response.end(JSON.stringify({ method, url, headers, body: await text(request) }))
}

describe('createFetch', () => {
  it('applies TLS options to its own requests only', async () => {
    const authority = issueCertificate({ commonName: 'CA' })
    const { key, cert } = issueCertificate({ commonName: 'a', hosts: ['127.0.0.1'] }, authority)
    const { url } = await listen(createTlsServer({ key, cert }, echo), 'https')
    expect((await createFetch(async () => ({ ca: authority.cert }))(url)).status).toBe(200)
    for (const other of [createFetch(), fetch]) {
      await expect(sendRequest(other, url, { timeoutMs })).rejects.toThrow(/certificate/)
    }
  })

  it.each([
    ['/subjects/%2e%2e/../versions?a=%20', '/subjects/%2e%2e/../versions?a=%20'],
    ['/a b/é#fragment', '/a%20b/%C3%A9'],
    ['', '/'],
  ])('sends the path "%s" as %s', async (path, sent) => {
    const { url } = await serve(echo)
    expect(await (await createFetch()(url + path)).json()).toMatchObject({ url: sent })
  })

  it('does not take a pooled connection for Connection: close', async () => {
    const { url, sockets } = await serve(echo)
    const send = createFetch()
    await sendRequest(send, url, { timeoutMs })
    await sendRequest(send, url, { timeoutMs, headers: { connection: 'close' } })
    await sendRequest(send, url, { timeoutMs, headers: { connection: 'close' } })
    expect(sockets).toHaveLength(3)
  })

  it('follows a redirect to another origin without the credentials', async () => {
    const target = await serve(echo)
    const { url } = await serve((_, response) =>
      response.writeHead(307, { location: target.url }).end(),
    )
    const send = createFetch()
    const response = await send(url, { method: 'POST', body: 'a', headers: { authorization: 'x' } })
    const { body, headers } = (await response.json()) as { body: string; headers: object }
    expect([response.redirected, body, 'authorization' in headers]).toEqual([true, 'a', false])
    expect((await send(target.url)).redirected).toBe(false)
    expect((await send(url, { redirect: 'manual' })).status).toBe(307)
  })

  it('returns an empty response, and rejects an invalid status', async () => {
    const { url } = await serve((request, response) =>
      response.writeHead(Number(request.url?.slice(1))).end(),
    )
    expect((await createFetch()(`${url}/204`)).body).toBeNull()
    await expect(createFetch()(`${url}/999`)).rejects.toThrow('status')
  })

  it('returns a response whose reason phrase is not ASCII', async () => {
    const { url } = await serve((_, response) => response.writeHead(404, 'Não encontrado').end())
    expect((await createFetch()(url)).status).toBe(404)
  })

  it.each([
    ['NODE_USE_ENV_PROXY', '1', 1],
    ['NODE_OPTIONS', '--use-env-proxy', 1],
    ['NODE_USE_ENV_PROXY', '', 0],
  ])('with %s=%s, sends %i of the requests through the proxy', async (name, value, count) => {
    const authority = issueCertificate({ commonName: 'CA' })
    const { key, cert } = issueCertificate({ commonName: 'a', hosts: ['127.0.0.1'] }, authority)
    const { url } = await listen(createTlsServer({ key, cert }, echo), 'https')
    const proxy = await listen(
      createServer().on('connect', (_, socket) => {
        socket.write('HTTP/1.1 200 OK\r\n\r\n')
        pipeline(socket, connect(Number(new URL(url).port), '127.0.0.1'), socket, () => {})
      }),
    )
    onTestFinished(() => void vi.unstubAllEnvs())
    vi.stubEnv('NODE_USE_ENV_PROXY', '').stubEnv('NODE_OPTIONS', '').stubEnv(name, value)
    vi.stubEnv('https_proxy', proxy.url).stubEnv('no_proxy', '')
    const loadTls = async () => ({ ca: authority.cert })
    const send = createFetch(loadTls, { allowsProxy: true })
    await sendRequest(send, url, { timeoutMs })
    await sendRequest(send, url, { timeoutMs, headers: { connection: 'close' } })
    await sendRequest(createFetch(loadTls), url, { timeoutMs })
    expect(proxy.sockets).toHaveLength(count)
  })

  it('closes the connection when a silent body is canceled', async () => {
    const { url, sockets } = await serve((_, response) => response.flushHeaders())
    const { body } = await createFetch()(url)
    await Promise.all([once(sockets[0] as Socket, 'close'), body?.cancel()])
  })

  it('aborts during a TLS handshake', async () => {
    const stop = new AbortController()
    const { url } = await listen(
      createTcpServer(() => stop.abort(new Error('stopped'))),
      'https',
    )
    await expect(createFetch()(url, { signal: stop.signal })).rejects.toThrow('stopped')
  })
})

describe.each([
  ['createFetch', createFetch()],
  ['the global fetch', fetch],
])('sendRequest with %s', (_, send) => {
  it('sends an object as JSON', async () => {
    const { url } = await serve(echo)
    const response = await sendRequest(send, url, { method: 'PUT', body: { a: 1 }, timeoutMs })
    const headers = { 'content-type': 'application/json' }
    expect(response.json()).toMatchObject({ method: 'PUT', headers, body: '{"a":1}' })
  })

  it('returns an error page, which has no fields', async () => {
    const { url } = await serve((_, response) => response.writeHead(502).end('<html>'))
    const response = await sendRequest(send, url, { timeoutMs })
    expect(response).toMatchObject({ ok: false, status: 502, statusText: 'Bad Gateway' })
    expect(response.fields()).toEqual({})
    expect(response.json).toThrow('not valid JSON')
  })

  it('stops reading an endless response', async () => {
    const { url } = await serve((_, response) => {
      const write = () => response.write(Buffer.alloc(1 << 20))
      response.on('drain', write)
      write()
    })
    const request = sendRequest(send, url, { timeoutMs, maxResponseBytes: 3_000_000 })
    await expect(request).rejects.toThrow('response exceeds 3000000 bytes')
  })

  it('times out if the body does not end', async () => {
    const { url } = await serve((_, response) => response.write('{'))
    const failure = { isTimeout: true, message: 'no response within 200 ms' }
    await expect(sendRequest(send, url, { timeoutMs: 200 })).rejects.toMatchObject(failure)
  })

  it('fails if the body is truncated', async () => {
    const { url } = await serve((_, response) => response.write('{', () => response.destroy()))
    await expect(sendRequest(send, url, { timeoutMs })).rejects.toMatchObject({ isTimeout: false })
  })

  it('reports the root cause of a refused connection', async () => {
    const server = createTcpServer()
    const { url } = await listen(server)
    await once(server.close(), 'close')
    const failure = { code: 'ECONNREFUSED', message: expect.stringContaining('ECONNREFUSED') }
    await expect(sendRequest(send, url, { timeoutMs })).rejects.toMatchObject(failure)
  })
})

it('parseBaseUrl moves the credentials into a header, and rejects other schemes', () => {
  expect(parseBaseUrl('https://u:p%40@host:1/prefix/')).toEqual({
    url: 'https://host:1/prefix',
    origin: 'https://host:1',
    headers: { authorization: `Basic ${btoa('u:p@')}` },
  })
  expect([parseBaseUrl('host:8081'), parseBaseUrl('')]).toEqual([undefined, undefined])
})
