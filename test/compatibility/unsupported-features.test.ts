// Unsupported features are rejected with a non-retriable error in every API version.
import { apis } from '@naru/protocol'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { BrokerDriver } from '../support/broker-driver.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import {
  alter,
  batch,
  create,
  metadata,
  newTopic,
  operations,
  produce,
} from '../support/requests.ts'

const unsupportedVersion = 35
const invalidRequest = 42
const invalidConfig = 40
const invalidTopic = 17
const invalidReplicationFactor = 38
const unknownTopic = 3

let broker: BrokerProcess
let driver: BrokerDriver

beforeAll(async () => {
  broker = await BrokerProcess.start()
  driver = new BrokerDriver(broker.bootstrap)
})

afterAll(async () => {
  await driver[Symbol.asyncDispose]()
  await broker[Symbol.asyncDispose]()
})

it.each([1, 2, 3, 4, 5, 6])('FindCoordinator v%i rejects share coordinators', async (version) => {
  const request = { key: 'k', keyType: 2, coordinatorKeys: ['k', 'l'] }
  const response = await driver.requestRaw(apis.findCoordinator, version, request)
  const coordinators = version < 4 ? [response] : response.coordinators
  expect(coordinators.map(({ errorCode }) => errorCode)).toEqual(
    coordinators.map(() => unsupportedVersion),
  )
  expect(coordinators.map(({ nodeId, port }) => [nodeId, port])).toEqual(
    coordinators.map(() => [-1, -1]),
  )
  expect(coordinators).toHaveLength(version < 4 ? 1 : 2)
  expect(coordinators[0]?.errorMessage).toContain('must be 0 (group) or 1 (transaction)')
})

it.each([
  ['more replicas than brokers', { replicationFactor: 2 }, invalidReplicationFactor],
  ['tiered storage', { configs: { 'remote.storage.enable': 'true' } }, invalidConfig],
])('CreateTopics rejects %s', async (_, fields, errorCode) => {
  const response = await driver.requestRaw(
    apis.createTopics,
    7,
    create([newTopic('rejected', fields)]),
  )
  expect(response.topics[0]).toMatchObject({ errorCode, numPartitions: -1 })
  expect(response.topics[0]?.errorMessage).toBeTruthy()
})

it.each([
  ['brokers', 4, 'Cannot update these configs dynamically'],
  ['loggers', 8, 'no alterable configs'],
  ['client metrics', 16, 'no alterable configs'],
])('rejects altering unsupported configs of %s', async (_, type, reason) => {
  const request = alter('1', [['num.partitions', operations.set, '2']], { type })
  const changed = await driver.requestRaw(apis.incrementalAlterConfigs, 1, request)
  const replaced = await driver.requestRaw(apis.alterConfigs, 2, request)
  for (const { responses } of [changed, replaced]) {
    expect(responses[0]).toMatchObject({ errorCode: invalidRequest })
    expect(responses[0]?.errorMessage).toContain(reason)
  }
})

it('IncrementalAlterConfigs rejects unknown operations', async () => {
  await driver.createTopic('operated')
  for (const operation of [-1, 4, 9]) {
    const request = alter('operated', [['retention.ms', operation, '1']])
    const { responses } = await driver.requestRaw(apis.incrementalAlterConfigs, 1, request)
    expect(responses[0]?.errorCode).toBe(invalidRequest)
  }
})

it('clients cannot auto-create, produce to or truncate internal topics', async () => {
  const name = '__consumer_offsets'
  const metadataRequest = metadata([name], { allowAutoTopicCreation: true })
  const { topics } = await driver.requestRaw(apis.metadata, 12, metadataRequest)
  expect(topics[0]).toMatchObject({ errorCode: unknownTopic, isInternal: true })
  await driver.createTopic(name)
  const described = await driver.requestRaw(apis.metadata, 12, metadataRequest)
  expect(described.topics[0]).toMatchObject({ errorCode: 0, isInternal: true })
  const request = produce([{ topic: name, records: batch(['one']) }])
  const response = await driver.requestRaw(apis.produce, 9, request)
  expect(response.responses[0]?.partitionResponses[0]?.errorCode).toBe(invalidTopic)
  const deleted = await driver.requestRaw(apis.deleteRecords, 2, {
    topics: [{ name, partitions: [{ partitionIndex: 0, offset: -1n }] }],
    timeoutMs: 5_000,
  })
  expect(deleted.topics[0]?.partitions[0]?.errorCode).toBe(invalidTopic)
})
