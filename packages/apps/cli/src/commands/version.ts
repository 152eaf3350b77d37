import { printRows, type View } from '@naru/cli-kit'
import { examples, resultCommand } from '@naru/cli-kit/program'
import { version } from '../version.ts'

interface Versions {
  readonly naru: string
  readonly node: string
  readonly platform: string
}

const view: View<Versions> = {
  kind: 'Version',
  name: ({ naru }) => naru,
  fields: [
    { name: 'naru', type: 'string', value: ({ naru }) => naru },
    { name: 'node', type: 'string', value: ({ node }) => node },
    { name: 'platform', type: 'string', value: ({ platform }) => platform },
  ],
}

export const command = resultCommand('version', view)
  .description('print the Naru and Node versions and the platform')
  .addHelpText('after', examples('naru version', 'naru version --format json'))

command.action(({ format }) => {
  const node = process.versions.node
  const row = { naru: version, node, platform: `${process.platform}-${process.arch}` }
  const text = () => `naru ${version} · Node ${node} · ${row.platform}\n`
  return printRows(view, [row], { format, text })
})
