import { type Command, configKey, emptyImage, replay } from '@naru/metadata'
import { resourceTypes, validateGroupConfig } from '@naru/model'
import { expect, it } from 'vitest'
import { GroupConfigs } from './group-configs.ts'

const session = 'consumer.session.timeout.ms'
const brokerDefaults: Readonly<Record<string, number>> = {
  'group.consumer.assignment.interval.ms': 1_000,
  'group.consumer.heartbeat.interval.ms': 5_000,
  'group.consumer.session.timeout.ms': 45_000,
  'group.consumer.min.session.timeout.ms': 40_000,
  'group.consumer.max.session.timeout.ms': 60_000,
  'group.share.record.lock.duration.ms': 30_000,
  'group.share.min.record.lock.duration.ms': 15_000,
  'group.share.max.record.lock.duration.ms': 60_000,
  'group.share.delivery.count.limit': 5,
  'group.share.min.delivery.count.limit': 2,
  'group.share.max.delivery.count.limit': 10,
  'group.share.partition.max.record.locks': 2_000,
}

function setUp(
  overrides: Readonly<Record<string, string>> = {},
  setBrokerKey = 'group.consumer.heartbeat.interval.ms',
) {
  const image = emptyImage()
  const settings = new Map(Object.entries(overrides))
  if (settings.size > 0) image.configs.set(configKey(resourceTypes.group, 'g'), settings)
  const submitted: Command[] = []
  const submit = async (command: Command) => {
    submitted.push(command)
    return {}
  }
  const isSet = (name: string) => name === setBrokerKey
  const configs = new GroupConfigs({
    metadata: { image, submit: submit as never },
    brokerConfig: (name) => ({ value: brokerDefaults[name] ?? 0, isSet: isSet(name) }),
    deadLetterTopicPrefix: 'dlq.',
  })
  return { configs, submitted, image }
}

it('falls back to broker configs for keys that the group does not override', () => {
  expect(setUp().configs.groupTimeouts('g')).toBeUndefined()
  const { configs } = setUp({ [session]: '50000' })
  expect(configs.names).toEqual(['g'])
  expect(configs.groupTimeouts('other')).toBeUndefined()
  expect(configs.groupTimeouts('g')).toEqual({
    assignmentIntervalMs: 1_000,
    heartbeatIntervalMs: 5_000,
    sessionTimeoutMs: 50_000,
  })
})

it.each([
  ['30000', 40_000],
  ['90000', 60_000],
])('clamps the out-of-range override %s to %i', (overrides, sessionTimeoutMs) => {
  expect(setUp({ [session]: overrides }).configs.groupTimeouts('g')).toMatchObject({
    sessionTimeoutMs,
  })
})

it('rejects out-of-range values and forwards valid ones to the controller', async () => {
  const { configs, submitted } = setUp()
  const set = (value: string) =>
    configs.alter('g', [{ name: session, operation: 'set', value }], false)
  expect(await set('39999')).toMatchObject({
    name: 'INVALID_CONFIG',
    message: `${session} must be at least 40000 (group.consumer.min.session.timeout.ms), got 39999`,
  })
  expect(await set('60001')).toMatchObject({ name: 'INVALID_CONFIG' })
  expect(submitted).toEqual([])
  expect(await set('60000')).toBeUndefined()
  expect(submitted).toMatchObject([{ type: 'alterGroupConfig', group: 'g' }])
})

it('reports the source of each value', () => {
  const described = setUp({ [session]: '50000' }).configs.describe('g')
  const sources = described.map(({ name, value, source }) => [name, value, source] as const)
  expect(sources).toContainEqual(['share.auto.offset.reset', 'latest', 5])
  expect(sources.filter(([name]) => name.startsWith('consumer.'))).toEqual([
    ['consumer.assignment.interval.ms', '1000', 5],
    ['consumer.heartbeat.interval.ms', '5000', 4],
    [session, '50000', 8],
  ])
})

it("gives a share group Kafka's defaults, and then its overrides", () => {
  const defaults = {
    lockDurationMs: 30_000,
    deliveryCountLimit: 5,
    maxRecordLocks: 2_000,
    maxWaitingRecords: 2_000_000,
    windowType: 'records',
    retryBackoffMs: 0,
    retryBackoffMaxMs: 60_000,
    isOrderedByKey: false,
    isPaused: false,
    maxRecordsPerSecond: Number.POSITIVE_INFINITY,
    hasDeadLetterQueue: false,
    offsetReset: 'latest',
    isReadCommitted: false,
    isRenewEnabled: true,
    maxDelayMs: 366 * 86_400_000,
    deadLetters: undefined,
  }
  const { configs } = setUp({
    'share.record.lock.duration.ms': '90000',
    'share.auto.offset.reset': 'by_duration:P1DT2H3M4.5S',
    'share.isolation.level': 'read_committed',
    'errors.deadletterqueue.topic.name': 'dlq.jobs',
    'naru.share.ordering': 'key',
    'naru.share.retry.backoff.ms': '250',
  })
  expect(configs.shareSettings('other')).toEqual(defaults)
  expect(configs.shareSettings('g')).toEqual({
    ...defaults,
    lockDurationMs: 60_000,
    offsetReset: { byDurationMs: 93_784_500 },
    isReadCommitted: true,
    hasDeadLetterQueue: true,
    deadLetters: { topic: 'dlq.jobs', copiesRecord: false },
    isOrderedByKey: true,
    retryBackoffMs: 250,
  })
})

it('a queue has safe defaults, and its failed records await a topic', () => {
  const { configs } = setUp({ 'naru.share.defaults': 'queue' })
  const limits = { maxDelayMs: 366 * 86_400_000, maxWaitingRecords: 2_000_000 }
  expect(configs.shareSettings('other')).toMatchObject({ ...limits, hasDeadLetterQueue: false })
  expect(configs.shareSettings('g')).toMatchObject({
    ...limits,
    offsetReset: 'earliest',
    isReadCommitted: true,
    retryBackoffMs: 1_000,
    hasDeadLetterQueue: true,
    deadLetters: undefined,
  })
  const described = configs.describe('g').find(({ name }) => name === 'share.auto.offset.reset')
  expect(described?.value).toBe('earliest')
})

it.each([
  ['share.delivery.count.limit', 'min', 1, 'deliveryCountLimit', 2],
  ['share.delivery.count.limit', 'max', 12, 'deliveryCountLimit', 10],
  ['share.record.lock.duration.ms', 'max', 300_000, 'lockDurationMs', 60_000],
] as const)("only a queue's %s may pass Kafka's %s", async (name, side, value, field, bound) => {
  const queue = { 'naru.share.defaults': 'queue' }
  const brokerKey = name.replace('share.', `group.share.${side}.`)
  const problemOf = async ({ configs, image }: ReturnType<typeof setUp>, level = 15, more = {}) => {
    image.features.set('naru.version', level)
    const changes = Object.entries<string>({ ...more, [name]: `${value}` }).map(
      ([name, value]) => ({ name, operation: 'set', value }) as const,
    )
    return (await configs.alter('g', changes, false))?.message
  }
  expect(await problemOf(setUp(queue))).toBeUndefined()
  expect(await problemOf(setUp(), 15, queue)).toBeUndefined()
  expect(await problemOf(setUp())).toContain(`${bound} (${brokerKey}), got ${value}`)
  expect(await problemOf(setUp(queue, brokerKey))).toContain(`${bound} (${brokerKey})`)
  expect(await problemOf(setUp(queue), 14)).toContain('naru cluster upgrade')
  const own = { [name]: `${value}` }
  expect(setUp({ ...own, ...queue }).configs.shareSettings('g')[field]).toBe(value)
  expect(setUp(own).configs.shareSettings('g')[field]).toBe(bound)
})

it('parses the settings of a share group once for each change', () => {
  const name = 'naru.share.retry.backoff.ms'
  const { configs, image } = setUp({ [name]: '250' })
  expect(configs.shareSettings('g')).toBe(configs.shareSettings('g'))
  const resource = { resourceType: resourceTypes.group, resourceName: 'g' }
  replay(image, { type: 'config', ...resource, name, value: '500' })
  expect(configs.shareSettings('g').retryBackoffMs).toBe(500)
})

it("requires the broker's prefix of a dead-letter topic", async () => {
  const name = 'errors.deadletterqueue.topic.name'
  const set = (value: string) =>
    setUp().configs.alter('g', [{ name, operation: 'set', value }], false)
  expect(await set('jobs')).toMatchObject({
    name: 'INVALID_CONFIG',
    message: `${name} must start with "dlq." (${name}.prefix), got "jobs"`,
  })
  expect(await set('dlq.jobs')).toBeUndefined()
  expect(await set('')).toBeUndefined()
})

it.each([
  ['share.auto.offset.reset', 'by_duration:'],
  ['share.auto.offset.reset', 'by_duration:PT'],
  ['share.auto.offset.reset', 'by_duration:-PT1H'],
  ['share.auto.offset.reset', 'none'],
  ['errors.deadletterqueue.topic.name', '__consumer_offsets'],
  ['errors.deadletterqueue.topic.name', 'dlq.a b'],
  ['naru.share.partition.max.waiting.records', '4000001'],
])('rejects %s=%s', (name, value) => {
  expect(validateGroupConfig(name, value).problem).toContain(name)
})
