import net from 'node:net'
import { silentLogger } from '@naru/base'
import type { Client } from '@naru/client'
import { systemClock } from '@naru/platform'
import { Type } from '@sinclair/typebox'
import { expect, it, onTestFinished, vi } from 'vitest'
import { resolveConfig, type ServiceConfig } from './config.ts'
import { createHttpServer } from './http-server.ts'
import { anonymousCaller } from './security/caller.ts'

vi.setConfig({ testTimeout: 30_000 })

const config = { access: 'public', isRepeatable: true } as const

function create(overrides: Partial<ServiceConfig> = {}) {
  return createHttpServer({
    title: 'Test',
    config: { ...resolveConfig({ environmentPrefix: 'TEST', keys: {} }, []), ...overrides },
    clock: systemClock,
    logger: silentLogger,
    isReady: () => false,
    access: { anonymous: anonymousCaller({} as Client) },
  })
}

async function serve(overrides: Partial<ServiceConfig> = {}) {
  const { app } = await create(overrides)
  const schema = {
    params: Type.Object({ a: Type.Integer() }),
    body: Type.Object({ b: Type.Integer() }),
  }
  app.post('/sum/:a', { config, schema }, ({ params, body }) => params.a + body.b)
  app.get(
    '/large',
    { config },
    (_, reply) => void reply.serializer(() => 'x'.repeat(50_000)).send({}),
  )
  app.get('/hang', { config }, () => new Promise(() => {}))
  app.get('/bug', { config }, () => Promise.reject(new Error('secret')))
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  onTestFinished(async () => {
    app.server.closeAllConnections()
    await app.close()
  })
  return {
    async call(path: string, body?: string) {
      const post = { method: 'POST', headers: { 'content-type': 'application/json' } }
      const response = await fetch(url + path, body === undefined ? {} : { ...post, body })
      return `${response.status} ${await response.text()}`
    },
    send(text: string) {
      const socket = net.connect(Number(new URL(url).port), '127.0.0.1').on('error', () => {})
      socket.resume().write(text)
      return { socket, closed: new Promise((resolve) => socket.on('close', resolve)) }
    },
  }
}

const hang = 'GET /hang HTTP/1.1\r\nHost: localhost\r\n\r\n'
const upload =
  'POST /sum/1 HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 900000\r\n\r\n'

it('converts parameters but not bodies, and reports all errors in one format', async () => {
  const { call } = await serve({ 'max.request.bytes': 100 })
  expect(await call('/sum/1', '{"b":2}')).toBe('200 3')
  expect(await call('/sum/1', '{"b":null}')).toMatch(
    '422 {"error_code":422,"message":"Invalid body/b',
  )
  expect(await call('/sum/1.5', '{"b":2}')).toMatch('400 {"error_code":400')
  expect(await call('/sum/%ff', '{"b":2}')).toMatch('400 {"error_code":400')
  expect(await call('/sum/1', '{')).toMatch('400 {"error_code":400')
  expect(await call('/sum/1', ' '.repeat(101))).toMatch('413 {"error_code":413')
  expect(await call('/missing')).toMatch('404 {"error_code":404')
  expect(await call('/bug')).toBe('500 {"error_code":500,"message":"Internal Server Error"}')
})

it('explains an invalid nullable value and an unsupported media type', async () => {
  // An injected request never counts as complete, and its socket cannot be destroyed.
  const { app } = await create({ 'request.timeout.ms': 3_600_000 })
  const body = Type.Union([Type.Object({ a: Type.String() }), Type.Null()])
  app.post('/', { config, schema: { body } }, () => '')
  const post = async (payload: object | string) =>
    (await app.inject({ method: 'POST', url: '/', payload })).json().message
  expect(await post({ a: {} })).toBe('Invalid body/a: Expected string')
  expect(await post('a=1')).toContain('set Content-Type')
})

it('serves health, metrics and OpenAPI', async () => {
  const { call } = await serve()
  await call('/sum/1', '{"b":2}')
  expect(await call('/healthz/live')).toMatch(/^200/)
  expect(await call('/healthz/ready')).toMatch(/^503/)
  expect(await call('/metrics')).toMatch('_count{method="POST",route="/sum/:a",status="200"} 1')
  expect(await call('/openapi.json')).toMatch('"/sum/{a}"')
})

it('rejects a route that declares no access', async () => {
  const { app } = await create()
  expect(() => app.get('/open', () => '')).toThrow('GET /open must declare access')
})

it('sheds only large bodies while the budget is exhausted', async () => {
  const { call, send } = await serve({ 'max.buffered.bytes': 20_000 })
  const { socket } = send(hang + upload + ' '.repeat(20_000))
  await expect.poll(() => call('/large'), { timeout: 20_000 }).toMatch(/^429 \{"error_code":429/)
  expect(await call('/sum/1', '{"b":2}'.padEnd(10_000))).toMatch(/^429/)
  expect(await call('/sum/1', '{"b":2}')).toBe('200 3')
  socket.destroy()
  await expect.poll(() => call('/large'), { timeout: 20_000 }).toMatch(/^200/)
})

it.each([
  ['stalls in the headers', 'GET / HT'],
  ['stalls in the body', upload],
  ['pipelines without bound', hang.repeat(100)],
])('closes a connection that %s', async (_, text) => {
  const { send } = await serve({ 'request.timeout.ms': 50 })
  await send(text).closed
})

it('closes connections beyond the limit', async () => {
  const { send } = await serve({ 'max.connections': 1 })
  await Promise.race([send(hang).closed, send(hang).closed])
})
