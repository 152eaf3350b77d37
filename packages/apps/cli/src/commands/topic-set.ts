import { printRows, skipIfRequested, type View, warn } from '@naru/cli-kit'
import { requireTopic, withClient } from '@naru/cli-kit/client'
import {
  clientCommand,
  dryRunOption,
  examples,
  ifExistsOption,
  keyValue,
} from '@naru/cli-kit/program'
import type { Client } from '@naru/client'
import {
  type ConfigChange,
  changeFields,
  changesOf,
  formatChanges,
} from '../cluster/config-changes.ts'
import { topicType } from '../cluster/resource-types.ts'

const view: View<ConfigChange & { readonly topic: string }> = {
  kind: 'TopicChange',
  name: ({ topic }) => topic,
  fields: [{ name: 'topic', type: 'string', value: ({ topic }) => topic }, ...changeFields],
}

export const command = clientCommand('set', view)
  .description('alter topic configs: key=value sets, key= resets to the default')
  .argument('<name>')
  .argument('<settings...>')
  .addOption(ifExistsOption(topicType))
  .addOption(dryRunOption('validate and print the changes without applying them'))
  .addHelpText(
    'after',
    examples(
      'naru topic set orders retention.ms=1h',
      'naru topic set orders retention.ms= --dry-run',
    ),
  )

/** Whether the topic has records that only the built-in retention keeps. False if unknown. */
async function hasOldRecords(client: Client, topic: string, retentionMs: number): Promise<boolean> {
  const timestamp = BigInt(Date.now() - retentionMs)
  const positions = [client.offsets(topic, 'earliest'), client.offsets(topic, { timestamp })]
  const [starts, recent] = await Promise.all(positions).catch(() => [])
  return [...(starts ?? [])].some(([index, start]) => start < (recent?.get(index) ?? start))
}

command.action(async (name, assignments, options) => {
  const parse = keyValue('naru topic set')
  const requested = assignments.reduce((previous, text) => parse(text, previous), {})
  const { format, dryRun: isDryRun = false } = options
  const operation = `configure topic ${name}`
  if (await skipIfRequested({ type: topicType, view, options }, name)) return
  return withClient(options, operation, async (client) => {
    await requireTopic(client, name, operation)
    const current = await client.admin.describeTopicConfigs(name)
    const changes = changesOf(operation, requested, current).map((row) => ({ topic: name, ...row }))
    const settings = Object.fromEntries(changes.map(({ setting, after }) => [setting, after]))
    await client.admin.alterTopicConfigs(name, settings, { validateOnly: isDryRun })
    const document = { applied: !isDryRun }
    await printRows(view, changes, {
      format,
      document,
      text: () => formatChanges(name, changes, isDryRun),
    })
    const builtIn = current.find((it) => it.name === 'retention.ms' && it.source === 'default')
    if (builtIn === undefined || (settings['retention.ms'] ?? '-1') === '-1') return
    if (await hasOldRecords(client, name, Number(builtIn.value)))
      warn(
        `Topic ${name} has records with timestamps over seven days old. A retention.ms that is set counts from timestamps alone, so they may be deleted within minutes; retention.ms=-1 keeps them`,
      )
  })
})
