// Kafka's CLI tools, which use the newest Java clients and also validate the on-disk format.
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { useAdminTools } from '../support/admin-tools.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { hasJavaTools, javaTool } from '../support/java-tools.ts'

const adminTool = useAdminTools()

let broker: BrokerProcess
const bootstrapArgs = () => ['--bootstrap-server', broker.bootstrap]

describe.skipIf(!hasJavaTools())('Kafka tools', () => {
  beforeAll(async () => {
    broker = await BrokerProcess.start(['log.segment.bytes=1048576'])
  })

  afterAll(async () => {
    await broker[Symbol.asyncDispose]()
  })

  it('topics: creates, lists, describes, adds partitions and deletes', async () => {
    const topic = ['--topic', 'created']
    await adminTool('topics', [
      ...bootstrapArgs(),
      '--create',
      ...topic,
      '--partitions',
      '3',
      '--config',
      'retention.ms=99000',
    ])
    expect(await adminTool('topics', [...bootstrapArgs(), '--list'])).toContain('created')
    await adminTool('topics', [...bootstrapArgs(), '--alter', ...topic, '--partitions', '4'])
    const described = await adminTool('topics', [...bootstrapArgs(), '--describe', ...topic])
    expect(described).toContain('PartitionCount: 4')
    expect(described).toContain('Configs: retention.ms=99000')
    await adminTool('topics', [...bootstrapArgs(), '--delete', ...topic])
    expect(await adminTool('topics', [...bootstrapArgs(), '--list'])).not.toContain('created')
  })

  it('rejects invalid topics with the same errors as Kafka', async () => {
    const create = (...args: string[]) =>
      adminTool('topics', [...bootstrapArgs(), '--create', '--topic', ...args])
    await expect(create('bad name')).rejects.toThrow('InvalidTopicException')
    await expect(create('wide', '--replication-factor', '3')).rejects.toThrow(
      'InvalidReplicationFactor',
    )
    await expect(create('tiered', '--config', 'remote.storage.enable=true')).rejects.toThrow(
      'tiered storage',
    )
  })

  it('produces with the default producer and consumes an assigned partition', async () => {
    const input = Array.from({ length: 30 }, (_, index) => `line ${index}`).join('\n')
    await javaTool('console-producer', [...bootstrapArgs(), '--topic', 'console'], { input })
    const read = [
      '--topic',
      'console',
      '--partition',
      '0',
      '--offset',
      'earliest',
      '--max-messages',
      '30',
    ]
    expect((await javaTool('console-consumer', [...bootstrapArgs(), ...read])).trim()).toBe(input)
    const offset = async (time: string) =>
      (
        await adminTool('get-offsets', [...bootstrapArgs(), '--topic', 'console', '--time', time])
      ).trim()
    expect(await offset('latest')).toBe('console:0:30')
    expect(await offset('earliest')).toBe('console:0:0')
    expect(await offset('max-timestamp')).toMatch(/^console:0:\d+$/)
  })

  it('configs: describes and alters', async () => {
    const topic = ['--entity-type', 'topics', '--entity-name', 'console']
    await adminTool('configs', [
      ...bootstrapArgs(),
      ...topic,
      '--alter',
      '--add-config',
      'max.message.bytes=2000',
    ])
    expect(await adminTool('configs', [...bootstrapArgs(), ...topic, '--describe'])).toContain(
      'max.message.bytes=2000',
    )
    const brokers = ['--entity-type', 'brokers', '--entity-name', '1', '--all']
    expect(await adminTool('configs', [...bootstrapArgs(), ...brokers, '--describe'])).toContain(
      'log.segment.bytes=1048576',
    )
  })

  it('delete-records advances the log start offset', async () => {
    const plan = { version: 1, partitions: [{ topic: 'console', partition: 0, offset: 12 }] }
    const file = join(broker.directory, 'plan.json')
    writeFileSync(file, JSON.stringify(plan))
    const output = await adminTool('delete-records', [
      ...bootstrapArgs(),
      '--offset-json-file',
      file,
    ])
    expect(output).toContain('low_watermark: 12')
    const start = ['--topic', 'console', '--time', 'earliest']
    expect((await adminTool('get-offsets', [...bootstrapArgs(), ...start])).trim()).toBe(
      'console:0:12',
    )
  })

  it('log-dirs and broker-api-versions describe the broker', async () => {
    const directories = await adminTool('log-dirs', [...bootstrapArgs(), '--describe'])
    expect(directories).toContain(broker.dataDirectory)
    expect(directories).toContain('"partition":"console-0"')
    const versions = await adminTool('broker-api-versions', bootstrapArgs())
    expect(versions).toContain('Produce(0): 0 to 13')
    expect(versions).not.toContain('ERROR')
  })

  it('cluster and features describe the cluster', async () => {
    expect(await adminTool('cluster', ['cluster-id', ...bootstrapArgs()])).toMatch(
      /^Cluster ID: [\w-]{22}$/m,
    )
    const endpoints = ['list-endpoints', ...bootstrapArgs(), '--include-fenced-brokers']
    expect(await adminTool('cluster', endpoints)).toMatch(
      /^1 +127\.0\.0\.1 +\d+ +null +unfenced +broker/m,
    )
    const features = await adminTool('features', [...bootstrapArgs(), 'describe'])
    expect(features).toMatch(/^Feature: metadata\.version\s+SupportedMinVersion: 3\.3-IV3\s/m)
  })

  it('dump-log reads every file of a partition written by producer-perf', async () => {
    const load = [
      '--topic',
      'perf',
      '--num-records',
      '6000',
      '--record-size',
      '500',
      '--throughput',
      '-1',
    ]
    await adminTool('producer-perf', [
      ...bootstrapArgs(),
      ...load,
      '--command-property',
      'acks=all',
    ])
    expect(await broker.stop()).toBe(0)
    const directory = join(broker.dataDirectory, 'perf-0')
    const names = readdirSync(directory).filter((name) =>
      /\.(log|index|timeindex|snapshot)$/.test(name),
    )
    expect(names.filter((name) => name.endsWith('.log')).length).toBeGreaterThan(1)
    expect(names.some((name) => name.endsWith('.snapshot'))).toBe(true)
    const files = names.map((name) => join(directory, name)).join(',')
    const dump = await adminTool('dump-log', ['--deep-iteration', '--files', files])
    expect(/mismatch|out of order|isvalid: false|corrupt/i.exec(dump)?.[0]).toBeUndefined()
    expect(dump.match(/\bsequence: \d+/g) ?? []).toHaveLength(6000)
    expect(/producerId: \d+ producerEpoch: 0 coordinatorEpoch/.test(dump)).toBe(true)
    await broker.restart()
  })
})
