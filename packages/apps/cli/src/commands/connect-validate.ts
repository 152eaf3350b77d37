import { exitCodes, printRows, successLine, table, usageError, type View } from '@naru/cli-kit'
import { readConnectorFile } from '../connect/connector-file.ts'
import { type ConnectCommandOptions, callWorker } from '../connect/worker-connection.ts'

interface ConfigInfos {
  readonly configs: readonly { readonly value: { name: string; errors: readonly string[] } }[]
}

export const view: View<{ readonly key: string; readonly problem: string }> = {
  kind: 'ConfigProblemList',
  name: ({ key }) => key,
  fields: [
    { name: 'key', type: 'string', value: ({ key }) => key },
    { name: 'problem', type: 'string', value: ({ problem }) => problem },
  ],
}

export async function run(file: string, options: ConnectCommandOptions): Promise<void> {
  const { format } = options
  const config = readConnectorFile(file)
  const className = config['connector.class']
  if (!className) throw usageError(`${file} has no connector.class`)
  const path = `/connector-plugins/${encodeURIComponent(className)}/config/validate`
  const { configs } = await callWorker<ConfigInfos>(options, `validate ${file}`, {
    method: 'PUT',
    path,
    body: config,
  })
  const rows = configs.flatMap(({ value }) =>
    value.errors.map((problem) => ({ key: value.name, problem })),
  )
  const text = () =>
    rows.length === 0 ? successLine(`${file} is valid`) : table(view, rows, format)
  await printRows(view, rows, { format, text })
  if (rows.length > 0) process.exitCode = exitCodes.failed
}
