import { setTimeout as sleep } from 'node:timers/promises'
import { printRows, type View } from '@naru/cli-kit'
import { examples, integer, resultCommand } from '@naru/cli-kit/program'
import { type Client, connect } from '@naru/client'
import { launchTemporaryCluster, type TemporaryCluster } from '@naru/launcher'
import { shareGroupStateTopic } from '@naru/model'
import { benchFormats, partitionsOption } from '../bench-commands.ts'
import { executable } from '../executable.ts'
import { recoveryTimeoutMs, waitForRecovery } from '../isr-recovery.ts'
import { timeoutFailure } from '../load.ts'
import { measureBullmq } from '../queues/bullmq.ts'
import { AcceptRate, watchMemory } from '../queues/meters.ts'

interface Row {
  readonly measurement: 'accepted' | 'bullmq' | 'backlog-memory' | 'delayed-memory' | 'resume'
  readonly value: number
  readonly unit: string
}

const value = Buffer.alloc(100, 'x')
const recordsPerSend = 5_000
/** The worker of the slow queue, which takes about 1,600 records per second. */
const slow = { topic: 'slow', concurrency: 16, handlerMs: 10, warmUpRecords: 500 }
/** Records that are due show how far the broker has read: 500 of them follow 9,500 delayed ones. */
const delayed = { topic: 'delayed', concurrency: 16, delayMs: 3_600_000, dueEvery: 20 }
const pollIntervalMs = 10

const view: View<Row> = {
  kind: 'QueueBenchmark',
  name: ({ measurement }) => measurement,
  fields: [
    { name: 'measurement', type: 'string', value: ({ measurement }) => measurement },
    { name: 'value', type: 'int32', value: (row) => Math.round(row.value) },
    { name: 'unit', type: 'string', value: ({ unit }) => unit },
  ],
}

export const command = resultCommand('queue', view, benchFormats)
  .description('measure the throughput, memory and failover of queues on a temporary cluster')
  .addOption(partitionsOption(6))
  .option('--records <n>', 'records to accept', integer('--records', 100, 1e9), 500_000)
  .option('--concurrency <n>', 'handlers of the worker', integer('--concurrency', 1, 10_000), 1_000)
  .option('--backlog <n>', 'waiting records', integer('--backlog', 1_000, 1e9), 1_000_000)
  .option('--rounds <n>', 'number of leader kills', integer('--rounds', 0, 1000), 5)
  .option('--bullmq <directory>', 'also measure the BullMQ installed there, on redis-server')
  .addHelpText('after', examples('npm run bench -- queue'))

command.action(async (options) => {
  const rows = await measureNaru(options)
  if (options.bullmq !== undefined) {
    const rate = await measureBullmq(options.bullmq, { ...options, data: value.toString() })
    rows.push({ measurement: 'bullmq', value: rate, unit: 'records/s' })
  }
  await printRows(view, rows, options)
})

async function measureNaru(
  options: Record<'partitions' | 'records' | 'concurrency' | 'backlog' | 'rounds', number>,
): Promise<Row[]> {
  await using cluster = await launchTemporaryCluster({ executable, brokers: 3 })
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: recoveryTimeoutMs })
  const rate = await measureThroughput(cluster, client, options)
  await client.admin.createTopic(slow.topic, { partitions: 1, replicas: 3 })
  const growthMb = await measureBacklog(client, options.backlog)
  const delayedMb = await measureDelayed(client, options.backlog)
  const rows: Row[] = [
    { measurement: 'accepted', value: rate, unit: 'records/s' },
    { measurement: 'backlog-memory', value: growthMb, unit: 'MiB' },
    { measurement: 'delayed-memory', value: delayedMb, unit: 'MiB' },
  ]
  for (let round = 0; round < options.rounds; round++)
    rows.push({ measurement: 'resume', value: await measureFailover(cluster, client), unit: 'ms' })
  return rows
}

/** Returns the accepts per second that the brokers have confirmed. */
async function measureThroughput(
  { bootstrap }: TemporaryCluster,
  client: Client,
  { partitions, records, concurrency }: Record<'partitions' | 'records' | 'concurrency', number>,
): Promise<number> {
  const topic = 'fast'
  await client.admin.createTopic(topic, { partitions, replicas: 3 })
  await produce(client, topic, records)
  const rate = new AcceptRate(records)
  await using workerClient = await connect(bootstrap, {
    onEvent(event) {
      if (event.type === 'acknowledge' && event.outcome === 'accept') rate.count()
    },
  })
  await using worker = startWorker(workerClient, { topic, concurrency }, () => {})
  await worker.until(records, () => rate.accepted)
  return rate.perSecond
}

/** The largest growth of a broker's RSS, from an empty topic until a worker is at its backlog. */
async function measureBacklog(client: Client, records: number): Promise<number> {
  const growthMb = await watchMemory(client)
  await produce(client, slow.topic, records)
  let delivered = 0
  await using worker = startWorker(client, slow, () => sleep(slow.handlerMs, delivered++))
  await worker.until(slow.warmUpRecords, () => delivered)
  return await growthMb()
}

/** As `measureBacklog`, for delayed records. Their times differ, so that none share a range. */
async function measureDelayed(client: Client, records: number): Promise<number> {
  const { topic, delayMs, dueEvery } = delayed
  await client.admin.createTopic(topic, { partitions: 1, replicas: 3 })
  const config = { 'naru.share.delivery.delay.max.ms': String(2 * delayMs) }
  await client.admin.configs.alter({ kind: 'group', name: topic }, config)
  const growthMb = await watchMemory(client)
  const firstMs = Date.now() + delayMs
  await produce(client, topic, records, (index) =>
    (index + 1) % dueEvery === 0 ? {} : { deliverAtMs: firstMs + index },
  )
  let delivered = 0
  await using worker = startWorker(client, delayed, () => delivered++)
  await worker.until(Math.min(slow.warmUpRecords, Math.floor(records / dueEvery)), () => delivered)
  return await growthMb()
}

/** From the kill of the partition's leader until its successor delivers a record. */
async function measureFailover({ control }: TemporaryCluster, client: Client): Promise<number> {
  await produce(client, slow.topic, recordsPerSend)
  const { partitions } = await client.admin.describeTopic(slow.topic)
  const leader = partitions[0]?.leader as number
  const deliveredAtMs: number[] = []
  await using worker = startWorker(client, slow, () => {
    deliveredAtMs.push(Date.now())
    return sleep(slow.handlerMs)
  })
  await worker.until(slow.warmUpRecords, () => deliveredAtMs.length)
  const killedAtMs = await control.kill(leader)
  // The old leader may have sent as many records as the worker has handlers.
  const later = () => deliveredAtMs.filter((timeMs) => timeMs > killedAtMs).slice(slow.concurrency)
  await worker.until(1, () => later().length)
  await worker[Symbol.asyncDispose]()
  await control.restart(leader)
  for (const topic of [slow.topic, shareGroupStateTopic]) await waitForRecovery(client, topic)
  return (later()[0] as number) - killedAtMs
}

async function produce(
  client: Client,
  topic: string,
  count: number,
  delayOf: (index: number) => { deliverAtMs?: number } = () => ({}),
): Promise<void> {
  await using producer = client.producer()
  for (let sent = 0; sent < count; sent += recordsPerSend) {
    const length = Math.min(recordsPerSend, count - sent)
    const records = Array.from({ length }, (_, i) => ({ topic, value, ...delayOf(sent + i) }))
    await producer.sendAll(records)
  }
}

function startWorker(
  client: Client,
  { topic, concurrency }: { topic: string; concurrency: number },
  handle: () => unknown,
) {
  const queue = client.queue(topic)
  const done = queue.process(topic, handle, { concurrency, autoOffsetReset: 'earliest' })
  let failure: unknown
  done.catch((error: unknown) => {
    failure = error
  })
  return {
    /** Rejects if the worker fails, or the count stops rising. */
    async until(target: number, count: () => number): Promise<void> {
      let last = { count: count(), timeMs: performance.now() }
      while (last.count < target) {
        await sleep(pollIntervalMs)
        if (failure !== undefined) throw failure
        if (count() > last.count) last = { count: count(), timeMs: performance.now() }
        if (performance.now() > last.timeMs + recoveryTimeoutMs)
          throw timeoutFailure(`The worker of ${topic} stalled at ${last.count} of ${target}`)
      }
    },
    [Symbol.asyncDispose]: () => queue.close(),
  }
}
