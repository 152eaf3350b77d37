import {
  exitCodes,
  printRows,
  successLine,
  table,
  usageError,
  type View,
  warn,
} from '@naru/cli-kit'
import { examples } from '@naru/cli-kit/program'
import { readConnectorFile } from '../connect/connector-file.ts'
import { callWorker, connectCommand } from '../connect/worker-connection.ts'

interface ConfigInfos {
  readonly configs: readonly { readonly value: { name: string; errors: readonly string[] } }[]
  readonly warnings?: readonly { readonly message: string }[]
}

const view: View<{ readonly key: string; readonly problem: string }> = {
  kind: 'ConfigProblemList',
  name: ({ key }) => key,
  fields: [
    { name: 'key', type: 'string', value: ({ key }) => key },
    { name: 'problem', type: 'string', value: ({ problem }) => problem },
  ],
}

export const command = connectCommand('validate', view)
  .description('check a connector config without creating it')
  .argument('<file>')
  .addHelpText('after', examples('naru connect validate orders.json'))

command.action(async (file, options) => {
  const { format } = options
  const config = readConnectorFile(file)
  const className = config['connector.class']
  if (!className) throw usageError(`${file} has no connector.class`)
  const path = `/connector-plugins/${encodeURIComponent(className)}/config/validate`
  const { configs, warnings = [] } = await callWorker<ConfigInfos>(options, `validate ${file}`, {
    method: 'PUT',
    path,
    body: config,
  })
  for (const { message } of warnings) warn(message)
  const rows = configs.flatMap(({ value }) =>
    value.errors.map((problem) => ({ key: value.name, problem })),
  )
  const text = () =>
    rows.length === 0 ? successLine(`${file} is valid`) : table(view, rows, format)
  await printRows(view, rows, { format, text })
  if (rows.length > 0) process.exitCode = exitCodes.failed
})
