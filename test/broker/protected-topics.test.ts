// `naru.protected` through the client and the CLI, and as the services set it.

import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@naru/base'
import type { Client } from '@naru/client'
import { connect } from '@naru/client'
import { offsetsTopic } from '@naru/model'
import { systemClock as clock } from '@naru/platform'
import { CompactedTopic } from '@naru/service-kit'
import { KafkaStreams, resetApplication, StreamsBuilder } from '@naru/streams'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { allow, connectAs, startAclBroker, superUser } from '../support/acl-broker.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { smallInternalTopicSettings } from '../support/internal-topics.ts'
import { naru } from '../support/naru.ts'

const on = { 'naru.protected': 'true' }
const off = { 'naru.protected': 'false' }
const compact = { 'cleanup.policy': 'compact' }
// One broker, so that a change is visible once it has been acknowledged.
let broker: BrokerProcess
let client: Client

beforeAll(async () => {
  broker = await BrokerProcess.start([...smallInternalTopicSettings])
  client = await connect(broker.bootstrap)
})

afterAll(async () => {
  await client?.close()
  await broker?.[Symbol.asyncDispose]()
})

async function protectionOf(topic: string, { admin } = client) {
  const configs = await admin.describeTopicConfigs(topic)
  return configs.find(({ name }) => name === 'naru.protected')?.value
}

it('deletions and their dry runs are refused until the protection is switched off', async () => {
  const { admin } = client
  await admin.createTopic('ledger', { partitions: 1, configs: on })
  await client.producer().send({ topic: 'ledger', value: 'a' })
  const all = new Map([[0, -1n]])
  const remedy = 'naru topic set ledger naru.protected=false'
  for (const attempt of [
    () => admin.deleteTopic('ledger'),
    () => admin.deleteRecords('ledger', all),
    () => admin.deleteRecords('ledger', all, { validateOnly: true }),
    () => admin.planRecordDeletion('ledger', { before: 'latest' }),
    () => admin.alterTopicConfigs('ledger', { 'retention.ms': '1' }),
    () => admin.configs.alter({ kind: 'broker', name: '' }, { 'log.retention.ms': '1' }),
  ]) {
    await expect(attempt()).rejects.toMatchObject({
      kafka: { name: 'POLICY_VIOLATION' },
      isRetriable: false,
      message: expect.stringContaining(remedy),
    })
  }
  const dryRun = await naru(['topic', 'delete', 'ledger', '--dry-run', '-b', broker.bootstrap])
  expect(dryRun.stderr).toContain(remedy)
  expect(await client.offsets('ledger', 'earliest')).toEqual(new Map([[0, 0n]]))

  await admin.alterTopicConfigs('ledger', off)
  expect(await admin.deleteRecords('ledger', all)).toEqual(new Map([[0, 1n]]))
  await admin.deleteTopic('ledger')
})

it('an internal topic is always protected', async () => {
  await client.admin.groups.offsets('any')
  expect(await protectionOf(offsetsTopic)).toBe('true')
  await expect(client.admin.deleteTopic(offsetsTopic)).rejects.toThrow('cannot be switched off')
  await expect(client.admin.alterTopicConfigs(offsetsTopic, off)).rejects.toThrow('is protected')
})

it('a reset of a Streams application changes nothing if a changelog is protected', async () => {
  const { admin } = client
  const [applicationId, changelog] = ['counter', 'counter-counts-changelog']
  await admin.createTopic('clicks', { partitions: 1 })
  await client.producer().send({ topic: 'clicks', key: '1', value: '1' })
  using stateDir = mkdtempDisposableSync(join(tmpdir(), 'naru-streams-'))
  const builder = new StreamsBuilder()
  builder.stream('clicks').groupByKey().count({ store: 'counts' })
  const options = { applicationId, bootstrap: broker.bootstrap, stateDir: stateDir.path }
  const positions = async () =>
    (await admin.groups.offsets(applicationId)).flatMap((it) =>
      it.topic === 'clicks' ? it.offset : [],
    )
  {
    await using streams = new KafkaStreams(builder.build(), { ...options, logger: silentLogger })
    await streams.start()
    await expect.poll(positions, { timeout: 60_000 }).toEqual([1n])
  }
  await admin.alterTopicConfigs(changelog, on)
  await expect(resetApplication(client, applicationId)).rejects.toThrow(`${changelog} is protected`)
  expect(await positions()).toEqual([1n])
})

describe("a service's store", () => {
  /** Opens and closes the store, and resolves with the warnings. */
  async function open(name: string, as = client): Promise<string[]> {
    const warnings: string[] = []
    const logger = { ...silentLogger, warn: (event: string) => void warnings.push(event) }
    const options = { name, replicationFactor: 1, apply() {} }
    await using _ = await CompactedTopic.open({ client: as, clock, logger }, options)
    return warnings
  }

  it.each([
    ['new', undefined, 'true'],
    ['existing', compact, 'true'],
    ['exempt', { ...compact, ...off }, 'false'],
  ])('that is %s with %j has naru.protected=%s', async (name, configs, expected) => {
    if (configs) await client.admin.createTopic(name, { partitions: 1, configs })
    expect(await open(name)).toEqual([])
    expect(await protectionOf(name)).toBe(expected)
  })

  it('leaves a topic alone that it rejects', async () => {
    await client.admin.createTopic('mistaken', { partitions: 1 })
    await expect(open('mistaken')).rejects.toThrow('cleanup.policy=compact')
    expect(await protectionOf('mistaken')).toBe('false')
  })

  it('opens without ALTER_CONFIGS, and still protects a topic that it creates', async () => {
    await using secured = await startAclBroker(['service'])
    await using root = await connectAs(superUser, secured.addresses.SASL_PLAINTEXT)
    const operations = ['CREATE', 'READ', 'DESCRIBE_CONFIGS'] as const
    await root.admin.acls.create(operations.map((it) => allow('service', it, 'TOPIC', '*')))
    await root.admin.createTopic('existing', { partitions: 1, configs: compact })
    await using service = await connectAs('service', secured.addresses.SASL_PLAINTEXT)
    expect(await open('existing', service)).toEqual(['topic-unprotected'])
    expect(await open('new', service)).toEqual([])
    expect(await protectionOf('new', root)).toBe('true')
  })
})
