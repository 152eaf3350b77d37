// The library in clients/python: against a stopping broker, and its README on a secured cluster.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import http2 from 'node:http2'
import net from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { listenOn } from '@naru/platform'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { exampleEnvironment, isPrepared } from '../support/example-programs.ts'
import { root } from '../support/sources.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { TestPki } from '../support/test-pki.ts'

const library = join(root, 'clients', 'python')

interface PythonOptions {
  readonly env: NodeJS.ProcessEnv
  readonly cwd?: string
  readonly timeoutMs?: number
}

/** Starts Python. If it hangs, `ended` rejects with its output and the stacks of its threads. */
function startPython(args: readonly string[], { timeoutMs = 60_000, ...options }: PythonOptions) {
  // The fault handler prints the stacks at SIGABRT, even while another thread holds the GIL.
  const child = spawn('python', ['-X', 'faulthandler', ...args], {
    ...options,
    timeout: timeoutMs,
    killSignal: 'SIGABRT',
  })
  onTestFinished(() => void child.kill('SIGKILL'))
  const output = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr'] as const)
    child[name].on('data', (chunk) => {
      output[name] += chunk
    })
  async function waitForEnd() {
    const closed = once(child, 'close')
    const exit = await once(child, 'exit')
    if (exit[1] === 'SIGABRT') {
      // A forked process may keep the pipes open.
      await Promise.race([closed, sleep(5000)])
      const { stdout, stderr } = output
      throw new Error(`python aborted, or did not end in ${timeoutMs} ms:\n${stdout}${stderr}`)
    }
    await closed
    return exit
  }
  return { child, output, ended: waitForEnd() }
}

/** Runs Python to a successful end, and returns its standard output. */
async function runPython(args: readonly string[], options: PythonOptions): Promise<string> {
  const { output, ended } = startPython(args, options)
  const [code, signal] = await ended
  if (code !== 0) throw new Error(`python ended with ${code ?? signal}:\n${output.stderr}`)
  return output.stdout
}

/** Acknowledges one write per connection, refuses the next, and then resets one connection. */
function restartingServer(): net.Server {
  const oneRecordWritten = Buffer.of(0, 0, 0, 0, 2, 0x0a, 0)
  const sockets = new DisposableStack()
  onTestFinished(() => sockets.dispose())
  let isDown = false
  const server = http2.createServer().on('stream', (stream: http2.ServerHttp2Stream) => {
    stream.on('error', () => {}).resume()
    if (stream.closed) return
    if (stream.id === 1) {
      stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true })
      stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }))
      stream.end(oneRecordWritten)
    } else {
      isDown = true
      stream.session?.goaway(http2.constants.NGHTTP2_NO_ERROR, 1)
    }
  })
  return net.createServer((socket) => {
    sockets.defer(() => socket.destroy())
    if (isDown) socket.resetAndDestroy()
    else server.emit('connection', socket)
    isDown = false
  })
}

it.skipIf(!isPrepared('python'))(
  'does not hang on a write that a stopping broker refuses',
  async () => {
    const server = restartingServer()
    onTestFinished(() => void server.close())
    const { port } = await listenOn(server, { host: '127.0.0.1', port: 0 })
    const program = `import naru
with naru.Client() as client:
    for _ in range(50): client.produce("t", "x").result()`
    await runPython(['-c', program], { env: exampleEnvironment(`127.0.0.1:${port}`) })
  },
)

describe.skipIf(!isPrepared('python'))('on a cluster with TLS and login', () => {
  // python-servers.test.ts runs this section.
  const recipes = /^## Use Celery or a process pool\n.*?(?=^## )/ms
  const readme = readFileSync(join(library, 'README.md'), 'utf8').replace(recipes, '')
  const snippets = [
    ...readme.matchAll(/^## ([^\n]+)\n.*?```python\n(.*?)```\n\n```text\n(.*?)```/gms),
  ].map(([, title = '', code = '', output = '']) => ({ title, code, output }))
  const resources = new AsyncDisposableStack()
  let pki: TestPki
  let brokers: string
  let env: NodeJS.ProcessEnv

  beforeAll(async () => {
    pki = resources.use(new TestPki())
    const settings = {
      ...pki.settings,
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,GRPC:SASL_SSL',
      'sasl.enabled.mechanisms': 'PLAIN,OAUTHBEARER',
      'sasl.jaas.config': 'PlainLoginModule required user_ada="secret";',
    }
    const cluster = resources.use(await TestCluster.prepare({ settings }))
    brokers = (await cluster.enableGrpc()).join()
    await cluster.startAll()
    env = {
      ...exampleEnvironment(brokers),
      NARU_GRPC_CA: pki.caFile,
      NARU_GRPC_USERNAME: 'ada',
      NARU_GRPC_PASSWORD: 'secret',
    }
  })

  afterAll(() => resources.disposeAsync())

  const python = (code: string) => runPython(['-c', `import naru\n${code}`], { env })

  it('has the output of each snippet in its README', () => {
    expect(snippets).toHaveLength(readme.split('```python').length - 1)
  })

  it.each(snippets)('runs the snippet $title', async ({ code, output }) => {
    const program = code.replace('a:9192,b:9192', brokers)
    const python = startPython(['-uc', program], { env, cwd: pki.directory })
    const isEndless = /client\.(consume|work)\(/.test(code) && !code.includes('.poll(')
    const signal = code.includes('SIGTERM') ? 'SIGTERM' : 'SIGINT'
    python.child.stdout.on('data', () => {
      if (isEndless && python.output.stdout.length >= output.length) python.child.kill(signal)
    })
    const exit = await python.ended
    const { stdout, stderr } = python.output
    expect(stdout, stderr).toBe(output)
    expect(exit, stderr).toEqual(isEndless && signal === 'SIGINT' ? [null, signal] : [0, null])
  })

  it('flushes and commits when a program exits without closing its client', async () => {
    await python('client = naru.Client()\nfor value in "abc": client.produce("t", value, key="k")')
    const readTwo = `records = iter(naru.Client().consume("t", group="g"))
print(next(records).offset, next(records).offset)`
    expect(await python(readTwo)).toBe('0 1\n')
    expect(await python(readTwo)).toBe('1 2\n')
  })

  it('works in the child of a fork, or fails clearly, and writes each record once', async () => {
    await runPython([join(import.meta.dirname, 'python-fork.py')], { env })
  })

  it('logs in with a token callback, and reports a wrong password', async () => {
    const produceWith = (login: string) =>
      python(`with naru.Client(${login}) as client: client.produce("logins", "a")`)
    await produceWith(`token=lambda: "${await pki.token('ada')}"`)
    await produceWith(`token=["${await pki.token('ada')}", "bad\\n", None].pop`)
    await expect(produceWith('password="wrong"')).rejects.toThrow(/ProduceError: .*not written/)
  })
})
