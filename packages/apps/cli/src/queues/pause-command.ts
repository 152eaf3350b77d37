/** `queue pause` and `queue resume`. */
import { changeEach, planLine, successLine, usageError, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, dryRunOption, examples, ifExistsOption } from '@naru/cli-kit/program'
import { queueType } from '../cluster/resource-types.ts'
import { configKeys, describeConfigs } from './queue-configs.ts'
import { requireQueue } from './require-queue.ts'

export function pauseCommand(verb: 'pause' | 'resume', description: string) {
  const isPaused = verb === 'pause'
  const view: View<{ readonly group: string }> = {
    kind: isPaused ? 'QueuePause' : 'QueueResume',
    name: ({ group }) => group,
    fields: [
      { name: 'group', type: 'string', value: ({ group }) => group },
      { name: 'paused', type: 'boolean', value: () => isPaused },
    ],
  }
  const command = clientCommand(verb, view)
    .description(description)
    .argument('<group...>')
    .addOption(ifExistsOption(queueType))
    .addOption(dryRunOption())
    .addHelpText('after', examples(`naru queue ${verb} mailers`))
  return command.action((groups, options) =>
    changeEach({ type: queueType, view, options }, groups, (name) => {
      const { dryRun: validateOnly = false } = options
      const operation = `${verb} queue ${name}`
      return withClient(options, operation, async (client) => {
        const { all, overrides } = await describeConfigs(client, name)
        // Brokers store configs for any group id, so pausing a misspelled name would seem to work.
        // The queue must therefore exist, unless it is paused: that config outlives a deleted
        // group, and `resume` must still be able to remove it.
        if (overrides[configKeys.paused] !== 'true') await requireQueue(client, name, operation)
        if (!all.some((config) => config.name === configKeys.paused))
          throw usageError(`Cannot ${operation}: the brokers lack the config ${configKeys.paused}`)
        const changes = { [configKeys.paused]: isPaused ? 'true' : undefined }
        await client.admin.configs.alter({ kind: 'group', name }, changes, { validateOnly })
        const text = () =>
          validateOnly ? planLine(operation) : successLine(`${verb}d queue ${name}`)
        return { rows: [{ group: name }], text }
      })
    }),
  )
}
