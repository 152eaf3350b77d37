import { setTimeout as sleep } from 'node:timers/promises'
import { printRows, type View } from '@naru/cli-kit'
import { examples, integer, resultCommand } from '@naru/cli-kit/program'
import { type Client, connect } from '@naru/client'
import { launchTemporaryCluster, type TemporaryCluster } from '@naru/launcher'
import { shareGroupStateTopic } from '@naru/model'
import { benchFormats, partitionsOption } from '../bench-commands.ts'
import { executable } from '../executable.ts'
import { failoverClientOptions, recoveryTimeoutMs, waitForRecovery } from '../isr-recovery.ts'
import { timeoutFailure } from '../load.ts'
import { AcceptRate, watchCpu, watchMemory } from '../queues/meters.ts'

interface Row {
  readonly measurement: 'accepted' | 'backlog-memory' | 'delayed-memory' | 'delayed-cost' | 'resume'
  readonly value: number
  readonly unit: string
}

const value = Buffer.alloc(100, 'x')
const recordsPerSend = 5_000
/** The worker of the slow queue, which takes about 1,600 records per second. */
const slow = { topic: 'slow', concurrency: 16, handlerMs: 10, warmUpRecords: 500 }
const hourMs = 3_600_000
const maxDelayMs = 719 * hourMs
/** The fractions of its multiples spread evenly, and neighbors are far apart. */
const goldenRatio = (1 + Math.sqrt(5)) / 2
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
  .addHelpText('after', examples('npm run bench -- queue'))

command.action(async (options) => {
  await printRows(view, await measure(options), options)
})

async function measure(
  options: Record<'partitions' | 'records' | 'concurrency' | 'backlog' | 'rounds', number>,
): Promise<Row[]> {
  await using cluster = await launchTemporaryCluster({ executable, brokers: 3 })
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: recoveryTimeoutMs })
  const rate = await measureThroughput(cluster, client, options)
  await client.admin.createTopic(slow.topic, { partitions: 1, replicas: 3 })
  const growthMb = await measureBacklog(client, options.backlog)
  const { delayedMb, costPercent } = await measureDelayed(client, options)
  const rows: Row[] = [
    { measurement: 'accepted', value: rate, unit: 'records/s' },
    { measurement: 'backlog-memory', value: growthMb, unit: 'MiB' },
    { measurement: 'delayed-memory', value: delayedMb, unit: 'MiB' },
    { measurement: 'delayed-cost', value: costPercent, unit: '% of CPU' },
  ]
  for (let round = 0; round < options.rounds; round++)
    rows.push({ measurement: 'resume', value: await measureFailover(cluster), unit: 'ms' })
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

/**
 * As `measureBacklog`, for records that are delayed by up to 30 days, in no order. Also compares
 * the brokers' CPU time for other records behind them with that in a topic without any.
 */
async function measureDelayed(
  client: Client,
  { backlog, records }: Record<'backlog' | 'records', number>,
) {
  const counts = { delayed: 0, control: 0 }
  await using workers = new AsyncDisposableStack()
  const start = async (topic: keyof typeof counts) => {
    // Both topics have the same leader and, through their group, the same coordinator.
    await client.admin.createTopic(topic, { assignments: [{ partition: 0, replicas: [1, 2, 3] }] })
    const worker = workers.use(
      startWorker(client, { topic, groupId: 'delays', concurrency: 16 }, () => counts[topic]++),
    )
    return async (count: number, jobsPerRound = 50) => {
      const target = counts[topic] + count
      for (let sent = 0; sent < count; sent += jobsPerRound) {
        await produce(client, topic, Math.min(jobsPerRound, count - sent))
        await worker.until(target - Math.max(0, count - sent - jobsPerRound), () => counts[topic])
      }
    }
  }
  const run = { control: await start('control'), delayed: await start('delayed') }
  // The same number of ordinary records first lets the heaps and the caches grow.
  await run.control(backlog, backlog)
  const growthMb = await watchMemory(client)
  const firstMs = Date.now() + hourMs
  await produce(client, 'delayed', backlog, (index) => ({
    deliverAtMs: firstMs + ((index * goldenRatio) % 1) * maxDelayMs,
  }))
  await run.delayed(1)
  const delayedMb = await growthMb()
  const cpuMs = { delayed: 0, control: 0 }
  await run.delayed(Math.ceil(records / 20))
  for (const topic of ['delayed', 'control', 'control', 'delayed'] as const) {
    const usedMs = await watchCpu(client)
    await run[topic](Math.ceil(records / 20))
    cpuMs[topic] += await usedMs()
  }
  return { delayedMb, costPercent: (100 * cpuMs.delayed) / Math.max(1, cpuMs.control) }
}

/** From the kill of the partition's leader until its successor delivers a record. */
async function measureFailover({ bootstrap, control }: TemporaryCluster): Promise<number> {
  await using client = await connect(bootstrap, failoverClientOptions)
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
  { topic, groupId = topic, concurrency }: { topic: string; groupId?: string; concurrency: number },
  handle: () => unknown,
) {
  const queue = client.queue(groupId)
  const done = queue.process(topic, handle, { concurrency })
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
