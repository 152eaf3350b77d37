import { confirm, printRows, successLine } from '@naru/cli-kit'
import { connectorView, fetchStatus } from '../connect/connector-view.ts'
import {
  type ConnectCommandOptions,
  callWorker,
  connectorPath,
} from '../connect/worker-connection.ts'

export const view = connectorView

export async function run(
  name: string,
  options: ConnectCommandOptions & { readonly yes?: boolean; readonly dryRun?: boolean },
): Promise<void> {
  const { format, dryRun = false } = options
  const status = await fetchStatus(name, options)
  const plan = `delete connector ${name}`
  await confirm(options, plan, { expectedInput: 'y', prompt: 'Delete? (y/n)' })
  if (!dryRun) await callWorker(options, plan, { method: 'DELETE', path: connectorPath(name) })
  const text = () => (dryRun ? `would ${plan}\n` : successLine(`deleted connector ${name}`))
  await printRows(view, [status], { format, text, document: { applied: !dryRun } })
}
