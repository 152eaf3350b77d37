import { connect } from '@naru/client'
import { launchTemporaryCluster } from '@naru/launcher'
import { executable } from '../executable.ts'
import { watchCpu } from './meters.ts'
import { type BenchWorker, jobData, type QueueSystem } from './queue-system.ts'

/** Starts three brokers, which run until `stack` is disposed. */
export async function startNaru(
  stack: AsyncDisposableStack,
  partitions: number,
): Promise<QueueSystem> {
  const { bootstrap } = stack.use(await launchTemporaryCluster({ executable, brokers: 3 }))
  const workers = new Map<string, BenchWorker>()
  const client = stack.use(
    await connect(bootstrap, {
      onEvent(event) {
        if (event.type === 'acknowledge' && event.outcome === 'accept')
          workers.get(event.groupId)?.onCompleted()
      },
    }),
  )
  const producer = client.producer()
  return {
    name: 'naru',
    cpuMs: await watchCpu(client),
    async createQueue(topic) {
      await client.admin.createTopic(topic, { partitions, replicas: 3 })
      const job = { topic, value: jobData }
      return {
        send: (count) =>
          count === 1 ? producer.send(job) : producer.sendAll(new Array(count).fill(job)),
        startWorker(worker) {
          const { handle, concurrency, onError } = worker
          workers.set(topic, worker)
          const queue = client.queue(topic)
          queue.process(topic, handle, { concurrency }).catch(onError)
          return queue
        },
      }
    },
  }
}
