/**
 * `naru mirror promote` ends the mirroring of topics, so that clients can write to them on the
 * target cluster. A dry run first checks that they have caught up. It returns a fingerprint of the
 * source's log ends, with which the real request fails if the source has changed since.
 */
import { pluralize } from '@naru/base'
import {
  confirm,
  interruptSignal,
  planLine,
  printRows,
  skipIfRequested,
  successLine,
  type View,
  warn,
} from '@naru/cli-kit'
import { dryRunOption, examples, ifExistsOption, yesOption } from '@naru/cli-kit/program'
import type { PromotedTopic } from '@naru/mirror'
import { mirrorCommand, mirrorType, parseList } from '../mirror/mirror-connection.ts'
import { resetLine } from '../mirror/mirror-view.ts'
import { callPromotion } from '../mirror/promotion-call.ts'

const view: View<PromotedTopic> = {
  kind: 'MirrorPromotion',
  name: ({ topic }) => topic,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partitions', type: 'int32', value: ({ partitions }) => partitions },
    { name: 'resets', type: 'object[]', in: 'json', value: ({ resets }) => resets },
  ],
}

export const command = mirrorCommand('promote', view)
  .description('stop copying topics that have caught up, and make them writable')
  .argument('<name>')
  .argument('[topics...]')
  .option('--force', 'promote even if records are missing, or the source is in use or unreachable')
  .option(
    '--keep-groups <patterns>',
    'groups that keep the offsets that they have on the target',
    parseList,
  )
  .addOption(ifExistsOption(mirrorType))
  .addOption(yesOption())
  .addOption(dryRunOption('only check that the topics have caught up'))
  .addHelpText('after', examples('naru mirror promote legacy orders --yes'))

command.action(async (name, topics, options) => {
  const { format, force = false, dryRun = false, keepGroups = [] } = options
  if (await skipIfRequested({ type: mirrorType, view, options }, name)) return
  const operation = `promote ${topics.join(', ') || 'all topics'} of mirror ${name}`
  const call = { name, operation, interrupt: interruptSignal() }
  const request = { topics, force, keepGroups }
  // The check is a separate request even with `--yes`. If this process times out or is interrupted
  // during the check, the worker thus cannot go on to promote the topics.
  const plan = await callPromotion(options, { ...call, request: { ...request, dryRun: true } })
  if (!dryRun && !options.yes) process.stderr.write(textOf(plan.topics, true))
  for (const warning of plan.warnings) warn(warning)
  await confirm(options, `promote ${pluralize(plan.topics.length, 'topic')} of mirror ${name}`, {
    expectedInput: 'y',
    prompt: 'Stop copying permanently? (y/n)',
  })
  const { fingerprint } = plan
  const { topics: rows, warnings } = dryRun
    ? plan
    : await callPromotion(options, { ...call, request: { ...request, fingerprint } })
  const text = () => textOf(rows, dryRun)
  await printRows(view, rows, { format, text, document: { applied: !dryRun, warnings } })
  // A warning whose age or count has changed since the check is not printed twice.
  const withoutAmounts = (warning: string) => warning.replaceAll(/ \d+ \w+/g, '')
  const printed = new Set(plan.warnings.map(withoutAmounts))
  for (const warning of warnings) if (!printed.has(withoutAmounts(warning))) warn(warning)
})

function textOf(topics: readonly PromotedTopic[], isPlan: boolean): string {
  const linesOf = ({ topic, resets }: PromotedTopic) => [
    isPlan ? planLine(`promote ${topic}`) : successLine(`promoted ${topic}`),
    ...resets.map((reset) => resetLine(reset, isPlan)),
  ]
  return topics.flatMap(linesOf).join('')
}
