/** The loads that compare job queues. Each runs the same code against every system. */
import { setTimeout as sleep } from 'node:timers/promises'
import { timeoutFailure } from '../load.ts'
import { AcceptRate } from './meters.ts'
import type { BenchQueue, QueueSystem } from './queue-system.ts'

/** The number of handlers, and that of senders. */
const concurrency = 10
const jobsPerSend = 100
const idleQueues = 30
const stallTimeoutMs = 60_000
const pollIntervalMs = 20

/** Returns the jobs per second that one worker completes of a backlog that lasts `durationMs`. */
export async function measureHandlers(queue: BenchQueue, handlerMs: number, durationMs: number) {
  const sends = Math.ceil((concurrency * durationMs) / handlerMs / jobsPerSend)
  for (let sent = 0; sent < sends; sent++) await queue.send(jobsPerSend)
  await using stack = new AsyncDisposableStack()
  return await work(stack, queue, { jobs: sends * jobsPerSend, concurrency, handlerMs })
}

/** Returns the jobs per second of senders that each wait for one job before they send the next. */
export async function measureSends(queue: BenchQueue, durationMs: number): Promise<number> {
  const startMs = performance.now()
  let sent = 0
  const runSender = async () => {
    for (; performance.now() < startMs + durationMs; sent++) await queue.send(1)
  }
  await Promise.all(Array.from({ length: concurrency }, runSender))
  return (1000 * sent) / (performance.now() - startMs)
}

/** Returns the percentage of a core that idle queues, each with a worker, add to the servers. */
export async function measureIdle(system: QueueSystem, durationMs: number): Promise<number> {
  const percentOfCore = async () => {
    await sleep(durationMs / 2)
    const before = { cpuMs: await system.cpuMs(), timeMs: performance.now() }
    await sleep(durationMs)
    return (100 * ((await system.cpuMs()) - before.cpuMs)) / (performance.now() - before.timeMs)
  }
  const baseline = await percentOfCore()
  const stacks = Array.from({ length: idleQueues }, () => new AsyncDisposableStack())
  try {
    for (const [index, stack] of stacks.entries()) {
      const queue = await system.createQueue(`idle-${index}`)
      // A completed job shows that the worker has started.
      await queue.send(1)
      await work(stack, queue, { jobs: 1, concurrency: 1, handlerMs: 0 })
    }
    return (await percentOfCore()) - baseline
  } finally {
    await Promise.all(stacks.map((stack) => stack.disposeAsync()))
  }
}

/** Starts a worker in `stack`, and resolves with its rate once it has completed `jobs`. */
async function work(
  stack: AsyncDisposableStack,
  queue: BenchQueue,
  { jobs, concurrency, handlerMs }: Record<'jobs' | 'concurrency' | 'handlerMs', number>,
): Promise<number> {
  const rate = new AcceptRate(jobs)
  const errors: unknown[] = []
  let lastMs = performance.now()
  stack.use(
    queue.startWorker({
      concurrency,
      handle: () => sleep(handlerMs),
      onError: (error) => errors.push(error),
      onCompleted() {
        rate.count()
        lastMs = performance.now()
      },
    }),
  )
  while (rate.accepted < jobs) {
    await sleep(pollIntervalMs)
    if (errors.length > 0) throw errors[0]
    if (performance.now() > lastMs + stallTimeoutMs)
      throw timeoutFailure(`The worker stalled at ${rate.accepted} of ${jobs} jobs`)
  }
  return rate.perSecond
}
