// Provokes the errors that the docstrings of the admin API name.
import { type Admin, connect, type NaruError, type VoterKey } from '@naru/client'
import { startCluster } from '@naru/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'

const resources = new AsyncDisposableStack()
const orders = { topic: 'orders', partition: 0 }
const missing = { topic: 'missing', partition: 0 }
let admin: Admin
let voter: VoterKey

beforeAll(async () => {
  const cluster = resources.use(await startCluster())
  admin = resources.use(await connect(cluster.bootstrap, { unknownTopicTimeoutMs: 1 })).admin
  await admin.createTopic('orders', { partitions: 1 })
  await admin.createTopic('compacted', { configs: { 'cleanup.policy': 'compact' } })
  const { nodeId, directoryId = '' } = (await admin.cluster.quorum()).voters[0]!
  voter = { nodeId, directoryId }
})
afterAll(() => resources.disposeAsync())

const calls: Record<string, (() => Promise<unknown>)[]> = {
  BROKER_ID_NOT_REGISTERED: [() => admin.cluster.unregisterBroker(9)],
  DUPLICATE_VOTER: [() => admin.cluster.addVoter(voter)],
  GROUP_ID_NOT_FOUND: [
    () => admin.groups.describe('missing'),
    () => admin.groups.lag('missing'),
    () => admin.groups.delete('missing'),
    () => admin.groups.deleteOffsets('missing', [orders]),
  ],
  INVALID_PARTITIONS: [() => admin.createPartitions('orders', 1)],
  INVALID_REPLICA_ASSIGNMENT: [() => admin.partitions.reassign(orders, [9])],
  INVALID_REPLICATION_FACTOR: [() => admin.createTopic('wide', { replicas: 2 })],
  INVALID_REQUEST: [
    () => admin.cluster.removeVoter(voter),
    () => admin.cluster.unregisterBroker(1),
    () => admin.quotas.alter({}, { producer_byte_rate: 1 }),
    () => admin.quotas.alter({ user: 'ada' }, { producer_byte_rate: -1 }),
  ],
  INVALID_UPDATE_VERSION: [
    () => admin.cluster.updateFeatures([{ feature: 'naru.version', level: 999 }]),
  ],
  LOG_DIR_NOT_FOUND: [() => admin.logDirectories.cancelDrain(1, '/missing')],
  NARU_INVALID: [
    () => admin.transactions.list({ states: ['Sleeping'] }),
    () => admin.users.setPassword('ada', ''),
  ],
  NARU_UNREACHABLE: [() => admin.cluster.logDirectories(9)],
  NO_REASSIGNMENT_IN_PROGRESS: [() => admin.partitions.reassign(orders, undefined)],
  OFFSET_OUT_OF_RANGE: [() => admin.deleteRecords('orders', new Map([[0, 9n]]))],
  POLICY_VIOLATION: [() => admin.deleteRecords('compacted', new Map([[0, 0n]]))],
  RESOURCE_NOT_FOUND: [() => admin.users.delete('missing')],
  SECURITY_DISABLED: [() => admin.acls.list()],
  TOPIC_ALREADY_EXISTS: [() => admin.createTopic('orders')],
  TRANSACTIONAL_ID_NOT_FOUND: [() => admin.transactions.describe('missing')],
  UNKNOWN_TOPIC_OR_PARTITION: [
    () => admin.describeTopic('missing'),
    () => admin.deleteTopic('missing'),
    () => admin.describeTopicConfigs('missing'),
    () => admin.transactions.describeProducers(missing),
  ],
  VOTER_NOT_FOUND: [() => admin.cluster.removeVoter({ ...voter, nodeId: 9 })],
}

it.each(Object.entries(calls))('rejects with %s', async (expected, attempts) => {
  for (const attempt of attempts) {
    const name = await attempt().catch((error: NaruError) => error.kafka?.name ?? error.code)
    expect(name, String(attempt)).toBe(expected)
  }
})

it('resolves with nothing for what is documented as absent', async () => {
  expect(await admin.findTopic('missing')).toBeUndefined()
  expect(await admin.users.find('missing')).toBeUndefined()
  expect(await admin.transactions.findProducer(9n)).toBeUndefined()
  expect(await admin.groups.offsets('missing')).toEqual([])
  expect(await admin.partitions.list(['missing'])).toEqual([])
})
