import { confirm, escapeText, printRows, successLine, type View, warn } from '@naru/cli-kit'
import type { Promotion } from '@naru/mirror'
import { callMirror, mirrorPath } from '../mirror/mirror-connection.ts'
import { resetLine } from '../mirror/mirror-view.ts'
import type { ServiceCallOptions } from '../services/service-call.ts'

interface Options extends ServiceCallOptions {
  readonly force?: boolean
  readonly keepGroups?: readonly string[]
  readonly yes?: boolean
  readonly dryRun?: boolean
}

export const view: View<Promotion> = {
  kind: 'MirrorPromotion',
  name: ({ topic }) => topic,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partitions', type: 'int32', value: ({ partitions }) => partitions },
    { name: 'resets', type: 'object[]', in: 'json', value: ({ resets }) => resets },
  ],
}

export async function run(
  name: string,
  topics: readonly string[],
  options: Options,
): Promise<void> {
  const { format, force = false, dryRun = false, keepGroups } = options
  const plan = `promote ${topics.join(', ') || 'all topics'} of mirror ${name}`
  await confirm(options, plan, { expectedInput: 'y', prompt: 'Stop copying permanently? (y/n)' })
  const rows = await callMirror<Promotion[]>(options, plan, {
    method: 'POST',
    path: mirrorPath(name, '/promote'),
    body: { topics, force, dryRun, keepGroups },
  })
  const linesOf = ({ topic, resets }: Promotion) => [
    dryRun ? `would promote ${topic}\n` : successLine(`promoted ${topic}`),
    ...resets.map((reset) => resetLine(reset, dryRun)),
  ]
  const text = () => rows.flatMap(linesOf).join('')
  const warnings = rows[0]?.warnings ?? []
  await printRows(view, rows, { format, text, document: { applied: !dryRun, warnings } })
  for (const warning of warnings) warn(escapeText(warning))
}
