import { once } from 'node:events'
import net from 'node:net'
import { silentLogger, unlimitedConnections } from '@naru/base'
import type { HealthReport } from '@naru/services'
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { Health } from './health-paths.ts'
import { createHttpApi, type HttpApi } from './http-api.ts'

const well: HealthReport = { isWell: true, status: 'ready', reasons: [] }
const recovering: HealthReport = {
  isWell: false,
  status: 'recovering',
  reasons: ['It recovers its logs'],
  recovery: { found: 9, recovered: 3, leftMs: 20 },
}

let api: HttpApi
let reports: Health

beforeEach(async () => {
  reports = {
    readiness: () => well,
    clusterHealth: async () => well,
    stopSafety: async () => well,
  }
  const health: Health = {
    readiness: () => reports.readiness(),
    clusterHealth: () => reports.clusterHealth(),
    stopSafety: () => reports.stopSafety(),
  }
  const address = { host: '127.0.0.1', port: 0 }
  api = await createHttpApi({ address, health, quota: unlimitedConnections, logger: silentLogger })
})

afterEach(() => api[Symbol.asyncDispose]())

const ask = (path: string, init?: RequestInit) =>
  fetch(`http://127.0.0.1:${api.address.port}${path}`, init)

it('answers 200 where all is well, else 503 and why', async () => {
  expect((await ask('/healthz/ready?from=probe')).status).toBe(200)
  reports = { ...reports, readiness: () => recovering }
  const answer = await ask('/healthz/ready')
  expect(answer.status).toBe(503)
  expect(answer.headers.get('cache-control')).toBe('no-store')
  const { isWell: _, ...told } = recovering
  expect(await answer.json()).toEqual(told)
  const head = await ask('/healthz/ready', { method: 'HEAD' })
  expect([head.status, await head.text()]).toEqual([503, ''])
})

it('takes a broker that recovers for alive', async () => {
  reports = { ...reports, readiness: () => recovering }
  const answer = await ask('/healthz/live')
  expect(answer.status).toBe(200)
  expect(await answer.json()).toMatchObject({ status: 'recovering', recovery: { recovered: 3 } })
})

it('asks for the health of the cluster and for a stop apart', async () => {
  const no = async () => recovering
  reports = { ...reports, clusterHealth: no }
  expect((await ask('/healthz/cluster')).status).toBe(503)
  expect((await ask('/healthz/safe-to-stop')).status).toBe(200)
  reports = { ...reports, clusterHealth: async () => well, stopSafety: no }
  expect((await ask('/healthz/safe-to-stop')).status).toBe(503)
})

it('names its paths to whoever asks for another, and changes nothing', async () => {
  const lost = await ask('/constructor')
  expect(lost.status).toBe(404)
  expect(await lost.json()).toMatchObject({ paths: expect.arrayContaining(['/healthz/ready']) })
  const posted = await ask('/healthz/ready', { method: 'POST', body: 'x'.repeat(100_000) })
  expect([posted.status, posted.headers.get('allow')]).toEqual([405, 'GET, HEAD'])
})

it('survives its own failure and what is no HTTP, and stops with connections open', async () => {
  reports = { ...reports, stopSafety: () => Promise.reject(new Error('a bug')) }
  await expect(ask('/healthz/safe-to-stop')).rejects.toThrow()
  const stranger = net.connect(api.address.port, '127.0.0.1')
  stranger.on('error', () => {}).resume()
  stranger.write(Buffer.alloc(1_000, 7))
  await once(stranger, 'close')
  const idle = net.connect(api.address.port, '127.0.0.1').resume()
  await once(idle, 'connect')
  expect((await ask('/healthz/live')).status).toBe(200)
  await api[Symbol.asyncDispose]()
  await once(idle, 'close')
})

it('says which address it cannot use', async () => {
  const options = {
    address: api.address,
    health: reports,
    quota: unlimitedConnections,
    logger: silentLogger,
  }
  await expect(createHttpApi(options)).rejects.toMatchObject({ code: 'EADDRINUSE' })
})
