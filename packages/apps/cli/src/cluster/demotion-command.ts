/** The arguments and the output that `naru broker demote` and `naru broker reinstate` share. */
import { pluralize } from '@naru/base'
import { planLine, printRows, successLine, type View, warn } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, dryRunOption } from '@naru/cli-kit/program'
import type { Admin, BrokerView } from '@naru/client'
import { brokerError } from '@naru/client/internal'
import { describeDemotion, formatDemotion, kafkaErrors } from '@naru/model'
import {
  demoteBrokers,
  type Handover,
  hasSoleRole,
  isDemotedByOperator,
  reinstateBrokers,
} from '@naru/scaling'
import { brokerIdsArgument, hostsOption, selectBrokers } from './broker-selection.ts'

/** Further partitions are summarized as a count. */
const maxListed = 3

const verbs = {
  demote: {
    apply: demoteBrokers,
    past: 'demoted',
    unchanged: 'is already demoted by an operator',
    unmoved: 'still leads',
  },
  reinstate: {
    apply: reinstateBrokers,
    past: 'reinstated',
    unchanged: 'is not demoted by an operator',
    unmoved: 'does not lead',
  },
} as const

type Verb = keyof typeof verbs

const view: View<Handover> = {
  kind: 'BrokerDemotion',
  name: ({ broker }) => String(broker.nodeId),
  fields: [
    { name: 'id', type: 'int32', value: ({ broker }) => broker.nodeId },
    {
      name: 'demotions',
      type: 'string[]',
      value: ({ broker }) => (broker.demotions ?? []).map(formatDemotion),
    },
    { name: 'leaders', type: 'int32', value: ({ leaders }) => leaders },
    { name: 'unmoved', type: 'object[]: partition, reason', value: ({ unmoved }) => unmoved },
  ],
}

export function demotionCommand(verb: Verb) {
  return clientCommand(verb, view)
    .addArgument(brokerIdsArgument())
    .addOption(hostsOption())
    .addOption(dryRunOption())
    .action((ids, options) => {
      const { format, dryRun: isDryRun = false } = options
      const { subject, resolve } = selectBrokers(ids, options.host)
      const operation = `${verb} ${subject}`
      return withClient(options, operation, async ({ admin }) => {
        const nodeIds = await resolve(admin)
        const brokers = await requireBrokers(admin, nodeIds, operation)
        const changedIds = brokers
          .filter((broker) => isDemotedByOperator(broker) === (verb === 'reinstate'))
          .map(({ nodeId }) => nodeId)
        // The unchanged brokers are included, so that a second run finishes an interrupted one.
        const rows = await (isDryRun ? preview(admin, brokers) : verbs[verb].apply(admin, nodeIds))
        const line = (row: Handover) =>
          formatRow(verb, row, { isDryRun, isChanged: changedIds.includes(row.broker.nodeId) })
        const document = { applied: !isDryRun && changedIds.length > 0 }
        await printRows(view, rows, { format, text: () => rows.map(line).join(''), document })
        if (isDryRun) return
        for (const warning of rows.flatMap((row) => warningsOf(verb, row))) warn(warning)
      })
    })
}

/** Throws if one of the brokers is unknown, before any is changed. */
async function requireBrokers(
  admin: Admin,
  nodeIds: readonly number[],
  operation: string,
): Promise<BrokerView[]> {
  const { brokers } = await admin.cluster.describe()
  const known = brokers.map(({ nodeId }) => nodeId)
  const unknown = nodeIds.find((id) => !known.includes(id))
  if (unknown !== undefined) {
    const details = hasSoleRole(await admin.cluster.quorum(), unknown, 'controller')
      ? {
          message: `node ${unknown} is a dedicated controller, not a broker`,
          hint: '`naru quorum transfer` moves the leadership of the quorum',
        }
      : {
          message: `broker ${unknown} is not registered`,
          hint: `Registered brokers: ${known.join(', ')}`,
        }
    throw brokerError(kafkaErrors.BROKER_ID_NOT_REGISTERED, operation, details)
  }
  return brokers.filter(({ nodeId }) => nodeIds.includes(nodeId))
}

async function preview(admin: Admin, brokers: readonly BrokerView[]): Promise<Handover[]> {
  const partitions = await admin.partitions.list()
  return brokers.map((broker) => {
    const leaders = partitions.filter(({ leader }) => leader === broker.nodeId).length
    return { broker, leaders, unmoved: [] }
  })
}

function formatRow(
  verb: Verb,
  { broker: { nodeId }, leaders }: Handover,
  { isDryRun, isChanged }: { isDryRun: boolean; isChanged: boolean },
): string {
  const leads = `leads ${pluralize(leaders, 'partition')}`
  if (!isChanged) return `broker ${nodeId} ${verbs[verb].unchanged}, and ${leads}\n`
  const state = `broker ${nodeId}, which ${leads}`
  return isDryRun ? planLine(`${verb} ${state}`) : successLine(`${verbs[verb].past} ${state}`)
}

function warningsOf(verb: Verb, { broker, unmoved, controllerReason }: Handover): string[] {
  const { nodeId, demotions = [] } = broker
  const warnings = demotions
    .filter(({ reason }) => verb === 'reinstate' && reason !== 'operator')
    .map((demotion) => `an automatic demotion remains: ${describeDemotion(nodeId, demotion)}`)
  for (const [reason, entries] of Map.groupBy(unmoved, ({ reason }) => reason)) {
    const names = entries.slice(0, maxListed).map(({ partition }) => partition)
    const more = entries.length > maxListed ? ` and ${entries.length - maxListed} more` : ''
    warnings.push(`broker ${nodeId} ${verbs[verb].unmoved} ${names.join(', ')}${more}: ${reason}`)
  }
  if (controllerReason !== undefined)
    warnings.push(`broker ${nodeId} is still the controller: ${controllerReason}`)
  return warnings
}
