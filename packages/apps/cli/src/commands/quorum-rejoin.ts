import { describeRejoin, rejoinQuorum } from '@naru/broker'
import { confirm, printRows, successLine, type View } from '@naru/cli-kit'
import { examples } from '@naru/cli-kit/program'
import { offlineCommand, withStoppedBroker } from '../broker/offline-command.ts'

interface Rejoin {
  readonly id: number
  readonly recoveredAtMs: bigint
  /** The copy of the metadata log. Undefined with `--dry-run`. */
  readonly backup: string | undefined
}

const view: View<Rejoin> = {
  kind: 'QuorumRejoin',
  name: ({ id }) => String(id),
  fields: [
    { name: 'id', type: 'int32', value: ({ id }) => id },
    { name: 'recoveredAtMs', type: 'int64', value: ({ recoveredAtMs }) => recoveredAtMs },
    { name: 'backup', type: 'string', value: ({ backup }) => backup },
  ],
}

export const command = offlineCommand('rejoin', view)
  .description(
    'let a stopped broker join a quorum that was recovered without it; keeps its partitions',
  )
  .addHelpText('after', examples('naru quorum rejoin -c server.properties'))

command.action((options) => {
  const { format, dryRun: isDryRun = false } = options
  return withStoppedBroker(options, async (broker) => {
    const id = broker.config.nodeId
    const recoveredAtMs = await describeRejoin(broker)
    const plan = `replace the metadata of broker ${id} with that of the recovered quorum, and keep its partition logs`
    await confirm(options, plan, { expectedInput: 'y', prompt: 'Rejoin? (y/n)' })
    const backup = isDryRun ? undefined : await rejoinQuorum(broker)
    const text = () =>
      backup === undefined
        ? `would ${plan}\n`
        : `${successLine(`broker ${id} rejoins when it starts`)}  the previous metadata log is in ${backup}\n`
    const row = { id, recoveredAtMs, backup }
    await printRows(view, [row], { format, text, document: { applied: !isDryRun } })
  })
})
