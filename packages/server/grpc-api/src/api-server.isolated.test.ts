import { MemoryPool, silentLogger } from '@naru/base'
import { systemClock, systemRandom, tcpTransport } from '@naru/platform'
import { expect, it } from 'vitest'
import { type ApiPorts, createApiServer } from './api-server.ts'

it('yields to the event loop during startup', async () => {
  let ticks = 0
  const timer = setInterval(() => ticks++, 0)
  const server = await createApiServer({
    cluster: { address: { host: '127.0.0.1', port: 1 }, transportFor: () => tcpTransport },
    localMetadata: {},
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
    keepaliveMs: 20_000,
    maxStreams: 1,
    memory: new MemoryPool(1 << 20, systemClock),
  } as unknown as ApiPorts)
  clearInterval(timer)
  await server.close()
  expect(ticks).toBeGreaterThan(5)
})
