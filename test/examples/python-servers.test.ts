// The library in clients/python, inside the web servers and worker pools of applications.
import { execFile, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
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
  'celery==5.7.0',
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

function environment(): NodeJS.ProcessEnv {
  const library = { PYTHONPATH: join(root, 'clients/python/src'), PYTHONDONTWRITEBYTECODE: '1' }
  return { ...process.env, ...library, NARU_GRPC: brokers }
}

/** Starts `python -m ARGS`, which must listen on a port of its choice and log the URL. */
async function startServer(args: readonly string[], env: NodeJS.ProcessEnv = {}) {
  const child = spawn(python, ['-m', ...args], {
    cwd: join(import.meta.dirname, 'python-servers'),
    env: { ...environment(), ...env },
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

  describe("with the README's recipes", () => {
    const readme = readFileSync(join(root, 'clients/python/README.md'), 'utf8')
    const programs = [...readme.matchAll(/```python\n(.*?)```/gs)].map(([, code = '']) => code)
    const run = promisify(execFile)
    const pages = (count: number) => Array.from({ length: count }, (_, n) => `/page/${n}`).sort()

    /** Saves the recipe that has `marker` as tasks.py, with a topic of its own. */
    async function prepare(marker: string, edit = (code: string) => code) {
      const directory = mkdtempDisposableSync(join(tmpdir(), 'naru-recipe-'))
      onTestFinished(() => directory.remove())
      const topic = await createTopic(1)
      const code = programs.find((program) => program.includes(marker)) ?? ''
      writeFileSync(join(directory.path, 'tasks.py'), edit(code.replace('visits', topic)))
      const values = async () => (await stored(topic)).map((line) => line.split(' ')[1]).sort()
      return { options: { cwd: directory.path, env: environment() }, values }
    }

    it.each(['fork', 'forkserver'])('stores every record of a pool that uses %s', async (kind) => {
      const { options, values } = await prepare('.Pool(', (code) =>
        code.replace('.Pool(', `.get_context("${kind}").Pool(`),
      )
      await run(python, ['tasks.py'], options)
      expect(await values()).toEqual(pages(200))
    })

    it('sends the records of a forked worker that never flushes or exits', async () => {
      const { options, values } = await prepare('.Pool(', (code) =>
        code.replace('.Pool(', '.get_context("fork").Pool(').replace('pool.close()', 'input()'),
      )
      const pool = spawn(python, ['tasks.py'], { ...options, stdio: ['pipe', 'ignore', 'ignore'] })
      onTestFinished(() => void pool.stdin.end())
      await expect.poll(values).toEqual(pages(200))
    })

    it('stores every record of Celery workers that are replaced and stopped', async () => {
      const { options, values } = await prepare('celery.Celery')
      mkdirSync(join(options.cwd, 'queue'))
      const config = `broker_url = "filesystem://"
broker_transport_options = {"data_folder_in": "queue", "data_folder_out": "queue"}
worker_prefetch_multiplier = 0`
      writeFileSync(join(options.cwd, 'settings.py'), config)
      const env = { ...options.env, CELERY_CONFIG_MODULE: 'settings' }
      const enqueue = 'import tasks\nfor n in range(100): tasks.record_visit.delay(f"/page/{n}")'
      await run(python, ['-c', enqueue], { ...options, env })

      const args = '-m celery -A tasks worker -c 2 --max-tasks-per-child 15 -l INFO'.split(' ')
      const worker = spawn(python, args, { ...options, env, detached: true })
      const closed = once(worker, 'close')
      onTestFailed(() => void process.kill(-(worker.pid as number), 'SIGKILL'))
      let finished = 0
      for await (const line of createInterface({ input: worker.stderr }))
        if (line.includes(' succeeded in ') && ++finished === 100) worker.kill('SIGTERM')
      await closed
      expect(await values()).toEqual(pages(100))
    })
  })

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
