import { once } from 'node:events'
import net from 'node:net'
import { type LogFields, type Logger, silentLogger } from '@naru/base'
import type { Client } from '@naru/client'
import { systemClock } from '@naru/platform'
import { Type } from '@sinclair/typebox'
import { expect, it, onTestFinished } from 'vitest'
import { resolveConfig } from '../config.ts'
import { HttpError } from '../http-error.ts'
import { createHttpServer } from '../http-server.ts'
import { anonymousCaller } from './caller.ts'

const access = { operation: 'alter', resources: [] } as const

async function create() {
  const events: LogFields[] = []
  const logger: Logger = {
    ...silentLogger,
    info: (event, fields) => void events.push({ event, ...fields }),
    child: () => logger,
  }
  const { app } = await createHttpServer({
    title: 'Test',
    config: resolveConfig({ environmentPrefix: 'TEST', keys: {} }, []),
    // The window of the rate limits never ends.
    clock: Object.assign(Object.create(systemClock), {
      monotonic: () => systemClock.monotonic(),
      setTimer: () => ({ cancel() {} }),
    }),
    logger,
    isReady: () => true,
    access: { anonymous: anonymousCaller({} as Client) },
  })
  onTestFinished(() => app.close())
  const body = Type.Object({ key: Type.String(), status: Type.Optional(Type.Integer()) })
  const describe = ({ key }: typeof body.static) => (key === 'dry' ? null : key)
  const querystring = Type.Object({ force: Type.Optional(Type.Boolean()) })
  app.put(
    '/things/:name',
    { config: { access, audit: { describe } }, schema: { body, querystring } },
    ({ body: { status } }) => {
      if (status !== undefined) throw new HttpError(status, 'No')
      return {}
    },
  )
  app.post('/search', { config: { access, audit: { exempt: 'Only reads' } } }, () => ({}))
  const put = (payload: object, url = '/things/a') => app.inject({ method: 'PUT', url, payload })
  return { app, events, put }
}

it('names the resource without the rest of the URL or the body', async () => {
  const { events, put } = await create()
  await put({ key: 'k', value: 'secret' }, `/things${'/'.repeat(600)}%61?force=true&token=secret`)
  expect(events).toEqual([
    {
      event: 'admin-change',
      principal: 'User:ANONYMOUS',
      clientAddress: '127.0.0.1',
      api: 'PUT /things/:name',
      change: '/things/a?force=true: k',
      outcome: 'succeeded',
      status: 200,
    },
  ])
})

it('tells a rejected change from one with an unknown outcome', async () => {
  const { events, put } = await create()
  for (const payload of [{}, { key: 'k', status: 403 }, { key: 'k', status: 503 }])
    await put(payload)
  expect(events).toMatchObject([
    { change: '/things/a', outcome: 'failed', status: 422 },
    { event: 'access-denied', resource: '/things/a' },
    { change: '/things/a: k', outcome: 'failed', status: 403 },
    { change: '/things/a: k', outcome: 'unknown', status: 503 },
  ])
})

it('omits reads, dry runs, exempt routes and unknown paths', async () => {
  const { app, events, put } = await create()
  await put({ key: 'dry' })
  await put({}, '/missing')
  await app.inject({ method: 'POST', url: '/search' })
  expect((await app.inject('/openapi.json')).body).toContain('"x-audit-exempt":"Only reads"')
  expect(events).toEqual([])
})

it('records a change that claims a dry run which its route does not offer', async () => {
  const { app, events } = await create()
  const audit = { describe: ({ dryRun }: { dryRun?: boolean }) => (dryRun ? null : 'added') }
  app.post('/add', { config: { access, audit }, schema: { body: Type.Object({}) } }, () => ({}))
  await app.inject({ method: 'POST', url: '/add', payload: { dryRun: true } })
  expect(events).toMatchObject([{ change: '/add: added' }])
})

it('bounds a flood of failures, which hides no successful change', {
  timeout: 60_000,
}, async () => {
  const { events, put } = await create()
  for (let count = 0; count < 1010; count++) await put({})
  await put({ key: 'k' })
  expect(events).toHaveLength(1001)
  expect(events.at(-1)).toMatchObject({ outcome: 'succeeded' })
})

it('records a change that follows a flood of harmless ones', { timeout: 60_000 }, async () => {
  const { events, put } = await create()
  for (let count = 0; count < 1010; count++) await put({ key: 'harmless' })
  await put({ key: 'harmful' })
  expect(events.at(-1)).toMatchObject({ change: '/things/a: harmful' })
})

it('records a change whose client has disconnected', { timeout: 60_000 }, async () => {
  const { app, events } = await create()
  const client = new net.Socket()
  app.delete('/slow', { config: { access } }, async ({ socket }, reply) => {
    client.destroy()
    await once(socket, 'close')
    void reply.code(204)
  })
  const url = new URL(await app.listen({ host: '127.0.0.1', port: 0 }))
  client
    .connect(Number(url.port), url.hostname)
    .write('DELETE /slow HTTP/1.1\r\nHost: localhost\r\n\r\n')
  await expect
    .poll(() => events, { timeout: 30_000 })
    .toMatchObject([{ change: '/slow', outcome: 'succeeded', clientAddress: '127.0.0.1' }])
})
