import { once } from 'node:events'
import net from 'node:net'
import type { HealthReport } from '@naru/admin'
import { silentLogger, unlimitedConnections } from '@naru/base'
import { RequestPipeline } from '@naru/pipeline'
import { hostGuard } from '@naru/platform/http'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { createHttpApi, type HttpApi } from './http-api.ts'
import type { Health } from './routes.ts'

const healthy: HealthReport = { isHealthy: true, status: 'ready', reasons: [] }
const recovering: HealthReport = {
  isHealthy: false,
  status: 'recovering',
  reasons: ['Log recovery is in progress'],
  recovery: { total: 9, recovered: 3, remainingMs: 20 },
}

const metrics = { scrape: async () => Buffer.from('naru_broker_ready 1\n') }
const acceptsHost = hostGuard({ listenHost: '127.0.0.1', advertisedHosts: [], allowedHosts: [] })

let api: HttpApi
let reports: Health

beforeEach(async () => {
  reports = {
    readiness: () => healthy,
    catchUp: () => recovering,
    mayStop: () => recovering,
    clusterHealth: async () => healthy,
    checkSafeToStop: async () => healthy,
  }
  const health: Health = {
    readiness: () => reports.readiness(),
    catchUp: () => reports.catchUp(),
    mayStop: () => reports.mayStop(),
    clusterHealth: () => reports.clusterHealth(),
    checkSafeToStop: () => reports.checkSafeToStop(),
  }
  const address = { host: '127.0.0.1', port: 0 }
  api = await createHttpApi({
    address,
    health,
    metrics,
    quota: unlimitedConnections,
    acceptsHost,
    pipeline: new RequestPipeline(),
    logger: silentLogger,
  })
})

afterEach(() => api[Symbol.asyncDispose]())

const request = (path: string, init?: RequestInit) =>
  fetch(`http://127.0.0.1:${api.address.port}${path}`, init)

it('serves metrics in the Prometheus text format', async () => {
  const response = await request('/metrics')
  expect(response.headers.get('content-type')).toBe('text/plain; version=0.0.4; charset=utf-8')
  expect(await response.text()).toBe('naru_broker_ready 1\n')
})

it('rejects a request for a host name that is not its own', async () => {
  const socket = net.connect(api.address)
  socket.write('GET /metrics HTTP/1.1\r\nHost: evil.example\r\n\r\n')
  expect((await socket.toArray()).join('')).toMatch(/^HTTP\/1.1 403.*naru.http.allowed.hosts/s)
})

it('disconnects the oldest of many scrapers that do not read', async () => {
  const large = Buffer.alloc(32 << 20)
  using _ = vi.spyOn(metrics, 'scrape').mockImplementation(async () => large.subarray())
  const unread: Response[] = []
  while (unread.length < 11) unread.push(await request('/metrics'))
  await expect(unread[0]?.bytes()).rejects.toThrow()
  expect((await unread[1]?.bytes())?.length).toBe(large.length)
})

it('responds 200 when healthy, and otherwise 503 with the reasons', async () => {
  expect((await request('/healthz/ready?from=probe')).status).toBe(200)
  expect((await request('/healthz/caught-up')).status).toBe(503)
  expect((await request('/healthz/may-stop')).status).toBe(503)
  reports = { ...reports, readiness: () => recovering }
  const response = await request('/healthz/ready')
  expect(response.status).toBe(503)
  expect(response.headers.get('cache-control')).toBe('no-store')
  const { isHealthy: _, ...body } = recovering
  expect(await response.json()).toEqual(body)
  const head = await request('/healthz/ready', { method: 'HEAD' })
  expect([head.status, await head.text()]).toEqual([503, ''])
})

it('reports a recovering broker as live', async () => {
  reports = { ...reports, readiness: () => recovering }
  const response = await request('/healthz/live')
  expect(response.status).toBe(200)
  expect(await response.json()).toMatchObject({ status: 'recovering', recovery: { recovered: 3 } })
})

it('checks cluster health and shutdown safety independently', async () => {
  const unhealthy = async () => recovering
  reports = { ...reports, clusterHealth: unhealthy }
  expect((await request('/healthz/cluster')).status).toBe(503)
  expect((await request('/healthz/safe-to-stop')).status).toBe(200)
  reports = { ...reports, clusterHealth: async () => healthy, checkSafeToStop: unhealthy }
  expect((await request('/healthz/safe-to-stop')).status).toBe(503)
})

it('lists its paths on 404 and rejects POST', async () => {
  const notFound = await request('/constructor')
  expect(notFound.status).toBe(404)
  expect(await notFound.json()).toMatchObject({ paths: expect.arrayContaining(['/healthz/ready']) })
  const posted = await request('/healthz/ready', { method: 'POST', body: 'x'.repeat(100_000) })
  expect([posted.status, posted.headers.get('allow')]).toEqual([405, 'GET, HEAD'])
})

it('survives handler errors and malformed requests, and shuts down with open connections', async () => {
  reports = { ...reports, checkSafeToStop: () => Promise.reject(new Error('a bug')) }
  await expect(request('/healthz/safe-to-stop')).rejects.toThrow()
  const malformed = net.connect(api.address.port, '127.0.0.1')
  malformed.on('error', () => {}).resume()
  malformed.write(Buffer.alloc(1_000, 7))
  await once(malformed, 'close')
  const idle = net.connect(api.address.port, '127.0.0.1').resume()
  await once(idle, 'connect')
  expect((await request('/healthz/live')).status).toBe(200)
  await api[Symbol.asyncDispose]()
  await once(idle, 'close')
})

it('fails with EADDRINUSE when the port is taken', async () => {
  const options = {
    address: api.address,
    health: reports,
    metrics,
    quota: unlimitedConnections,
    acceptsHost,
    pipeline: new RequestPipeline(),
    logger: silentLogger,
  }
  await expect(createHttpApi(options)).rejects.toMatchObject({ code: 'EADDRINUSE' })
})
