/** Scenarios for per-group configs (KIP-848). */
import { apis } from '@naru/protocol'
import { type BrokerDriver, requireResponse, type Scenarios } from '../../support/broker-driver.ts'
import { alter, describeConfigs, operations } from '../../support/requests.ts'

const group = 32
const { set, append } = operations
const session = 'consumer.session.timeout.ms'
const interval = 'consumer.heartbeat.interval.ms'

type Change = readonly [key: string, operation: number, value: string | null]

export const groupConfigScenarios: Scenarios = {
  'IncrementalAlterConfigs: group configs': async (target) => {
    const send = (name: string, ...changes: Change[]) =>
      target.request(apis.incrementalAlterConfigs, 1, alter(name, changes, { type: group }))
    const responses: { [key: string]: unknown } = {
      'without overrides': await waitForOverrides(target, 'c.group', 0),
    }
    for (const value of ['44999', '45000', '60000', '60001', '0', '-1', 'abc', '', '50000']) {
      responses[`session timeout ${value}`] = await send('c.group', [session, set, value])
    }
    for (const value of ['4999', '5000', '15000', '15001']) {
      responses[`heartbeat interval ${value}`] = await send('c.group', [interval, set, value])
    }
    return {
      ...responses,
      'interval in the heartbeat response': await waitForInterval(target, 'c.group', 15_000),
      'with overrides': await waitForOverrides(target, 'c.group', 2),
      'a null value': await send('c.group', [session, set, null]),
      'append to a non-list': await send('c.group', [session, append, '1']),
      'an unknown key': await send('c.group', ['no.such.key', set, '1']),
      'a topic config key': await send('c.group', ['retention.ms', set, '1']),
      'a key twice': await send('c.group', [session, set, '45000'], [session, set, '45001']),
      'a group without a name': await send('', [session, set, '45000']),
      'an unknown key to delete': await send('c.group', ['no.such.key', operations.delete, null]),
      'a valid and an invalid change': await send(
        'c.group',
        [session, set, '46000'],
        [interval, set, '1'],
      ),
      'validate only': await target.request(
        apis.incrementalAlterConfigs,
        1,
        alter('c.group', [[session, set, '46000']], { type: group, validateOnly: true }),
      ),
      listed: await listGroupResources(target),
      'delete the overrides': await send(
        'c.group',
        [session, operations.delete, null],
        [interval, operations.delete, null],
      ),
      'no overrides left': await waitForOverrides(target, 'c.group', 0),
      'listed after deletion': await listGroupResources(target),
    }
  },
}

/**
 * Returns a group's consumer configs once it has `count` overrides. Kafka applies changes after
 * responding.
 */
function waitForOverrides(target: BrokerDriver, name: string, count: number) {
  return target.until(`${count} overrides of ${name}`, async () => {
    const request = describeConfigs([{ type: group, name }], { includeSynonyms: true })
    const { results } = requireResponse(
      await target.client.request(apis.describeConfigs, 4, request),
    )
    const configs = results[0]?.configs.filter((entry) => entry.name.startsWith('consumer.')) ?? []
    if (configs.filter(({ configSource }) => configSource === 8).length !== count) return undefined
    return configs
      .map(({ documentation: _, ...config }) => config)
      .sort((one, other) => (one.name < other.name ? -1 : 1))
  })
}

/** Polls until heartbeat responses carry the expected interval. */
function waitForInterval(target: BrokerDriver, groupId: string, intervalMs: number) {
  return target.until(`${groupId} has a heartbeat interval of ${intervalMs} ms`, async () => {
    // The first FindCoordinator request creates __consumer_offsets.
    const request = { key: '', keyType: 0, coordinatorKeys: [groupId] }
    await target.requestRaw(apis.findCoordinator, 4, request)
    const response = await target.requestRaw(apis.consumerGroupHeartbeat, 1, {
      groupId,
      memberId: 'm',
      memberEpoch: 0,
      instanceId: null,
      rackId: null,
      rebalanceTimeoutMs: 60_000,
      subscribedTopicNames: ['c.none'],
      topicPartitions: [],
      subscribedTopicRegex: null,
      serverAssignor: null,
    })
    return response.heartbeatIntervalMs === intervalMs ? intervalMs : undefined
  })
}

async function listGroupResources(target: BrokerDriver) {
  return target.request(apis.listConfigResources, 1, { resourceTypes: [group] })
}
