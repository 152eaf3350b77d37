/** An Iceberg catalog and store, and PyIceberg as another engine. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { SerialQueue } from '@naru/async'
import { parseJson } from '@naru/data'
import { fromPyPiFor } from './servers/install.ts'
import { startSeaweedFs } from './servers/seaweedfs.ts'

/** Calls a function of another engine, such as `pyiceberg-peer.py`. */
export type Peer = (...call: unknown[]) => Promise<ReturnType<typeof JSON.parse>>

type Overtaker = () => Promise<unknown>

export type Lake = Awaited<ReturnType<typeof startLake>>

export const installPyIceberg = () =>
  // PyIceberg has no wheel for Python 3.15 yet.
  fromPyPiFor('3.14', 'pyiceberg==0.12.0', 'pyiceberg-core==0.11.0', 'pyarrow==27.0.0')

export async function startLake() {
  await using resources = new AsyncDisposableStack()
  const installing = installPyIceberg()
  installing.catch(() => {})
  const server = resources.use(await startSeaweedFs())
  await server.createBuckets()
  const overtakers: Overtaker[] = []
  const properties = {
    uri: await startGateway(resources, server.catalogUrl, overtakers),
    prefix: 'lake',
    's3.endpoint': server.url,
    's3.region': 'us-east-1',
    's3.access-key-id': server.credentials.accessKeyId,
    's3.secret-access-key': server.credentials.secretAccessKey,
  }
  const config = Object.fromEntries(
    Object.entries(properties).map(([name, value]) => [`iceberg.catalog.${name}`, value]),
  )
  const python = await installing
  const owned = resources.move()
  const start = (command: string, args: readonly string[]) =>
    startPeer(owned, command, [...args, JSON.stringify(properties)])
  return {
    server,
    config,
    pyiceberg: start(python, [join(import.meta.dirname, 'pyiceberg-peer.py')]),
    startPeer: start,
    /** Runs an action while the sink's next commit is on its way to the catalog. */
    overtakeCommit: (action: Overtaker) => void overtakers.push(action),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  }
}

/**
 * SeaweedFS 4.18 acknowledges concurrent commits to one snapshot, and keeps only one of them, which
 * would lose PyIceberg's rows. The gateway therefore forwards one request at a time. It also loses
 * the response to every fifth of the sink's appends.
 */
async function startGateway(
  resources: AsyncDisposableStack,
  target: string,
  overtakers: Overtaker[],
): Promise<string> {
  const queue = new SerialQueue()
  let appends = 0
  const gateway = createServer(async (request, response) => {
    try {
      const body = (await text(request)) || null
      if (body?.includes('naru.offsets')) await overtakers.shift()?.()
      await queue.run(async () => {
        const upstream = await fetch(target + request.url, {
          method: request.method ?? 'GET',
          body,
        })
        const content = await upstream.text()
        if (body?.includes('naru.offsets') && ++appends % 5 === 0) response.destroy()
        else
          response.writeHead(upstream.status, { 'content-type': 'application/json' }).end(content)
      })
    } catch {
      response.destroy()
    }
  }).listen(0, '127.0.0.1')
  resources.defer(() => gateway.close().closeAllConnections())
  await once(gateway, 'listening')
  return `http://127.0.0.1:${(gateway.address() as AddressInfo).port}`
}

function startPeer(
  resources: AsyncDisposableStack,
  command: string,
  args: readonly string[],
): Peer {
  const child = spawn(command, args, {
    stdio: ['pipe', 'pipe', 'inherit'],
    env: { ...process.env, no_proxy: '*', AWS_EC2_METADATA_DISABLED: 'true' },
  })
  resources.defer(() => void child.kill('SIGKILL'))
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  return async (...call) => {
    child.stdin.write(`${JSON.stringify(call)}\n`)
    const { result, failure } = Object(
      parseJson((await lines.next()).value ?? '{"failure":"exited"}'),
    )
    if (failure !== undefined) throw new Error(failure)
    return result
  }
}
