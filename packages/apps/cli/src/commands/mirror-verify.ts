import { exitCodes, printRows, type View } from '@naru/cli-kit'
import { examples } from '@naru/cli-kit/program'
import type { Verification } from '@naru/mirror'
import { callMirror, mirrorCommand, mirrorPath } from '../mirror/mirror-connection.ts'

const view: View<Verification> = {
  kind: 'MirrorVerification',
  name: ({ topic, partition }) => (partition === null ? topic : `${topic}:${partition}`),
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'records', type: 'int64', value: ({ records }) => BigInt(records) },
    { name: 'result', type: 'string', value: ({ error }) => error ?? 'identical' },
  ],
}

export const command = mirrorCommand('verify', view, 24 * 60)
  .description('compare the records in both clusters; exits with 10 if they differ')
  .argument('<name>')
  .argument('[topics...]')
  .addHelpText('after', examples('naru mirror verify legacy orders'))

command.action(async (name, topics, options) => {
  const request = { method: 'POST', path: mirrorPath(name, '/verify'), body: { topics } }
  const rows = await callMirror<Verification[]>(options, `verify mirror ${name}`, request)
  const healthy = rows.every(({ error }) => error === null)
  await printRows(view, rows, { format: options.format, document: { healthy } })
  if (!healthy) process.exitCode = exitCodes.unhealthy
})
