import { pluralize } from '@naru/base'
import { warn } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { examples, Option } from '@naru/cli-kit/program'
import type { Admin } from '@naru/client'
import { brokerError } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import {
  checkDrained,
  fetchVoterPlan,
  handOverVotes,
  setCordon,
  unregisterWhenStopped,
  withRetries,
} from '@naru/scaling'
import {
  brokerIdsArgument,
  formatBrokers,
  hostsOption,
  selectBrokers,
} from '../cluster/broker-selection.ts'
import { requireWholeHosts } from '../cluster/host-brokers.ts'
import { ScalingCommand } from '../scaling/scaling-command.ts'
import { reassignmentCommand } from '../scaling/scaling-options.ts'

export const command = reassignmentCommand('decommission')
  .description('drain brokers, hand over their votes, and unregister them once they stop')
  .addArgument(brokerIdsArgument())
  .addOption(hostsOption())
  .addOption(
    new Option('--drain-only', 'return once the brokers can be stopped').conflicts([
      'cancel',
      'wait',
    ]),
  )
  .addHelpText(
    'after',
    examples(
      'naru broker decommission 4 5 --dry-run',
      'naru broker decommission 4 --throttle 50MiB --yes',
      'naru broker decommission --host kafka-4 --drain-only',
    ),
  )

command.action((ids, options) => {
  const { subject, resolve } = selectBrokers(ids, options.host)
  return withClient(options, `decommission ${subject}`, async ({ admin }) => {
    const nodeIds = await resolve(admin)
    const fenced = await requireBrokers(admin, nodeIds)
    const scaling = new ScalingCommand(admin, { kind: 'decommission', nodeIds }, options)
    if (options.cancel === true) {
      if (fenced.length > 0)
        warn(
          `cannot uncordon ${formatBrokers(fenced)} while fenced; cancel again after the restart`,
        )
      if (options.dryRun !== true) await setCordon(admin, nodeIds, { isOn: false })
      return scaling.cancel()
    }
    await requireWholeHosts(admin, nodeIds, (hostId) => `broker decommission --host ${hostId}`)
    const reviewed = await scaling.plan()
    const votes = await fetchVoterPlan(admin, nodeIds)
    if (votes.finalSize < votes.targetSize)
      warn(
        `no observer can take over, so the quorum shrinks to ${pluralize(votes.finalSize, 'voter')}`,
      )
    const steps = votes.changes.map(({ kind, node }) => `${kind} voter ${node.nodeId}`)
    if (options.drainOnly !== true) steps.push(`unregister ${subject}`)
    if (!(await scaling.review(reviewed, steps))) return
    const plan = await scaling.drain(nodeIds)
    if (plan === undefined) return
    await checkDrained(admin, nodeIds)
    await handOverVotes(admin, nodeIds, votes)
    if (options.drainOnly === true) return scaling.report(plan, `drained ${subject}; safe to stop`)
    await unregisterWhenStopped(admin, nodeIds, (running) => {
      process.stderr.write(`  drained; waiting for you to stop ${formatBrokers(running)}\n`)
    })
    await scaling.report(plan, `decommissioned ${subject}`)
  })
})

/** Returns the ids that are fenced. Accepts a subset, as an earlier run may have removed some. */
async function requireBrokers(admin: Admin, nodeIds: readonly number[]): Promise<number[]> {
  const { brokers } = await withRetries(() => admin.cluster.describe())
  const known = brokers.filter(({ nodeId }) => nodeIds.includes(nodeId))
  const unknown = nodeIds.filter((id) => !known.some(({ nodeId }) => nodeId === id))
  const message = `not registered: ${formatBrokers(unknown)}`
  if (known.length === 0) {
    throw brokerError(
      kafkaErrors.BROKER_ID_NOT_REGISTERED,
      `decommission ${formatBrokers(nodeIds)}`,
      {
        message,
      },
    )
  }
  if (unknown.length > 0) warn(message)
  return known.filter(({ isFenced }) => isFenced).map(({ nodeId }) => nodeId)
}
