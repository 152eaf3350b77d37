/** BullMQ is not a dependency, so it is loaded from a project of its own. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createTemporaryDirectory, isListening, leasePorts } from '@naru/launcher'
import { cpuSeconds } from '../process-usage.ts'
import { jobData, type QueueSystem } from './queue-system.ts'

/** Redis flushes its log before each response, or once a second. */
type AppendFsync = 'always' | 'everysec'

const pollIntervalMs = 10

/** Starts one Redis server, which runs until `stack` is disposed. */
export async function startBullmq(
  stack: AsyncDisposableStack,
  project: string,
  appendfsync: AppendFsync,
): Promise<QueueSystem> {
  const { Queue, Worker } = createRequire(join(resolve(project), 'package.json'))('bullmq')
  const { port, pid } = await startRedis(stack, appendfsync)
  const connection = { host: '127.0.0.1', port }
  return {
    name: `bullmq-${appendfsync}`,
    cpuMs: async () => 1000 * (await cpuSeconds(pid)),
    async createQueue(name) {
      const queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } })
      stack.defer(() => queue.close())
      await queue.waitUntilReady()
      return {
        send: (count) =>
          count === 1
            ? queue.add(name, jobData)
            : queue.addBulk(new Array(count).fill({ name, data: jobData })),
        startWorker({ handle, concurrency, onCompleted, onError }) {
          const worker = new Worker(name, handle, { connection, concurrency })
          worker.on('error', onError).on('completed', onCompleted)
          return { [Symbol.asyncDispose]: () => worker.close() }
        },
      }
    },
  }
}

async function startRedis(stack: AsyncDisposableStack, appendfsync: AppendFsync) {
  const { basePort: port } = stack.use(await leasePorts(1))
  const { path: cwd } = stack.use(await createTemporaryDirectory('naru-redis-'))
  const config = { bind: '127.0.0.1', port, save: '', appendonly: 'yes', appendfsync }
  const args = Object.entries(config).flatMap(([key, value]) => [`--${key}`, String(value)])
  const server = spawn('redis-server', args, { cwd, stdio: ['ignore', 'ignore', 'inherit'] })
  await once(server, 'spawn')
  const exited = once(server, 'exit')
  stack.defer(async () => {
    server.kill('SIGKILL')
    await exited
  })
  while (!(await isListening(port))) {
    if (server.exitCode !== null) throw new Error(`redis-server exited with ${server.exitCode}`)
    await sleep(pollIntervalMs)
  }
  return { port, pid: server.pid as number }
}
