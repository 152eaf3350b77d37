// Compaction keeps the latest record of each key at its offset, on every replica and across a
// crash.
import { connect } from '@naru/client'
import { batchesOf, recordsOf } from '@naru/records'
import { expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { contentOf, leaderOf, waitForFullIsr } from '../support/replicated-topic.ts'
import { TestCluster } from '../support/test-cluster.ts'

const keys = 50
const rounds = 12
const value = 'x'.repeat(4_000)
const cleanerSettings = { 'log.cleaner.backoff.ms': '100' }
const topicConfigs = {
  'cleanup.policy': 'compact',
  'segment.bytes': '1048576',
  'min.cleanable.dirty.ratio': '0.01',
}

/**
 * Writes every key in each round, with a tombstone for every tenth key in the last round. Returns
 * the expected final value of each key.
 */
async function write(bootstrap: string, topic: string): Promise<Map<string, string>> {
  await using client = await connect(bootstrap)
  await using producer = client.producer()
  const latest = new Map<string, string>()
  const sends: Promise<unknown>[] = []
  for (let round = 0; round < rounds; round++) {
    for (let number = 0; number < keys; number++) {
      const key = `key-${number}`
      const isDeleted = round === rounds - 1 && number % 10 === 0
      latest.set(key, isDeleted ? 'null' : `${round}:${number}`)
      sends.push(
        producer.send({ topic, key, value: isDeleted ? null : `${round}:${number}:${value}` }),
      )
    }
  }
  await Promise.all(sends)
  return latest
}

function stripPadding(value: Buffer | null): string {
  return String(value).replace(/:x+$/, '')
}

async function read(bootstrap: string, topic: string) {
  await using client = await connect(bootstrap)
  const latest = new Map<string, string>()
  const offsets: bigint[] = []
  for await (const record of client.consume(topic, { from: 'earliest', untilEnd: true })) {
    latest.set(String(record.key), stripPadding(record.value))
    offsets.push(record.offset)
  }
  return { newest: latest, offsets }
}

it('retains the latest record of each key across a crash', async () => {
  const settings = Object.entries(cleanerSettings).map(([name, text]) => `${name}=${text}`)
  await using broker = await BrokerProcess.start(settings)
  await using client = await connect(broker.bootstrap)
  await client.admin.createTopic('state', { partitions: 1, configs: topicConfigs })
  const expected = await write(broker.bootstrap, 'state')
  const actual = await eventually('most records are compacted away', async () => {
    const current = await read(broker.bootstrap, 'state')
    return current.offsets.length < (keys * rounds) / 2 ? current : undefined
  })
  expect(actual.newest).toEqual(expected)
  expect(actual.offsets).toEqual(actual.offsets.toSorted((a, b) => (a < b ? -1 : 1)))
  expect(actual.offsets.at(-1)).toBe(BigInt(keys * rounds - 1))
  await broker.kill()
  await broker.restart()
  const after = await read(broker.bootstrap, 'state')
  expect(after.newest).toEqual(expected)
  expect(after.offsets.length).toBeLessThanOrEqual(actual.offsets.length)
})

it('a restarted follower catches up from a compacted leader log', async () => {
  await using cluster = await TestCluster.start({ settings: cleanerSettings })
  await using client = await connect(cluster.bootstrap)
  await client.admin.createTopic('state', { partitions: 1, configs: topicConfigs })
  await write(cluster.bootstrap, 'state')
  const leader = await leaderOf(cluster, 'state')
  const follower = cluster.others(leader)[0] as ClusterBroker
  await follower.kill()
  const expected = await write(cluster.bootstrap, 'state')
  await eventually('most records are compacted away', async () => {
    const { offsets } = await read(cluster.bootstrap, 'state')
    return offsets.length < keys * rounds ? true : undefined
  })
  follower.launch()
  await follower.ready()
  await waitForFullIsr(cluster, 'state')
  const actual = new Map<string, string>()
  for (const batch of batchesOf(contentOf(follower, 'state-0'))) {
    for (const record of recordsOf(batch))
      actual.set(String(record.key), stripPadding(record.value))
  }
  expect(actual).toEqual(expected)
})
