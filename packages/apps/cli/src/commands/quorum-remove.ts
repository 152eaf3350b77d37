import { pluralize } from '@naru/base'
import {
  confirm,
  planLine,
  printRows,
  skipIfRequested,
  successLine,
  usageError,
  type View,
} from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import {
  clientCommand,
  dryRunOption,
  examples,
  ifExistsOption,
  integer,
  yesOption,
} from '@naru/cli-kit/program'
import { type Admin, NaruError, type QuorumView } from '@naru/client'
import { brokerError } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import { hasSoleRole, isFollowing } from '@naru/scaling'
import { clusterResource } from '../cluster/resource-types.ts'

interface Removal {
  readonly id: number
  /** Empty for a stopped controller without a vote, which is only unregistered. */
  readonly directoryId: string
  readonly isLeader: boolean
  readonly voters: readonly number[]
}

const view: View<Removal> = {
  kind: 'VoterRemoval',
  name: ({ id }) => String(id),
  fields: [
    { name: 'id', type: 'int32', value: ({ id }) => id },
    { name: 'directoryId', type: 'string', value: ({ directoryId }) => directoryId },
    { name: 'isLeader', type: 'boolean', value: ({ isLeader }) => isLeader },
    { name: 'voters', type: 'int32[]', value: ({ voters }) => voters },
  ],
}

const voterType = clusterResource('voter', async ({ admin }, name) => {
  const [id, quorum] = [Number(name), await admin.cluster.quorum()]
  const isVoter = [...quorum.voters, ...quorum.impairedVoters].some(({ nodeId }) => nodeId === id)
  return isVoter || isStoppedController(id, quorum)
})

export const command = clientCommand('remove', view)
  .description('remove a voter from the quorum, and unregister it if it is a stopped controller')
  .argument('<id>', 'node id', integer('id', 0))
  .option('--directory-id <id>', 'metadata directory id (default: from the voter set)')
  .addOption(ifExistsOption(voterType))
  .addOption(yesOption())
  .addOption(dryRunOption())
  .addHelpText('after', examples('naru quorum remove 4 --dry-run', 'naru quorum remove 4 --yes'))

command.action(async (id, options) => {
  const { format, dryRun: isDryRun = false } = options
  const operation = `remove voter ${id}`
  if (await skipIfRequested({ type: voterType, view, options }, id)) return
  return withClient(options, operation, async ({ admin }) => {
    const quorum = await admin.cluster.quorum()
    const plan = planOf(id, quorum, options.directoryId)
    await confirm(options, describePlan(plan), { expectedInput: 'y', prompt: 'Remove it? (y/n)' })
    if (!isDryRun && plan.directoryId !== '') await remove(admin, plan)
    if (!isDryRun && isStoppedController(id, quorum)) await admin.cluster.unregisterBroker(id)
    const text = () => (isDryRun ? planLine(describePlan(plan)) : formatResult(plan))
    await printRows(view, [plan], { format, text, document: { applied: !isDryRun } })
  })
})

/** A removed leader may step down before responding. The voter set then shows the outcome. */
async function remove({ cluster }: Admin, { id, directoryId }: Removal): Promise<void> {
  try {
    await cluster.removeVoter({ nodeId: id, directoryId })
  } catch (error) {
    if (!NaruError.is(error) || error.outcome !== 'unknown') throw error
    const { voters, impairedVoters } = await cluster.quorum()
    if ([...voters, ...impairedVoters].some(({ nodeId }) => nodeId === id)) throw error
  }
}

/**
 * An impaired voter, such as one whose disk was replaced, may be outside the voter set until the
 * controller adds it again. Removing such a node cancels that.
 */
function planOf(id: number, quorum: QuorumView, directoryId?: string): Removal {
  const { voters, leader, impairedVoters } = quorum
  const voter = [...voters, ...impairedVoters].find(({ nodeId }) => nodeId === id)
  const others = voters.map(({ nodeId }) => nodeId).filter((nodeId) => nodeId !== id)
  if (voter !== undefined) {
    const directory = directoryId ?? voter.directoryId ?? throwUnknownDirectory(id)
    return { id, directoryId: directory, isLeader: id === leader, voters: others }
  }
  if (isStoppedController(id, quorum))
    return { id, directoryId: '', isLeader: false, voters: others }
  const details = {
    message: `node ${id} is not a voter`,
    hint: `Current voters: ${others.join(', ')}`,
  }
  throw brokerError(kafkaErrors.VOTER_NOT_FOUND, `remove voter ${id}`, details)
}

/** A running controller unregisters by itself when it shuts down. */
function isStoppedController(id: number, quorum: QuorumView): boolean {
  return hasSoleRole(quorum, id, 'controller') && !isFollowing(quorum, id)
}

function throwUnknownDirectory(id: number): never {
  const hint = 'Specify --directory-id; static voters (controller.quorum.voters) cannot be removed'
  throw usageError(`Cannot remove voter ${id}: the cluster does not report its directory id`, hint)
}

/** Describes the removal and the resulting fault tolerance. */
function describePlan({ id, directoryId, isLeader, voters }: Removal): string {
  if (directoryId === '') return `unregister controller ${id}, which has stopped`
  const subject = isLeader ? `voter ${id}, the leader,` : `voter ${id},`
  return `remove ${subject} which leaves ${pluralize(voters.length, 'voter')}, of which ${toleratedFailures(voters.length)} may fail`
}

function formatResult({ id, directoryId, voters }: Removal): string {
  if (directoryId === '') return successLine(`unregistered controller ${id}`)
  return `${successLine(`removed voter ${id}`)}  voters ${voters.join(', ')}, of which ${toleratedFailures(voters.length)} may fail\n`
}

function toleratedFailures(voters: number): string {
  const count = Math.max(0, Math.ceil(voters / 2) - 1)
  return count === 0 ? 'none' : String(count)
}
