/** What the steps of one run share, and the removal of what they create. */
import { mapConcurrently } from '@naru/async'
import { messageOf, warn } from '@naru/cli-kit'
import { type BrokerView, type Client, connect, NaruError } from '@naru/client'
import type { LocalCluster } from '@naru/launcher'
import { isError, kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { createTopics, recoveryTimeoutMs } from '../partition-stalls.ts'
import { CoordinatorState } from './coordinator-state.ts'
import { Coordinators } from './coordinators.ts'
import { Meter, type MeterOptions } from './meter.ts'
import type { Outcome } from './report.ts'
import { call, type RequestConnection } from './request-connection.ts'
import { formatCount, numbered, partitionsPerTopic, type Size, sizeOf } from './sizes.ts'
import { UnrelatedClient } from './unrelated-client/index.ts'

export interface Target {
  readonly bootstrap: string
  /** Undefined unless the cluster is a temporary one, whose brokers may be killed. */
  readonly control?: LocalCluster
}

export interface AgedCluster extends Target {
  readonly client: Client
  readonly brokers: readonly BrokerView[]
  readonly size: Size
  /** Starts the name of everything that the run creates. */
  readonly prefix: string
  readonly topics: readonly string[]
  /** The topic of the unrelated client and the live groups. */
  readonly liveTopic: string
  readonly coordinators: Coordinators
  readonly state: CoordinatorState
  readonly meter: Meter
  /** Disposed at the end of the run, even if a step is still in progress. */
  readonly resources: AsyncDisposableStack
}

const timeouts = { requestTimeoutMs: recoveryTimeoutMs, retryTimeoutMs: recoveryTimeoutMs }
const maxReplicas = 3
const aclsPerPrincipal = 100
const concurrentDeletions = 16
const groupsPerDeletion = 500
const deletionRetryMs = 30_000

/** Starts the live clients of a cluster. Disposing `resources` ends the run. */
export async function attach(
  target: Target,
  options: MeterOptions,
  resources: AsyncDisposableStack,
): Promise<AgedCluster> {
  const { bootstrap, control } = target
  const size = sizeOf(options.size)
  const prefix = `aged-${Date.now().toString(36)}`
  const brokers = await runningBrokers(bootstrap)
  if (control === undefined) {
    resources.defer(() =>
      removeState(bootstrap, brokers, { prefix, size }).catch((error: unknown) => {
        warn(`failed to delete the topics, groups and ACLs ${prefix}-*: ${messageOf(error)}`)
      }),
    )
  }
  const client = resources.use(await connect(bootstrap, timeouts))
  const coordinators = resources.use(new Coordinators(brokers))
  const state = new CoordinatorState(coordinators, prefix)
  const liveTopic = `${prefix}-live`
  await addTopics({ client, brokers }, [liveTopic], brokers.length)
  await Promise.all([state.commitLive(liveTopic), state.initLive()])
  const found = await coordinators.find('group', state.liveKeys)
  const groupIds = [...new Map([...found].map(([key, broker]) => [broker, key])).values()]
  const unrelated = resources.use(
    new UnrelatedClient({ bootstrap, brokers, topic: liveTopic, groupIds }),
  )
  // The first writes of a client include its startup.
  await unrelated.takeWaits()
  const meter = new Meter(unrelated, options)
  await meter.watch(brokers)
  const topics = numbered(prefix, size.topics)
  return {
    ...target,
    client,
    brokers,
    size,
    prefix,
    topics,
    liveTopic,
    coordinators,
    state,
    meter,
    resources,
  }
}

export async function runningBrokers(bootstrap: string): Promise<BrokerView[]> {
  await using client = await connect(bootstrap)
  const { brokers } = await client.admin.cluster.describe()
  return brokers.filter(({ isFenced }) => !isFenced)
}

/** Creates topics, and waits until the leaders of the last one serve it. */
export async function addTopics(
  { client, brokers }: Pick<AgedCluster, 'client' | 'brokers'>,
  topics: readonly string[],
  partitions = partitionsPerTopic,
): Promise<Outcome> {
  await createTopics(client, topics, partitions, Math.min(maxReplicas, brokers.length))
  await client.admin.offsets(await client.admin.describeTopic(topics.at(-1) as string))
  return { note: `${formatCount(topics.length * partitions)} partitions` }
}

export async function deleteTopics({ admin }: Client, topics: readonly string[]): Promise<void> {
  await mapConcurrently(topics, concurrentDeletions, (topic) => admin.deleteTopic(topic))
}

/** The ACLs cover only resources that do not exist, so they deny nothing. */
export async function addAcls({ client, prefix, size }: AgedCluster): Promise<Outcome> {
  if (!(await hasAuthorizer(client, prefix)))
    return { note: 'skipped: the cluster has no authorizer' }
  const resourceTypes = ['TOPIC', 'GROUP', 'TRANSACTIONAL_ID'] as const
  for (const [batch, principal] of principalsOf(prefix, size).entries()) {
    const length = Math.min(aclsPerPrincipal, size.acls - batch * aclsPerPrincipal)
    await client.admin.acls.create(
      Array.from({ length }, (_, index) => ({
        resourceType: resourceTypes[index % resourceTypes.length] ?? 'TOPIC',
        resourceName: `${prefix}-tenant-${batch}-${index}.`,
        patternType: index % 2 === 0 ? 'LITERAL' : 'PREFIXED',
        principal,
        host: '*',
        operation: 'ALL',
        permission: 'ALLOW',
      })),
    )
  }
  return { note: `${formatCount(size.acls)} ACLs` }
}

function principalsOf(prefix: string, { acls }: Size): string[] {
  return numbered(`User:${prefix}`, Math.ceil(acls / aclsPerPrincipal))
}

async function hasAuthorizer({ admin }: Client, prefix: string): Promise<boolean> {
  try {
    await admin.acls.list({ principal: `User:${prefix}` })
    return true
  } catch (error) {
    if (NaruError.is(error) && isError(error.kafka, kafkaErrors.SECURITY_DISABLED)) return false
    throw error
  }
}

/** The protocol has no request that deletes a transactional id. */
async function removeState(
  bootstrap: string,
  brokers: readonly BrokerView[],
  { prefix, size }: Pick<AgedCluster, 'prefix' | 'size'>,
): Promise<void> {
  await using client = await connect(bootstrap, timeouts)
  using coordinators = new Coordinators(brokers)
  const { admin } = client
  const isOwn = (name: string) => name.startsWith(`${prefix}-`)
  await deleteTopics(client, (await admin.listTopics()).map(({ name }) => name).filter(isOwn))
  if (await hasAuthorizer(client, prefix)) {
    for (const principal of principalsOf(prefix, size)) await admin.acls.delete([{ principal }])
  }
  const groupIds = (await admin.groups.list()).map(({ groupId }) => groupId).filter(isOwn)
  while (groupIds.length > 0) {
    const keys = groupIds.splice(0, groupsPerDeletion)
    const errors = await coordinators.trySend(
      { type: 'group', keys, send: deleteGroup },
      deletionRetryMs,
    )
    for (const [groupId, { name }] of errors) warn(`failed to delete group ${groupId}: ${name}`)
  }
}

async function deleteGroup(connection: RequestConnection, groupId: string): Promise<number> {
  const { results } = await connection.send(call(apis.deleteGroups, 2, { groupsNames: [groupId] }))
  const errorCode = results[0]?.errorCode ?? 0
  return errorCode === kafkaErrors.GROUP_ID_NOT_FOUND.code ? 0 : errorCode
}
