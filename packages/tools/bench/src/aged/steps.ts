/** The steps of `aged`, which build the state of an old cluster and then operate it. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { BrokerView } from '@naru/client'
import { type AgedCluster, addAcls, addTopics, deleteTopics } from './aged-cluster.ts'
import { classicProtocol, consumerProtocol, type GroupProtocol } from './group-members.ts'
import { IdleConsumers, metadataCall } from './idle-consumers.ts'
import { killBrokers } from './kills.ts'
import { LargeGroup } from './large-group.ts'
import { RequestConnection } from './request-connection.ts'
import { formatCount, numbered, offsetsPerGroup } from './sizes.ts'

export const stepNames = [
  'early-kills',
  'acls',
  'offsets',
  'transactional-ids',
  'consumers',
  'group',
  'classic-group',
  'listings',
  'topics',
  'kills',
] as const

export interface StepOptions {
  readonly steps: readonly (typeof stepNames)[number][]
  /** The duration of each measurement of an idle cluster, in milliseconds. */
  readonly idle: number
}

/** By then, every consumer has started to poll. */
const pollingStartMs = 1_000
const listingRounds = 5
const newTopicCount = 20
/** Brokers delete logs and offsets after they have responded. */
const deletionTailMs = 2_000

export async function runSteps(cluster: AgedCluster, { steps, idle }: StepOptions): Promise<void> {
  const { client, size, prefix, topics, state, meter } = cluster
  // The large group subscribes to these, and the early kills write to them.
  const firstTopics = topics.slice(0, size.members)
  const otherTopics = topics.slice(size.members)
  const abandonedTopic = `${prefix}-abandoned`
  for (const batch of [firstTopics, otherTopics]) {
    const { rejection } = await meter.measure('build', 'partitions', () =>
      addTopics(cluster, batch),
    )
    if (rejection !== undefined) return
    if (batch === firstTopics && steps.includes('early-kills'))
      await killBrokers(cluster, batch, 'early-')
  }
  if (steps.includes('acls')) await meter.measure('build', 'acls', () => addAcls(cluster))
  if (steps.includes('offsets')) {
    await meter.measure('build', 'offsets', async () => {
      await addTopics(cluster, [abandonedTopic], offsetsPerGroup)
      return state.abandonGroups(size.groups, abandonedTopic)
    })
  }
  if (steps.includes('transactional-ids'))
    await meter.measure('build', 'transactional-ids', () =>
      state.abandonTransactionalIds(size.transactionalIds),
    )

  await meter.measure('operate', 'idle', () => sleep(idle, {}))
  if (steps.includes('consumers')) await runConsumers(cluster, otherTopics, idle)
  if (steps.includes('group')) {
    const deployed = topics.slice(0, size.members + 1)
    await runGroup(cluster, {
      name: 'group',
      protocol: consumerProtocol,
      topics: firstTopics,
      deployed,
    })
  }
  if (steps.includes('classic-group'))
    await runGroup(cluster, { name: 'classic', protocol: classicProtocol, topics: firstTopics })
  if (steps.includes('listings')) await runListings(cluster)
  if (steps.includes('topics')) {
    const added = numbered(`${prefix}-new`, newTopicCount)
    await meter.measure('operate', 'create-topics', () => addTopics(cluster, added))
    await meter.measure('operate', 'delete-topics', async () => {
      await deleteTopics(client, added)
      await sleep(deletionTailMs)
    })
  }
  if (steps.includes('kills')) await killBrokers(cluster, topics, '')
  // This operation is the last, because it deletes the offsets that the kills verify.
  if (steps.includes('topics') && steps.includes('offsets')) {
    await meter.measure('operate', 'delete-committed-topic', async () => {
      await deleteTopics(client, [abandonedTopic])
      await sleep(deletionTailMs)
      await state.waitForOffsetDeletion()
    })
  }
}

/** The connections stay open afterwards, but the polls end: they would dominate all CPU times. */
async function runConsumers(
  { client, brokers, size, meter, resources }: AgedCluster,
  emptyTopics: readonly string[],
  idleMs: number,
): Promise<void> {
  const names = new Set(emptyTopics)
  const views = await meter.supervise('connect', client.admin.listTopics())
  const partitions = views
    .filter(({ name }) => names.has(name))
    .flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partition, leader }) => {
        const broker = brokers.find(({ nodeId }) => nodeId === leader) ?? (brokers[0] as BrokerView)
        return { topic, partition, leader: broker }
      }),
    )
  const consumers = resources.use(new IdleConsumers(partitions.slice(0, size.consumers)))
  await meter.measure('operate', 'connect', () => consumers.connect())
  await sleep(pollingStartMs)
  await meter.measure('operate', 'idle-consumers', () => consumers.observe(idleMs))
  await meter.measure('operate', 'reconnect', () => consumers.connect())
  await consumers.stopPolling()
}

interface GroupRun {
  readonly name: string
  readonly protocol: GroupProtocol
  readonly topics: readonly string[]
  /** The topics of the members after a rolling deployment. Default: no deployment. */
  readonly deployed?: readonly string[]
}

async function runGroup(
  { size, prefix, coordinators, meter, resources }: AgedCluster,
  { name, protocol, topics, deployed }: GroupRun,
): Promise<void> {
  const groupId = `${prefix}-${name}`
  const group = resources.use(new LargeGroup(groupId, coordinators, protocol))
  const { rejection } = await meter.measure('operate', `${name}-start`, async () => {
    await group.start(size.members, topics)
    return { note: `${formatCount(size.members)} members on ${formatCount(topics.length)} topics` }
  })
  if (deployed !== undefined && rejection === undefined)
    await meter.measure('operate', `${name}-deployment`, () => group.deploy(deployed))
  await meter.measure('operate', `${name}-stop`, () => group.stop())
}

async function runListings({ client, brokers, meter }: AgedCluster): Promise<void> {
  const note = `${listingRounds} requests to each broker`
  await meter.measure('operate', 'metadata', async () => {
    const { request } = metadataCall(null)
    await Promise.all(
      brokers.map(async (broker) => {
        using connection = new RequestConnection(broker)
        for (let round = 0; round < listingRounds; round++)
          await connection.send({ request, decode() {} })
      }),
    )
    return { note }
  })
  await meter.measure('operate', 'list-groups', async () => {
    let count = 0
    for (let round = 0; round < listingRounds; round++)
      count = (await client.admin.groups.list()).length
    return { note: `${note}; ${formatCount(count)} groups` }
  })
}
