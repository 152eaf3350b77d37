// The library in clients/python, inside the web servers in which applications run it.
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import http from 'node:http'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { type Client, connect } from '@naru/client'
import { afterAll, beforeAll, describe, expect, it, onTestFailed, onTestFinished } from 'vitest'
import { fromPyPi } from '../connectors/servers/install.ts'
import { eventually } from '../support/eventually.ts'
import { isPrepared } from '../support/example-programs.ts'
import { root } from '../support/sources.ts'
import { TestCluster } from '../support/test-cluster.ts'

const packages = [
  'fastapi==0.171.0',
  'uvicorn==0.59.1',
  'gunicorn==27.0.1',
  'gevent==26.9.0',
  // gunicorn's gevent worker imports it without declaring it.
  'packaging==26.4',
  'grpcio==1.86.1',
  'protobuf==7.37.1',
]

type Server = Awaited<ReturnType<typeof startServer>>

const resources = new AsyncDisposableStack()
let python: string
let brokers: string
let kafka: Client

/** Starts `python -m ARGS`, which must listen on a port of its choice and log the URL. */
async function startServer(args: readonly string[], env: NodeJS.ProcessEnv = {}) {
  const library = { PYTHONPATH: join(root, 'clients/python/src'), PYTHONDONTWRITEBYTECODE: '1' }
  const child = spawn(python, ['-m', ...args], {
    cwd: join(import.meta.dirname, 'python-servers'),
    env: { ...process.env, ...library, ...env, NARU_GRPC: brokers },
    stdio: ['ignore', 'ignore', 'pipe'],
    detached: true,
  })
  let isRunning = true
  const closed = once(child, 'close').finally(() => {
    isRunning = false
  })
  // The process group includes gunicorn's workers.
  onTestFinished(() => void (isRunning && process.kill(-(child.pid as number), 'SIGKILL')))
  let log = ''
  child.stderr.on('data', (chunk) => {
    log += chunk
  })
  onTestFailed(() => console.error(log))
  const url = await eventually('the server listens', () => {
    if (!isRunning) throw new Error('The server has ended')
    return /http:\/\/[\d.]+:\d+(?= )/.exec(log)?.[0]
  })

  /** Each request has its own connection, so that it can reach any worker. */
  async function request(method: string, path: string): Promise<http.IncomingMessage> {
    const [response] = await once(
      http.request(url + path, { method, agent: false }).end(),
      'response',
    )
    expect(response.statusCode, `${method} ${path}`).toBe(200)
    return response
  }
  return {
    json: async (method: string, path: string) =>
      JSON.parse(await text(await request(method, path))),
    async tail(topic: string) {
      const response = await request('GET', `/topics/${topic}`)
      const input = createInterface({ input: response }).on('error', () => {})
      const lines = input[Symbol.asyncIterator]()
      return { next: async () => (await lines.next()).value, disconnect: () => response.destroy() }
    },
    /** Sends SIGTERM, and waits until every process of the server has ended. */
    async stop() {
      child.kill('SIGTERM')
      const [code] = await closed
      return { code, log }
    },
  }
}

async function createTopic(partitions: number): Promise<string> {
  const topic = randomUUID()
  await kafka.admin.createTopic(topic, { partitions })
  return topic
}

/** Produces through 20 concurrent requests. The result has each record as `stored` lists it. */
function produceThrough(server: Server, topic: string) {
  return Promise.all(
    Array.from({ length: 20 }, async () => {
      const value = randomUUID()
      const { partition, offset, pid } = await server.json('POST', `/topics/${topic}/${value}`)
      return { record: `${partition}@${offset} ${value}`, pid }
    }),
  )
}

/** Reads a topic over the Kafka protocol. */
async function stored(topic: string): Promise<string[]> {
  const records = await Array.fromAsync(kafka.consume(topic, { from: 'earliest', untilEnd: true }))
  return records.map(({ partition, offset, value }) => `${partition}@${offset} ${value}`).sort()
}

describe.skipIf(!isPrepared('python'))('clients/python', () => {
  beforeAll(async () => {
    python = await fromPyPi(...packages)
    const cluster = resources.use(await TestCluster.prepare())
    brokers = (await cluster.enableGrpc()).join()
    await cluster.startAll()
    kafka = resources.use(await connect(cluster.bootstrap))
  })
  afterAll(() => resources.disposeAsync())

  describe('in FastAPI under uvicorn', () => {
    const uvicorn = ['uvicorn', 'asgi:app', '--port', '0']

    /** Opens 45 streams, and waits until each has read all there is of a new topic. */
    async function openIdleStreams(server: Server) {
      const topic = await createTopic(1)
      await kafka.producer().send({ topic, value: 'only' })
      const streams = await Promise.all(Array.from({ length: 45 }, () => server.tail(topic)))
      for (const stream of streams) expect(await stream.next()).toBe('only')
      return streams
    }

    it('frees the readers of callers that disconnect, and keeps serving', async () => {
      const server = await startServer(uvicorn)
      const topic = await createTopic(3)
      const written = await produceThrough(server, topic)
      await server.json('GET', '/ping')
      const baseline = await server.json('GET', '/usage')

      const streams = await openIdleStreams(server)
      expect(await server.json('GET', '/ping')).toBe('pong')
      written.push(...(await produceThrough(server, topic)))
      for (const stream of streams) stream.disconnect()
      for (const resource of ['threads', 'tasks']) {
        await expect
          .poll(async () => (await server.json('GET', '/usage'))[resource], { message: resource })
          .toBeLessThanOrEqual(baseline[resource])
      }
      expect(await server.json('GET', '/ping')).toBe('pong')
      written.push(...(await produceThrough(server, topic)))

      const { log } = await server.stop()
      expect(log).toContain('Application shutdown complete')
      expect(log).not.toMatch(/Traceback|ERROR|Warning/)
      expect(await stored(topic)).toEqual(written.map(({ record }) => record).sort())
    })

    it('stops on SIGTERM while callers are still connected', async () => {
      const server = await startServer([...uvicorn, '--timeout-graceful-shutdown', '1'])
      await openIdleStreams(server)
      expect((await server.stop()).log).toContain('Application shutdown complete')
    })
  })

  describe.each([
    { client: 'created in each worker', flags: [], isUsed: false },
    { client: 'created before the fork', flags: ['--preload'], isUsed: false },
    { client: 'used before the fork', flags: ['--preload'], isUsed: true },
  ])('in gunicorn, with a client $client', ({ flags, isUsed }) => {
    async function startGunicorn(workerClass: string, workers: number) {
      const options = [
        '--no-control-socket',
        '-b',
        '127.0.0.1:0',
        '-k',
        workerClass,
        '-w',
        `${workers}`,
        ...flags,
      ]
      const imports = await createTopic(1)
      const env = { PRODUCE_ON_IMPORT: isUsed ? imports : '' }
      // On an overloaded machine, the default timeout of 30 s could kill a healthy worker.
      const server = await startServer(['gunicorn', 'wsgi:app', '-t', '0', ...options], env)
      async function stop() {
        const { code, log } = await server.stop()
        expect(code).toBe(0)
        expect(log).not.toMatch(/Traceback|ERROR|SIGKILL|SIGSEGV|SIGABRT/)
        expect(await stored(imports)).toEqual(isUsed ? ['0@0 imported'] : [])
      }
      return { server, stop }
    }

    it.each(['sync', 'gthread', 'gevent'])(
      'writes each record once from %s workers',
      async (kind) => {
        const { server, stop } = await startGunicorn(kind, 2)
        const topic = await createTopic(3)
        const written = await produceThrough(server, topic)
        while (new Set(written.map(({ pid }) => pid)).size < 2)
          written.push(...(await produceThrough(server, topic)))
        await stop()
        expect(await stored(topic)).toEqual(written.map(({ record }) => record).sort())
      },
    )

    it('serves other requests in a gevent worker while readers wait', async () => {
      const { server, stop } = await startGunicorn('gevent', 1)
      const topic = await createTopic(1)
      await server.json('POST', `/topics/${topic}/first`)
      const streams = await Promise.all(Array.from({ length: 20 }, () => server.tail(topic)))
      for (const stream of streams) expect(await stream.next()).toBe('first')
      expect(await server.json('GET', '/ping')).toBe('pong')
      await server.json('POST', `/topics/${topic}/last`)
      for (const stream of streams) expect(await stream.next()).toBe('last')
      await stop()
    })
  })
})
