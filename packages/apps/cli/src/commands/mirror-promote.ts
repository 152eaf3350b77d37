import type { Promotion } from '@naru/mirror'
import { callMirror, mirrorPath } from '../mirror/mirror-connection.ts'
import { printRows, type View } from '../output/output.ts'
import { successLine } from '../output/style.ts'
import type { ServiceCallOptions } from '../services/service-call.ts'
import { confirm } from '../terminal/confirmation.ts'

interface Options extends ServiceCallOptions {
  readonly force?: boolean
  readonly yes?: boolean
  readonly dryRun?: boolean
}

export const view: View<Promotion> = {
  kind: 'MirrorPromotion',
  name: ({ topic }) => topic,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partitions', type: 'int32', value: ({ partitions }) => partitions },
  ],
}

export async function run(
  name: string,
  topics: readonly string[],
  options: Options,
): Promise<void> {
  const { format, force = false, dryRun = false } = options
  const plan = `promote ${topics.join(', ') || 'all topics'} of mirror ${name}`
  await confirm(options, plan, { expectedInput: 'y', prompt: 'Stop copying permanently? (y/n)' })
  const rows = await callMirror<Promotion[]>(options, plan, {
    method: 'POST',
    path: mirrorPath(name, '/promote'),
    body: { topics, force, dryRun },
  })
  const lineOf = ({ topic }: Promotion) =>
    dryRun ? `would promote ${topic}\n` : successLine(`promoted ${topic}`)
  const text = () => rows.map(lineOf).join('')
  await printRows(view, rows, { format, text, document: { applied: !dryRun } })
}
