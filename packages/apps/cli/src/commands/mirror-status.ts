import { setTimeout as sleep } from 'node:timers/promises'
import { pluralize } from '@naru/base'
import { escapeText, exitCodes, printRows, table, warn } from '@naru/cli-kit'
import { examples, type OptionsOf } from '@naru/cli-kit/program'
import type { MirrorStatus } from '@naru/mirror'
import { CatchUp } from '../mirror/catch-up.ts'
import { callMirror, mirrorCommand, mirrorPath } from '../mirror/mirror-connection.ts'
import { groupView, topicView } from '../mirror/mirror-view.ts'
import { ProgressLine } from '../services/progress-line.ts'

export const command = mirrorCommand('status', topicView)
  .description('show the lag of each topic; exits with 10 if it is unknown or copying has failed')
  .argument('[name]')
  .option('--wait', 'wait until what the source has now is copied, or copying has failed')
  .option('--groups', 'also show the members of each group and the age of its offsets')
  .addHelpText('after', examples('naru mirror status legacy --wait'))

type Options = OptionsOf<typeof command>

command.action(async (name, options) => {
  const { format, wait = false } = options
  const mirrors = await (wait ? waitForMirrors : fetchMirrors)(name, options)
  const rows = mirrors.flatMap(({ name: mirror, topics }) => topics.map((t) => ({ mirror, ...t })))
  const groups = mirrors.flatMap((m) => m.groupStatuses.map((g) => ({ mirror: m.name, ...g })))
  const failures = mirrors.flatMap(errorsOf)
  const errors = failures.length > 0 ? failures : mirrors.flatMap(unknownLagsOf)
  const text = () =>
    [
      table(topicView, rows, format),
      ...(options.groups ? [table(groupView, groups, format)] : []),
      ...errors.map((error) => `${escapeText(error)}\n`),
    ].join('\n')
  const warnings = mirrors.flatMap((mirror) => mirror.warnings.map((w) => `${mirror.name}: ${w}`))
  const document = { healthy: errors.length === 0, errors, warnings, groups }
  await printRows(topicView, rows, { format, text, document })
  for (const warning of warnings) warn(warning)
  if (errors.length > 0) process.exitCode = exitCodes.unhealthy
})

async function waitForMirrors(name: string | undefined, options: Options): Promise<MirrorStatus[]> {
  using progress = new ProgressLine()
  const catchUp = new CatchUp()
  while (true) {
    const mirrors = await fetchMirrors(name, options)
    const remaining = catchUp.remaining(mirrors)
    if (remaining === 0 || mirrors.flatMap(errorsOf).length > 0) return mirrors
    progress.show(
      `waiting for ${remaining === null ? 'the lag of every topic' : pluralize(remaining, 'offset')}`,
    )
    await sleep(500)
  }
}

async function fetchMirrors(name: string | undefined, options: Options): Promise<MirrorStatus[]> {
  if (name === undefined) return callMirror(options, 'list mirrors', { path: '/mirrors' })
  return [await callMirror(options, `describe mirror ${name}`, { path: mirrorPath(name) })]
}

function unknownLagsOf({ name, topics }: MirrorStatus): string[] {
  const { length } = topics.filter(({ state, lag }) => state === 'mirroring' && lag === null)
  return length === 0 ? [] : [`${name}: The lag of ${pluralize(length, 'topic')} is unknown`]
}

function errorsOf({ name, error, topics }: MirrorStatus): string[] {
  const ofTopics = topics.flatMap(({ topic, error, partitions }) => {
    const failed = partitions.filter((entry) => entry.error !== null)
    if (failed.length === 0) return error === null ? [] : `${name} ${topic}: ${error}`
    return failed.map((entry) => `${name} ${topic}:${entry.partition}: ${entry.error}`)
  })
  return error === null ? ofTopics : [`${name}: ${error}`, ...ofTopics]
}
