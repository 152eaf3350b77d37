/** Drives mirror workers, and reads the logs of their clusters. */
import type { Client, IsolationLevel } from '@naru/client'
import { batchApi, readBatches } from '@naru/client/internal'
import type { MirrorStatus } from '@naru/mirror'
import { compressionOf, isControl } from '@naru/records'
import { expect } from 'vitest'
import { eventually } from './eventually.ts'
import { runConsoleExamples } from './guide-examples.ts'
import { callJson, ServiceProcess } from './service-process.ts'
import { root } from './sources.ts'

/** Broker configs that make coordinators start and sessions expire quickly. */
export const fastCoordinators = {
  'group.initial.rebalance.delay.ms': 0,
  'group.min.session.timeout.ms': 1000,
  'offsets.topic.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
}

export function startWorker(target: string, settings: readonly string[] = []) {
  const defaults = ['sync.interval.ms=300', 'session.timeout.ms=3000']
  return ServiceProcess.start('mirror', target, [...defaults, ...settings])
}

export async function createMirror(worker: ServiceProcess, request: object): Promise<void> {
  expect(await callJson(worker, 'POST /mirrors', request)).not.toHaveProperty('error_code')
}

export async function untilStatus(
  worker: ServiceProcess,
  name: string,
  isReached: (status: MirrorStatus) => unknown,
): Promise<MirrorStatus> {
  let status: MirrorStatus
  return eventually(
    () => `mirror ${name} leaves ${JSON.stringify(status)}`,
    async () => {
      status = await callJson(worker, `GET /mirrors/${name}`)
      return status.topics && isReached(status) ? status : undefined
    },
  )
}

export function untilCaughtUp(worker: ServiceProcess, name: string): Promise<MirrorStatus> {
  return untilStatus(worker, name, ({ lag, topics }) => lag === 0 && topics.length > 0)
}

export function untilCommitted(client: Client, group: string, topic: string, offset: bigint) {
  return eventually(`group ${group} has offset ${offset} in ${topic}`, async () =>
    (await client.admin.groups.offsets(group)).find(
      (entry) => entry.topic === topic && entry.offset === offset,
    ),
  )
}

export function commitOffset(client: Client, group: string, topic: string, offset: bigint) {
  const entry = { topic, partition: 0, offset, leaderEpoch: -1, metadata: 'kept' }
  return client.admin.groups.commit(group, [entry])
}

/** Resolves once the group has the member, which leaves when it is disposed of. */
export async function joinGroup(client: Client, groupId: string, protocolType = 'consumer') {
  const joined = Promise.withResolvers<void>()
  const membership = client.groupMembership(
    { groupId },
    {
      protocolType,
      protocols: () => [{ name: 'none', metadata: Buffer.alloc(0) }],
      assign: () => new Map(),
      onAssigned: () => joined.resolve(),
    },
  )
  const running = membership.run()
  await Promise.race([joined.promise, running])
  return {
    async [Symbol.asyncDispose]() {
      membership.stop()
      await running
    },
  }
}

/** All records of a topic, by partition and offset. */
export async function recordsIn(
  client: Client,
  topic: string,
  isolationLevel: IsolationLevel = 'read_committed',
) {
  await client.admin.describeTopic(topic)
  const options = { from: 'earliest', untilEnd: true, isolationLevel } as const
  const records = await Array.fromAsync(client.consume(topic, options), (record) => {
    const { partition, offset, timestamp, key, value, headers } = record
    return { partition, offset, timestamp, key: String(key), value: String(value), headers }
  })
  return records.sort((a, b) => a.partition - b.partition)
}

/** Records that compress about tenfold. */
export function logLines(count: number): { value: string }[] {
  const agent =
    'Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Safari/537.36'
  return Array.from({ length: count }, (_, id) => {
    const [host, path] = [`web-${id % 20}.example.com`, `/api/v2/orders/${(id * 7919) % 1e6}`]
    return { value: JSON.stringify({ id, level: 'INFO', host, path, status: 200, agent }) }
  })
}

/** The size of partition 0 without its markers, and its runs of records that have one codec. */
export async function storageOf(client: Client, topic: string) {
  const [from = 0n, to = 0n] = await Promise.all(
    (['earliest', 'latest'] as const).map(async (at) => (await client.offsets(topic, at)).get(0)),
  )
  const codecs: { codec: string | undefined; records: number }[] = []
  let bytes = 0
  for await (const { header } of readBatches(client[batchApi].logs, {
    topic,
    partition: 0,
    from,
    to,
  })) {
    if (isControl(header.attributes)) continue
    const [codec, last] = [compressionOf(header.attributes), codecs.at(-1)]
    if (last !== undefined && last.codec === codec) last.records += header.recordCount
    else codecs.push({ codec, records: header.recordCount })
    bytes += header.sizeBytes
  }
  return { codecs, bytes }
}

/**
 * Runs both guides. The source must have no other topics, and the target no `orders`. The rollback
 * needs a source that is Apache Kafka, and runs if that has a `worker`.
 */
export async function runMirrorGuides(
  source: { readonly client: Client; readonly bootstrap: string; readonly worker?: ServiceProcess },
  target: string,
  worker: ServiceProcess,
): Promise<void> {
  await source.client.admin.createTopic('orders', { partitions: 1 })
  const records = ['first', 'second', 'third'].map((value) => ({ topic: 'orders', value }))
  await source.client.producer().sendAll(records)
  await commitOffset(source.client, 'billing', 'orders', 2n)
  const addresses = { KAFKA: source.bootstrap, SOURCE: source.bootstrap, NARU_BOOTSTRAP: target }
  const workers = { MIRROR_URL: worker.url, KAFKA_WORKER: source.worker?.url }
  const env = { ...addresses, ...workers, INIT_CWD: root }
  const prefixed = { section: 'Combine several clusters', maxBlocks: Infinity }
  await runConsoleExamples('docs/guides/MIRRORING.md', env, prefixed)
  const migrate = (section: string, maxBlocks = Infinity) =>
    runConsoleExamples('docs/guides/MIGRATION.md', env, { section, maxBlocks })
  if (source.worker !== undefined) return migrate('')
  for (const section of ['2. Copy the topics', '3. Verify the copy', '4. Switch over'])
    await migrate(section)
  await migrate('Clean up', 1)
}

/** Runs a worker until the queue has `unfinished` jobs left, and returns the jobs that it ran. */
export async function runJobs(client: Client, queue: string, topic: string, unfinished = 0n) {
  const jobs: string[] = []
  const stop = new AbortController()
  const run = ({ value }: { value: unknown }) => void jobs.push(String(value))
  const working = client.queue(queue).process(topic, run, { signal: stop.signal })
  await eventually(`queue ${queue} has ${unfinished} unfinished jobs`, async () => {
    const lags = jobs.length === 0 ? [] : await client.admin.groups.lag(queue)
    return lags.find(({ lag }) => lag === unfinished)
  }).finally(() => stop.abort())
  await working
  return jobs.sort()
}

export function untilStartOffset({ admin }: Client, queue: string, offset: bigint) {
  return eventually(`queue ${queue} starts at offset ${offset}`, async () => {
    const view = await admin.queues.describe(queue).catch(() => undefined)
    return view?.partitions.find(({ startOffset }) => startOffset === offset)
  })
}
