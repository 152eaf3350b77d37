/** BullMQ is not a dependency, so it is loaded from a project of its own. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createTemporaryDirectory, isListening, leasePorts } from '@naru/launcher'
import { AcceptRate } from './meters.ts'

interface Jobs {
  readonly records: number
  readonly concurrency: number
  readonly data: string
}

const name = 'bench'
const jobsPerAdd = 5_000
const pollIntervalMs = 10

/** Returns the jobs per second whose completion one Redis server has confirmed after a flush. */
export async function measureBullmq(project: string, jobs: Jobs): Promise<number> {
  const { records, concurrency, data } = jobs
  const { Queue, Worker } = createRequire(join(resolve(project), 'package.json'))('bullmq')
  await using stack = new AsyncDisposableStack()
  const connection = { host: '127.0.0.1', port: await startRedis(stack) }
  const queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } })
  stack.defer(() => queue.close())
  for (let added = 0; added < records; added += jobsPerAdd) {
    const length = Math.min(jobsPerAdd, records - added)
    await queue.addBulk(Array.from({ length }, () => ({ name, data })))
  }
  const rate = new AcceptRate(records)
  const worker = new Worker(name, async () => {}, { connection, concurrency })
  stack.defer(() => worker.close(true))
  await new Promise<void>((done, fail) => {
    worker.on('error', fail).on('completed', () => {
      rate.count()
      if (rate.accepted === records) done()
    })
  })
  return rate.perSecond
}

/** Returns the server's port. */
async function startRedis(stack: AsyncDisposableStack): Promise<number> {
  const { basePort: port } = stack.use(await leasePorts(1))
  const { path: cwd } = stack.use(await createTemporaryDirectory('naru-redis-'))
  const config = { bind: '127.0.0.1', port, save: '', appendonly: 'yes', appendfsync: 'always' }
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
  return port
}
