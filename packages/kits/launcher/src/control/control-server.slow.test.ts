// Tests both ends of the control socket against fake brokers.
import { execFileSync, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  chmodSync,
  mkdirSync,
  mkdtempDisposableSync,
  readdirSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import net from 'node:net'
import { basename, join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { LocalCluster } from '../brokers/local-cluster.ts'
import { ControlClient } from './control-client.ts'
import { ControlServer } from './control-server.ts'
import { readMessage } from './protocol.ts'
import { newSocketPath, socketDirectory } from './socket-files.ts'

const fakeBroker = `
process.on('disconnect', () => process.exit(0))
process.send({ event: 'ready', ...JSON.parse(process.argv.at(-1)) })
`
const clusterId = 'MkU3OEVBNTcwNTJENDM2Qg'
const polling = { timeout: 20_000 }

let resources: AsyncDisposableStack
let root: string
let directory: string

beforeEach(() => {
  resources = new AsyncDisposableStack()
  // TMPDIR can be too long for a socket address.
  root = resources.use(mkdtempDisposableSync('/tmp/naru-control-')).path
  directory = join(root, 'sockets')
  writeFileSync(join(root, 'broker.mjs'), fakeBroker)
})

afterEach(() => resources.disposeAsync())

async function launch(...ports: number[]) {
  const brokers = ports.map((port, index) => ({ nodeId: index + 1, port }))
  const specs = brokers.map(({ nodeId, port }) => ({
    nodeId,
    file: join(root, 'server.properties'),
    lines: undefined,
    settings: [JSON.stringify({ nodeId, clusterId, listeners: [{ port }] })],
  }))
  const cluster = new LocalCluster(specs, { executable: join(root, 'broker.mjs') })
  resources.defer(async () => void (await cluster.stopAll(0)))
  const outcome = await cluster.started()
  if (outcome.state !== 'ready') throw new Error(outcome.exit.lastLines.join('\n'))
  const environment = () => ({ directory: root, services: {} })
  const server = resources.use(
    await ControlServer.listen(cluster, outcome.brokers, environment, directory),
  )
  const isPaused = () =>
    execFileSync('ps', ['-o', 'state=', '-p', `${outcome.brokers[0]?.pid}`]).includes('T')
  return { cluster, server, brokers, isPaused, client: new ControlClient(server.path) }
}

/** Returns the path of a socket whose process was killed. */
async function leaveSocket(): Promise<string> {
  const path = await newSocketPath(directory)
  const script = `net.createServer().listen(process.argv[1], () => process.kill(process.pid, 9))`
  spawnSync(process.execPath, ['--eval', script, path])
  return path
}

it('kills, stops and restarts brokers, and reports their state', async () => {
  const { client, brokers } = await launch(9092, 9093, 9094)
  const atMs = await client.kill(1)
  await client.stop(2)
  expect(await client.status()).toEqual({
    nodeIds: [1, 2, 3],
    running: [3],
    exits: [
      { nodeId: 1, atMs },
      { nodeId: 2, atMs: expect.any(Number) },
    ],
    listeners: brokers,
  })
  await client.restart(1)
  expect(await client.status()).toMatchObject({ running: [3, 1] })
  await expect(client.restart(3)).rejects.toThrow('Broker 3 has not exited')
  await expect(client.kill(2)).rejects.toThrow('Broker 2 is not running')
})

it.each(['kill', 'stop'] as const)('keeps one broker despite concurrent %s calls', async (end) => {
  const { client, cluster } = await launch(9092, 9093)
  const results = await Promise.allSettled([1, 2].map((nodeId) => client[end](nodeId)))
  expect(results.filter(({ status }) => status === 'rejected')).toMatchObject([
    { reason: { message: `Broker ${cluster.running[0]} is the last one running` } },
  ])
})

it('resumes a paused broker on disposal, when the client dies, and at shutdown', {
  tags: 'ps',
}, async () => {
  const { client, server, isPaused } = await launch(9092)
  const pause = await client.pause(1)
  await expect.poll(isPaused, polling).toBe(true)
  await pause[Symbol.asyncDispose]()
  expect(isPaused()).toBe(false)

  const socket = net.connect(server.path)
  socket.write('{"method":"pause","nodeId":1}\n')
  await expect.poll(isPaused, polling).toBe(true)
  socket.destroy()
  await expect.poll(isPaused, polling).toBe(false)

  await using _ = await client.pause(1)
  await expect.poll(isPaused, polling).toBe(true)
  await server[Symbol.asyncDispose]()
  await expect.poll(isPaused, polling).toBe(false)
})

it.each([
  ['text', 'kill 1\n'],
  ['null', 'null\n'],
  ['an unknown method', '{"method":"stopAll"}\n'],
  ['no node id', '{"method":"kill"}\n'],
  ['an endless line', 'x'.repeat(1 << 20)],
])('responds to %s with an error', async (_, request) => {
  const { client, server } = await launch(9092, 9093)
  const socket = net.connect(server.path)
  socket.write(request)
  expect(await readMessage(socket)).toHaveProperty('error.message')
  await once(socket.end(), 'close')
  expect(await client.status()).toMatchObject({ running: [1, 2] })
})

it('lists the running launchers, and skips stale sockets', async () => {
  expect(await ControlClient.list(directory)).toEqual([])
  await leaveSocket()
  const launched = await Promise.all([launch(9092), launch(19092, 19093)])
  const listed = await ControlClient.list(directory)
  expect(listed.toSorted((a, b) => a.nodeIds.length - b.nodeIds.length)).toMatchObject(
    launched.map(({ brokers }) => ({ clusterId, directory: root, listeners: brokers })),
  )
})

it('removes old stale sockets at startup, and its own at shutdown', async () => {
  const { server: live } = await launch(9092)
  const [old, young] = [await leaveSocket(), await leaveSocket()]
  for (const path of [old, live.path]) utimesSync(path, 0, 0)
  const { server, client } = await launch(19092)
  await server[Symbol.asyncDispose]()
  expect(readdirSync(directory).sort()).toEqual([live.path, young].map((p) => basename(p)).sort())
  await expect(client.status()).rejects.toThrow('Cannot reach `naru dev`')
})

it('creates a private directory, and refuses one that others can access', async () => {
  await launch(9092)
  expect(statSync(directory).mode & 0o777).toBe(0o700)
  const rejection = 'must be a directory of the current user with mode 700'
  mkdirSync(join(root, 'target'), 0o700)
  symlinkSync(join(root, 'target'), join(root, 'link'))
  await expect(newSocketPath(join(root, 'link'))).rejects.toThrow(rejection)
  chmodSync(directory, 0o711)
  await expect(launch(19092)).rejects.toThrow(rejection)
  await expect(ControlClient.list(directory)).rejects.toThrow(rejection)
})

it('fits the 104 bytes of a socket address', async () => {
  const name = basename(await newSocketPath(directory))
  expect(join(socketDirectory(), name).length).toBeLessThan(104)
})
