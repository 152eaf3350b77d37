/** The steps of `naru demo restore`. */

import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Client, serdes } from '@naru/client'
import {
  createTemporaryDirectory,
  launchTemporaryCluster,
  type TemporaryCluster,
} from '@naru/launcher'
import { sendRequest } from '@naru/platform/http'
import { connectTo } from '../cluster/connection.ts'
import { createTopic } from '../demo-resources.ts'
import { ServiceClient } from '../pipeline/http.ts'
import { retry, stallTimeoutMs as timeoutMs, waitFor } from '../wait.ts'
import { auditRestore, type Contents } from './audit.ts'

const topic = 'orders'
const group = 'billing'
const partitions = [0, 1, 2]
/** Per partition: written before the wait for the uploads, and just before the disaster. */
const counts = { uploaded: 2_000, late: 100 }
const positions = [500, 1_200, 2_000]
const schema = '{"type":"record","name":"Order","fields":[{"name":"id","type":"int"}]}'
/** The registry skips at least this many ids after a restore, in case their schemas were lost. */
const skippedSchemaIds = 1_000

/** A cluster, its bucket, and the empty cluster that will replace it. */
export interface Site extends AsyncDisposable {
  readonly original: TemporaryCluster
  readonly replacement: TemporaryCluster
}

export interface RestoreOutcome {
  readonly writtenCount: number
  readonly restoredCount: number
  readonly problems: readonly string[]
}

export async function launchSite(executable: string, signal: AbortSignal): Promise<Site> {
  await using stack = new AsyncDisposableStack()
  const bucket = stack.use(await createTemporaryDirectory('naru-bucket-'))
  const settingsOf = () => [
    'remote.log.storage.system.enable=true',
    `naru.remote.storage.url=${pathToFileURL(bucket.path)}`,
    'naru.remote.upload.interval.ms=1000',
    'remote.log.manager.task.interval.ms=200',
    'offsets.topic.num.partitions=4',
  ]
  const launch = async (brokers: number) =>
    stack.use(await launchTemporaryCluster({ executable, brokers, settingsOf }))
  const original = await launch(3)
  // The first cluster to reach an empty bucket owns it.
  await waitFor('the first backup', () => existsSync(join(bucket.path, 'backups')), { signal })
  const replacement = await launch(2)
  return Object.assign(stack.move(), { original, replacement })
}

export async function runRestore(
  { original, replacement }: Site,
  onStep: (text: string) => void,
): Promise<RestoreOutcome> {
  await using client = await connectTo(replacement)
  const records = await fill(original, client, onStep)
  await original[Symbol.asyncDispose]()
  onStep('killed the 3 brokers and deleted their disks')

  const report = await retry('the restore', () => client.admin.cluster.restore())
  onStep('restored a new cluster of 2 brokers from the bucket')
  const registry = await replacement.services.start('registry')
  const restored = await readContents(client, registry.url)
  const reportedEnds = report.partitions
    .filter((it) => it.topic === topic)
    .map((it) => Number(it.endOffset))
  const expected = { records, schema, positions, reportedEnds, uploadedCount: counts.uploaded }
  const problems = auditRestore(expected, restored)
  onStep("read the records, the schema and the group's position")
  const { offset } = await client.producer().send({ topic, partition: 0, value: 'next' })
  if (Number(offset) !== reportedEnds[0]) problems.push(`a new record got offset ${offset}`)
  const schemaId = await registerNextSchema(registry.url)
  if (!(schemaId > skippedSchemaIds)) problems.push(`a new schema got id ${schemaId}`)
  return {
    writtenCount: records.flat().length,
    restoredCount: restored.records.flat().length,
    problems,
  }
}

/** Resolves with the acknowledged values, by partition and offset. */
async function fill(cluster: TemporaryCluster, standby: Client, onStep: (text: string) => void) {
  await using client = await connectTo(cluster)
  const { admin } = client
  const configs = { 'remote.storage.enable': 'true' }
  await createTopic(client, topic, { partitions: partitions.length, configs })
  const producer = client.producer()
  const records = partitions.map((): string[] => [])
  const write = (count: number) =>
    Promise.all(
      Array.from({ length: count * partitions.length }, async (_, index) => {
        const partition = index % partitions.length
        const value = randomUUID()
        const { offset } = await producer.send({ topic, partition, value })
        ;(records[partition] as string[])[Number(offset)] = value
      }),
    )
  const [registry] = await Promise.all([cluster.services.start('registry'), write(counts.uploaded)])
  await new ServiceClient(registry.url, fetch).call('POST', `/subjects/${topic}-value/versions`, {
    schema,
  })
  await admin.groups.commit(
    group,
    positions.map((offset, partition) => ({
      topic,
      partition,
      offset: BigInt(offset),
      leaderEpoch: -1,
      metadata: '',
    })),
  )
  onStep(`wrote ${records.flat().length} records, a schema and the position of a group`)
  await awaitBackups(client, standby)
  await write(counts.late)
  onStep(`the bucket has all of that; wrote ${counts.late * partitions.length} more records`)
  return records
}

/** A dry run on the empty cluster tells what the bucket has. */
async function awaitBackups({ admin }: Client, standby: Client): Promise<void> {
  const ends: { topic: string; partition: number; end: bigint }[] = []
  for (const name of [topic, '_schemas', '__consumer_offsets']) {
    for (const [partition, { end }] of await admin.offsets(await admin.describeTopic(name)))
      ends.push({ topic: name, partition, end })
  }
  await waitFor('the uploads', async (reportProgress) => {
    const report = await standby.admin.cluster.restore({ validateOnly: true })
    const uploaded = ends.filter(({ topic: name, partition, end }) =>
      report.partitions.some(
        (it) => it.topic === name && it.partition === partition && it.endOffset >= end,
      ),
    )
    reportProgress(uploaded.length)
    return uploaded.length === ends.length
  })
}

/** Resolves with the id of the schema, or NaN if the registry rejects it. */
async function registerNextSchema(registryUrl: string): Promise<number> {
  const request = { method: 'POST', body: { schema: '"string"' }, timeoutMs } as const
  const { ok, text } = await sendRequest(fetch, `${registryUrl}/subjects/next/versions`, request)
  return ok ? JSON.parse(text).id : Number.NaN
}

async function readContents(client: Client, registryUrl: string): Promise<Contents> {
  const url = `${registryUrl}/subjects/${topic}-value/versions/1`
  const { ok, text } = await sendRequest(fetch, url, { method: 'GET', timeoutMs })
  const records = partitions.map((): (string | undefined)[] => [])
  const options = { from: 'earliest', untilEnd: true, valueDeserializer: serdes.string } as const
  for await (const { partition, offset, value } of client.consume(topic, options))
    (records[partition] as (string | undefined)[])[Number(offset)] = value ?? undefined
  const committed = await client.admin.groups.offsets(group)
  const positionOf = (partition: number) => {
    const offset = committed.find((it) => it.partition === partition)?.offset
    return offset === undefined ? undefined : Number(offset)
  }
  return {
    records,
    schema: ok ? JSON.parse(text).schema : undefined,
    positions: partitions.map(positionOf),
  }
}
