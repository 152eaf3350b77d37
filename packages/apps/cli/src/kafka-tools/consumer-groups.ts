/** `kafka-consumer-groups`. */
import { messageOf } from '@naru/cli-kit'
import { requireTopic } from '@naru/cli-kit/client'
import { type Client, type GroupView, NaruError, type TopicSelection } from '@naru/client'
import { isError, kafkaErrorByCode, kafkaErrors } from '@naru/model'
import { connectionOptions, targetOf, withCluster } from './connection.ts'
import { formatTable, membersTable, offsetsTable, stateTable } from './group-tables.ts'
import { parseScenario, parseTopic, type Scenario, scenarioOptions } from './reset-scenarios.ts'
import { ToolArguments } from './tool-arguments.ts'

const { GROUP_ID_NOT_FOUND } = kafkaErrors

const options = {
  ...connectionOptions,
  ...scenarioOptions,
  timeout: 'value',
  list: 'flag',
  describe: 'flag',
  'reset-offsets': 'flag',
  delete: 'flag',
  'delete-offsets': 'flag',
  group: 'list',
  'all-groups': 'flag',
  topic: 'list',
  'all-topics': 'flag',
  offsets: 'flag',
  members: 'flag',
  state: 'flag',
  'dry-run': 'flag',
  execute: 'flag',
} as const

type Option = keyof typeof options
type Arguments = ToolArguments<Option>
type Action = (client: Client, groupIds: readonly string[]) => Promise<void>

const scenarios = Object.keys(scenarioOptions) as (keyof typeof scenarioOptions)[]

/** Each validates its arguments before the tool connects. */
const actions = {
  list: (): Action => async (_, groupIds) => {
    for (const groupId of groupIds) console.log(groupId)
  },
  describe,
  'reset-offsets': resetOffsets,
  delete: (): Action => deleteGroups,
  'delete-offsets': deleteOffsets,
}

export async function run(argv: string[]): Promise<void> {
  const args: Arguments = new ToolArguments(argv, options)
  const groups = ['group', 'all-groups'] as const
  const name = args.action({
    list: [],
    describe: [...groups, 'offsets', 'members', 'state'],
    'reset-offsets': [...groups, ...scenarios, 'topic', 'all-topics', 'dry-run', 'execute'],
    delete: groups,
    'delete-offsets': ['group', 'topic'],
  })
  if (name !== 'list') args.oneOf(groups)
  const action = actions[name](args)
  await withCluster({ ...targetOf(args), timeoutMs: args.integer('timeout') }, async (client) => {
    const groupIds = args.has('group') ? args.list('group') : await listGroups(client)
    await action(client, [...new Set(groupIds)].sort())
  })
}

async function listGroups({ admin }: Client): Promise<string[]> {
  return (await admin.groups.list()).filter(isConsumerGroup).map(({ groupId }) => groupId)
}

/** A group that only commits offsets has no protocol type. */
function isConsumerGroup({ protocolType }: { readonly protocolType: string }): boolean {
  return protocolType === 'consumer' || protocolType === ''
}

/** Rejects other kinds of groups: the client would also reset or delete a queue. */
async function findGroup({ admin }: Client, groupId: string): Promise<GroupView | undefined> {
  const group = await admin.groups.describe(groupId).catch((error) => {
    if (NaruError.is(error) && isError(error.kafka, GROUP_ID_NOT_FOUND)) return undefined
    throw error
  })
  if (group === undefined || isConsumerGroup(group)) return group
  throw new Error(`Group '${groupId}' must be a consumer group, got a ${group.protocolType} group`)
}

/** As in Kafka, the failure of one group goes to the standard output, and stops no other group. */
async function forEachGroup(
  groupIds: readonly string[],
  action: (groupId: string) => Promise<void>,
): Promise<void> {
  for (const groupId of groupIds) {
    await action(groupId).catch((error) => {
      console.log(`\nError: ${messageOf(error)}`)
      process.exitCode = 1
    })
  }
}

/** Not a failure: scripts delete a group and then its offsets, and Kafka's tool exits with 0. */
function reportNothingToDelete(groupId: string): void {
  console.log(`Consumer group '${groupId}' does not exist, so there is nothing to delete.`)
}

function describe(args: Arguments): Action {
  const view = args.oneOf(['offsets', 'members', 'state'], 'offsets')
  const tableOf = async ({ admin }: Client, group: GroupView) => {
    if (view === 'members') return membersTable(group)
    if (view === 'state') return stateTable(group, (await admin.cluster.describe()).brokers)
    return offsetsTable(group, await admin.groups.lagOf(group))
  }
  return (client, groupIds) =>
    forEachGroup(groupIds, async (groupId) => {
      const group = await findGroup(client, groupId)
      if (group === undefined) throw new Error(`Consumer group '${groupId}' does not exist.`)
      if (group.state === 'Empty') {
        console.error(`\nConsumer group '${groupId}' has no active members.`)
      } else if (group.state !== 'Stable') {
        console.error(`\nWarning: Consumer group '${groupId}' is rebalancing.`)
      }
      process.stdout.write(await tableOf(client, group))
    })
}

function resetOffsets(args: Arguments): Action {
  const option = args.oneOf(scenarios)
  const scenario = parseScenario(option, args.required(option), Date.now())
  const isAll = args.oneOf(['topic', 'all-topics']) === 'all-topics'
  const topics = isAll ? undefined : args.list('topic').map(parseTopic)
  const isDryRun = args.oneOf(['dry-run', 'execute'], 'dry-run') === 'dry-run'
  if (isDryRun && !args.has('dry-run')) {
    console.error('WARN: No action will be performed as the --execute option is missing.')
  }
  return async (client, groupIds) => {
    for (const { topic, partitions = [] } of topics ?? []) {
      const count = (await requireTopic(client, topic, 'reset offsets')).partitions.length
      // The client would wait for such a partition to be created.
      const missing = partitions.find(({ partition }) => partition >= count)?.partition
      if (missing !== undefined)
        throw new Error(`A partition of ${topic} must be < ${count}, got ${missing}`)
    }
    const rows: unknown[][] = []
    await forEachGroup(groupIds, async (groupId) => {
      const { state = 'Empty' } = (await findGroup(client, groupId)) ?? {}
      if (state !== 'Empty') {
        throw new Error(
          `Assignments can only be reset if the group '${groupId}' is inactive, but the current state is ${state}.`,
        )
      }
      const offsets = await planReset(client, groupId, scenario, topics)
      if (!isDryRun) await client.admin.groups.commit(groupId, offsets)
      rows.push(
        ...offsets.map(({ topic, partition, offset }) => [groupId, topic, partition, offset]),
      )
    })
    process.stdout.write(
      formatTable({ GROUP: 15, TOPIC: 15, PARTITION: 10, 'NEW-OFFSET': 0 }, rows),
    )
  }
}

async function planReset(
  { admin }: Client,
  groupId: string,
  scenario: Scenario,
  topics: readonly TopicSelection[] | undefined,
) {
  const selection = topics && { topics }
  const resets = await scenario((to) =>
    admin.groups.resetOffsets(groupId, { to, ...selection }, { dryRun: true }),
  )
  return resets.map(({ topic, partition, after: offset }) => {
    return { topic, partition, offset, leaderEpoch: -1, metadata: '' }
  })
}

async function deleteGroups(client: Client, groupIds: readonly string[]): Promise<void> {
  const deleted: string[] = []
  await forEachGroup(groupIds, async (groupId) => {
    if ((await findGroup(client, groupId)) === undefined) return reportNothingToDelete(groupId)
    await client.admin.groups.delete(groupId)
    deleted.push(`'${groupId}'`)
  })
  if (deleted.length === 0) return
  const names = deleted.join(', ')
  console.log(
    deleted.length === groupIds.length
      ? `Deletion of requested consumer groups (${names}) was successful.`
      : `\nThese consumer groups were deleted successfully: ${names}`,
  )
}

function deleteOffsets(args: Arguments): Action {
  args.required('topic')
  const topics = args.list('topic').map(parseTopic)
  return (client, groupIds) =>
    forEachGroup(groupIds, async (groupId) => {
      if ((await findGroup(client, groupId)) === undefined) return reportNothingToDelete(groupId)
      const selected = topics.map(async ({ topic, partitions }) => {
        const view = await requireTopic(client, topic, 'delete offsets')
        return (partitions ?? view.partitions).map(({ partition }) => ({ topic, partition }))
      })
      const partitions = (await Promise.all(selected)).flat()
      const outcomes = await client.admin.groups.deleteOffsets(groupId, partitions)
      const isComplete = outcomes.every(({ errorCode }) => errorCode === 0)
      if (isComplete) console.log(`Request succeeded for deleting offsets from group ${groupId}.`)
      const rows = outcomes.map(({ topic, partition, errorCode }) => {
        const status = errorCode === 0 ? 'Successful' : `Error: ${kafkaErrorByCode(errorCode).name}`
        return [topic, partition, status]
      })
      process.stdout.write(formatTable({ TOPIC: 15, PARTITION: 10, STATUS: 0 }, rows))
      if (!isComplete) throw new Error(`Cannot delete all offsets of group '${groupId}'`)
    })
}
